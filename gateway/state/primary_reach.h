// Which shards' primaries reply to the gateway's probes. Without them it can
// still read, but not write.
//
// Gateways notice a failover or its end at different times. So one counts as
// worse only if it has missed more shards in all of the last rounds than
// another has missed in any of them.
//
// Thread-safety: all functions from any thread.
#ifndef WHALE_GATEWAY_STATE_PRIMARY_REACH_H_
#define WHALE_GATEWAY_STATE_PRIMARY_REACH_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <span>
#include <vector>

namespace whale::gateway {

// Numbers of shards. The defaults are those of a gateway that cannot probe.
struct MissedShards {
  uint32_t always = 0;
  uint32_t ever = UINT32_MAX;
};

class PrimaryReach {
 public:
  static constexpr int kRounds = 5;

  // Returns the round's number.
  int64_t BeginRound(size_t shards) {
    const std::lock_guard lock(mutex_);
    // Of a new shard, it knows neither that it is reached nor that it is not.
    replies_.resize(std::max(shards, replies_.size()), 1);
    constexpr uint32_t kAll = (1 << kRounds) - 1;
    missed_ = {.ever = 0};
    for (uint32_t& replies : replies_) {
      missed_.always += (replies & kAll) == 0;
      missed_.ever += (replies & kAll) != kAll;
      replies <<= 1;
    }
    return ++round_;
  }
  void OnReply(int64_t round, std::span<const uint32_t> shards) {
    const std::lock_guard lock(mutex_);
    if (round_ - round >= kRounds) return;
    for (const uint32_t shard : shards)
      replies_[shard] |= 1u << (round_ - round);
  }
  // The gateway has no token any more.
  void Forget() {
    const std::lock_guard lock(mutex_);
    std::ranges::fill(replies_, 1);
    missed_ = {};
  }
  MissedShards missed() const {
    const std::lock_guard lock(mutex_);
    return missed_;
  }

 private:
  mutable std::mutex mutex_;  // guards the rest
  int64_t round_ = 0;
  std::vector<uint32_t> replies_;  // by shard; a bit for each round
  MissedShards missed_;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_STATE_PRIMARY_REACH_H_
