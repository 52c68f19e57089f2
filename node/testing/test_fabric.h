// For tests: a fabric on which nothing happens by itself. It keeps what was
// posted and sent; the test carries requests out, in any order and at any time.
//
// Every connection is up. Registered memory and grants mean nothing.
#ifndef WHALE_NODE_TESTING_TEST_FABRIC_H_
#define WHALE_NODE_TESTING_TEST_FABRIC_H_

#include <algorithm>
#include <cstddef>
#include <deque>
#include <string>
#include <vector>

#include "fabric/fabric.h"
#include "fabric/waiting_packets.h"

namespace whale::node {

class TestFabric final : public fabric::Fabric, public fabric::WaitingPackets {
 public:
  struct Posted {
    fabric::ConnectionId connection;
    fabric::WorkRequest request;
  };
  struct Sent {
    fabric::ConnectionId connection;
    std::string message;
  };

  std::deque<Posted> posted;  // by connections that are not closed
  std::vector<Sent> sent;
  std::vector<fabric::ConnectionId> closed;
  std::vector<fabric::ConnectionId> sending;       // whose peers' bytes arrive
  std::vector<fabric::ConnectionId> with_packets;  // see HasWaitingPacket
  std::string_view fabric_name = "test";
  bool are_packets_costly = false;
  std::string lent;  // what Borrow shows of every grant; empty: it refuses

  // Takes the oldest request that `connection` posted.
  // REQUIRES: there is one.
  Posted TakePosted(fabric::ConnectionId connection) {
    const auto first = std::find_if(
        posted.begin(), posted.end(),
        [connection](const Posted& p) { return p.connection == connection; });
    Posted taken = *first;
    posted.erase(first);
    return taken;
  }
  static fabric::Event CompletionOf(const Posted& posted) {
    return {.opcode = posted.request.opcode,
            .connection = posted.connection,
            .cookie = posted.request.cookie};
  }
  size_t CountPosted(fabric::ConnectionId connection) const {
    return std::count_if(
        posted.begin(), posted.end(),
        [connection](const Posted& p) { return p.connection == connection; });
  }

  std::string_view name() const override { return fabric_name; }
  bool has_costly_packets() const override { return are_packets_costly; }
  bool HasWaitingPacket(fabric::ConnectionId connection) const override {
    return std::ranges::contains(with_packets, connection);
  }
  std::string address() const override { return "test"; }
  size_t max_connections() const override { return 1 << 20; }
  absl::StatusOr<fabric::RegionId> Register(const fabric::Memory&,
                                            const fabric::Access&) override {
    return fabric::RegionId{1};
  }
  void Deregister(fabric::RegionId) override {}
  fabric::Grant MakeGrant(fabric::RegionId, uint64_t offset_bytes,
                          uint64_t length_bytes) const override {
    return {.key = 1, .address = offset_bytes, .length_bytes = length_bytes};
  }
  fabric::ConnectionId Connect(const std::string&,
                               std::span<const std::byte>) override {
    return {++last_connection_};
  }
  void Accept(fabric::ConnectionId, std::span<const std::byte>) override {}
  void Reject(fabric::ConnectionId, std::string_view) override {}
  void TrustPeer(fabric::ConnectionId) override {}
  void Close(fabric::ConnectionId connection) override {
    closed.push_back(connection);
    std::erase_if(posted, [connection](const Posted& p) {
      return p.connection == connection;
    });
  }
  fabric::Revocation Revoke(fabric::ConnectionId connection) override {
    Close(connection);
    return fabric::Revocation::kFenced;
  }
  fabric::FlushMethod flush_method(fabric::ConnectionId) const override {
    return fabric::FlushMethod::kNone;
  }
  int64_t QuietNs(fabric::ConnectionId connection) override {
    return std::ranges::count(sending, connection) > 0 ? 0 : INT64_MAX;
  }
  size_t FreeSlots(fabric::ConnectionId) const override { return 64; }
  fabric::PostResult Post(
      fabric::ConnectionId connection,
      std::span<const fabric::WorkRequest> requests) override {
    for (const fabric::WorkRequest& request : requests) {
      posted.push_back({connection, request});
    }
    return fabric::PostResult::kOk;
  }
  bool Borrow(fabric::ConnectionId, const fabric::Grant&,
              absl::FunctionRef<void(const std::byte*)> use) override {
    if (!lent.empty()) use(reinterpret_cast<const std::byte*>(lent.data()));
    return !lent.empty();
  }
  std::byte* BeginMessage(fabric::ConnectionId, size_t length_bytes) override {
    message_.resize(length_bytes);
    return reinterpret_cast<std::byte*>(message_.data());
  }
  void EndMessage(fabric::ConnectionId connection,
                  size_t length_bytes) override {
    sent.push_back({connection, message_.substr(0, length_bytes)});
  }
  void FlushMessages() override {}
  size_t Poll(std::span<fabric::Event>) override { return 0; }
  void Wait(int64_t) override {}
  void Wake() override {}

 private:
  uint64_t last_connection_ = 1000;  // tests choose smaller ones
  std::string message_;
};

}  // namespace whale::node

#endif  // WHALE_NODE_TESTING_TEST_FABRIC_H_
