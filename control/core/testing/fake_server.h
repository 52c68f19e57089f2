// For tests: a server that does what the coordinator's directives say.
#ifndef WHALE_CONTROL_CORE_TESTING_FAKE_SERVER_H_
#define WHALE_CONTROL_CORE_TESTING_FAKE_SERVER_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "proto/control.pb.h"
#include "proto/directives.pb.h"

namespace whale::control {

inline constexpr uint64_t kTestSegmentBytes = 8 << 20;

// A server as the coordinator sees it: its pool outlives its process.
class FakeServer {
 public:
  FakeServer(uint32_t id, uint64_t incarnation);

  // The process ends and another begins on the same pool.
  void Restart(uint64_t incarnation);
  // Does what the directive says. Returns whether anything changed.
  bool Obey(const proto::Directive& directive);
  // The report of now, with the next sequence number.
  proto::ServerReport Report();
  // Appends to an active shard, as if it were delivered here.
  void Append(uint32_t shard, uint64_t bytes, uint64_t committed);
  // A peer delivers records. The server announces them when it ends its epoch
  // as a receiver.
  void Deliver(uint32_t shard, uint64_t bytes) { delivered_[shard] += bytes; }

  proto::ShardReport& shard(uint32_t shard) { return shards_[shard]; }
  uint32_t id() const { return base.server_id(); }
  uint64_t incarnation() const { return base.incarnation(); }

  proto::ServerReport base;  // what stays the same from report to report
  bool alive = true;
  bool deaf = false;  // takes no directive
  bool dials = true;  // connects to new peers
  enum class TailFetch : uint8_t { kFails, kSucceeds, kHangs };
  TailFetch tail_fetch = TailFetch::kFails;
  uint64_t lease_until_sequence = 0;
  std::string refused;
  std::string warning;
  std::vector<std::string> violations;  // of the protocol, by the coordinator

 private:
  bool ObeyShard(const proto::ShardDirective& directive);
  void FetchTail(const proto::ShardDirective& directive,
                 proto::ShardReport* own) const;
  void Adopt(const proto::ShardDirective& directive, proto::ShardReport* own);

  std::map<uint32_t, proto::ShardReport> shards_;
  std::map<uint32_t, uint64_t> delivered_;  // bytes by shard
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_TESTING_FAKE_SERVER_H_
