// Two fabrics as one: servers reach each other over the first, and clients come
// over the second.
//
// The worker polls and waits for both at once. A connection belongs to the
// fabric that made it, and all that is done with the connection goes there.
//
// Memory is registered with both, so requests to clients may use it as well as
// those to servers. But grants are for servers only: the second fabric lets its
// peers use none of this memory.
//
// Thread-safety: as Fabric. Ownership: owns both.
#ifndef WHALE_FABRIC_PAIR_PAIR_FABRIC_H_
#define WHALE_FABRIC_PAIR_PAIR_FABRIC_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/file_descriptor.h"
#include "fabric/fabric.h"

namespace whale::fabric {

class PairFabric : public Fabric {
 public:
  // REQUIRES: both have a descriptor().
  PairFabric(std::unique_ptr<Fabric> servers, std::unique_ptr<Fabric> clients);

  std::string_view name() const override { return name_; }  // "verbs+tcp"
  Fabric& clients() const { return *clients_; }
  // Where servers connect to.
  std::string address() const override { return servers_->address(); }
  // Clients are admitted by this, and cannot use the other fabric's places.
  size_t max_connections() const override {
    return clients_->max_connections();
  }
  size_t events_at_once() const override {
    return std::max(servers_->events_at_once(), clients_->events_at_once());
  }
  int64_t news_delay_ns() const override { return servers_->news_delay_ns(); }
  int64_t late_write_ns() const override { return servers_->late_write_ns(); }
  uint64_t served() const override {
    return servers_->served() + clients_->served();
  }

  absl::StatusOr<RegionId> Register(const Memory& memory,
                                    const Access& access) override;
  void Deregister(RegionId region) override;
  // Only the first fabric may pin memory.
  bool TryUnpin(RegionId region) override;
  Grant MakeGrant(RegionId region, uint64_t offset_bytes,
                  uint64_t length_bytes) const override {
    return servers_->MakeGrant(region, offset_bytes, length_bytes);
  }

  // To a server.
  ConnectionId Connect(const std::string& address,
                       std::span<const std::byte> hello) override {
    return servers_->Connect(address, hello);
  }
  void Accept(ConnectionId connection,
              std::span<const std::byte> hello) override {
    Owner(connection).Accept(Inner(connection), hello);
  }
  void Reject(ConnectionId connection, std::string_view reason) override {
    Owner(connection).Reject(Inner(connection), reason);
  }
  void TrustPeer(ConnectionId connection) override {
    Owner(connection).TrustPeer(Inner(connection));
  }
  void Close(ConnectionId connection) override {
    Owner(connection).Close(Inner(connection));
  }
  Revocation Revoke(ConnectionId connection) override {
    return Owner(connection).Revoke(Inner(connection));
  }
  FlushMethod flush_method(ConnectionId connection) const override {
    return Owner(connection).flush_method(Inner(connection));
  }
  int64_t RoundTripNs(ConnectionId connection) override {
    return Owner(connection).RoundTripNs(Inner(connection));
  }
  int64_t QuietNs(ConnectionId connection) override {
    return Owner(connection).QuietNs(Inner(connection));
  }
  int64_t UnacknowledgedNs(ConnectionId connection) override {
    return Owner(connection).UnacknowledgedNs(Inner(connection));
  }
  bool WaitsForLink(ConnectionId connection) override {
    return Owner(connection).WaitsForLink(Inner(connection));
  }

  size_t FreeSlots(ConnectionId connection) const override {
    return Owner(connection).FreeSlots(Inner(connection));
  }
  PostResult Post(ConnectionId connection,
                  std::span<const WorkRequest> requests) override {
    return Owner(connection).Post(Inner(connection), requests);
  }
  std::byte* BeginMessage(ConnectionId connection,
                          size_t length_bytes) override {
    return Owner(connection).BeginMessage(Inner(connection), length_bytes);
  }
  void EndMessage(ConnectionId connection, size_t length_bytes) override {
    Owner(connection).EndMessage(Inner(connection), length_bytes);
  }
  bool AllowLongMessages(ConnectionId connection) override {
    return Owner(connection).AllowLongMessages(Inner(connection));
  }
  bool HasRoomForLongMessage(ConnectionId connection) const override {
    return Owner(connection).HasRoomForLongMessage(Inner(connection));
  }
  void FlushMessages() override {
    servers_->FlushMessages();
    clients_->FlushMessages();
  }
  size_t Poll(std::span<Event> events) override;
  // May end early: when a fabric wants to be polled for its own sake, and on
  // tcp when a server's WRITE comes.
  void Wait(int64_t deadline_ns) override;
  void Wake() override { servers_->Wake(); }
  int descriptor() const override { return sources_.get(); }
  int64_t PrepareWait() override;

 private:
  // Marks connections of clients_. Providers count connections from 1, and get
  // nowhere near this bit.
  static constexpr uint64_t kClientBit = uint64_t{1} << 63;

  Fabric& Owner(ConnectionId connection) const {
    return (connection.value & kClientBit) != 0 ? *clients_ : *servers_;
  }
  static ConnectionId Inner(ConnectionId connection) {
    return {connection.value & ~kClientBit};
  }

  // Memory as both know it. The caller knows it by the first id.
  struct Region {
    RegionId at_servers;
    RegionId at_clients;
    bool is_for_clients = false;  // requests to them may use it
  };

  const std::unique_ptr<Fabric> servers_;
  const std::unique_ptr<Fabric> clients_;
  const std::string name_;
  FileDescriptor sources_;  // epoll: the descriptors of both
  std::vector<Region> regions_;
  bool clients_first_ = false;  // at the next Poll
};

}  // namespace whale::fabric

#endif  // WHALE_FABRIC_PAIR_PAIR_FABRIC_H_
