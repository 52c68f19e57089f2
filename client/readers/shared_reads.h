// Lets the watches of one client share their reads of a shard's log. Those that
// are at the same position get one reply, which is checked once.
//
// Thread-safety: as the core. Ownership: it outlives the core's last step.
#ifndef WHALE_CLIENT_READERS_SHARED_READS_H_
#define WHALE_CLIENT_READERS_SHARED_READS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <tuple>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "client/core/core.h"
#include "client/readers/feed_follower.h"
#include "client/readers/log_waits.h"
#include "client/readers/watch_filter.h"

namespace whale::client {

class SharedReads {
 public:
  // Returns true if the reply had changes for this watch, or it is behind.
  using Done =
      absl::AnyInvocable<bool(const FeedFollower::Reply&, int64_t sent_ns)>;

  // Both outlive it. `timeout_ns`: of each read.
  SharedReads(Core* core, LogWaits* waits, int64_t timeout_ns)
      : core_(core), waits_(waits), timeout_ns_(timeout_ns) {}

  // Replies may leave out the keys of other prefixes than these. Reads without
  // values have their own, so that their prefixes bring no values to others.
  WatchFilter& filter(bool keys_only = false) {
    return keys_only ? keys_filter_ : filter_;
  }
  int64_t timeout_ns() const { return timeout_ns_; }

  // `done` runs once, inside Core::Step.
  void Read(const FeedFollower::Read& read, Done done);

 private:
  // Shard, position, max bytes, the filter's generation, a number unless
  // the read may be shared, and whether it is for keys only.
  using Key =
      std::tuple<uint32_t, uint64_t, uint64_t, uint64_t, uint64_t, bool>;
  struct Group {
    FeedFollower::Read read;
    std::vector<Done> members;
  };
  // Reads of a shard that are sent together end at the same position.
  struct Gate {
    int holds = 0;
    std::vector<Key> waiting;
  };

  void Send(const Key& key);
  void OnReply(const Key& key, const OperationResult& result, int64_t sent_ns);
  void Open(uint32_t shard);

  Core* const core_;
  LogWaits* const waits_;
  const int64_t timeout_ns_;
  WatchFilter filter_;
  WatchFilter keys_filter_;
  uint64_t lone_reads_ = 0;
  std::map<Key, Group> groups_;
  std::map<uint32_t, Gate> gates_;  // by shard
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_READERS_SHARED_READS_H_
