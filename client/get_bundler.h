// Packs the linearizable gets that start between two steps into one request for
// each shard (proto/get_bundle.h). No get waits for others to start.
//
// Thread-safety: none. Ownership: a sink lives until it has all its results.
#ifndef WHALE_CLIENT_GET_BUNDLER_H_
#define WHALE_CLIENT_GET_BUNDLER_H_

#include <array>
#include <cstdint>
#include <deque>
#include <string_view>
#include <utility>
#include <vector>

#include "client/core.h"
#include "client/read_sink.h"
#include "common/units.h"
#include "proto/get_bundle.h"

namespace whale::client {

class GetBundler {
 public:
  // Decides where the sinks are called. Null: inside Core::Step.
  using Wrap = absl::AnyInvocable<Core::Done(Core::Done&&)>;

  GetBundler(Core* core, int64_t timeout_ns, bool has_long_messages, Wrap wrap)
      : core_(core),
        timeout_ns_(timeout_ns),
        reply_bytes_(has_long_messages ? 24 * 1024 : 7 * 1024),
        wrap_(std::move(wrap)) {}

  // REQUIRES: the core has a map.
  void Get(std::string_view key, ReadSink* sink, uint32_t index);
  // To be called before each Core::Step.
  void Flush() {
    if (!opened_.empty()) SendOpened();
    expected_bytes_ = 0;
  }

 private:
  struct Target {
    ReadSink* sink;
    uint32_t index;
  };
  struct Bundle {
    int64_t deadline_ns = 0;  // of its first get
    uint32_t count = 0;
    uint32_t key_bytes = 0;
    std::array<Target, wire::kMaxBundleKeys> targets;
    std::array<char, kMaxKeyBytes> keys;
  };

  void SendOpened();
  void Send(uint32_t shard);
  void SendAlone(std::string_view key, Target target, int64_t timeout_ns,
                 bool is_late);
  void OnReply(Bundle* bundle, const OperationResult& result);
  void OnSizes(size_t bytes, size_t values);

  Core* const core_;
  const int64_t timeout_ns_;
  const size_t reply_bytes_;  // that a bundle aims at
  Wrap wrap_;
  std::deque<Bundle> bundles_;
  std::vector<Bundle*> free_;
  std::deque<Target> targets_;  // of gets that go alone
  std::vector<Target*> free_targets_;
  std::vector<Bundle*> open_;     // by shard
  std::vector<uint32_t> opened_;  // shards
  size_t expected_bytes_ = 0;     // of the gets since the last Flush
  uint32_t mean_bytes_ = 1024;
  uint32_t max_keys_ = 4;
  int64_t paused_until_ns_ = 0;  // a server has answered none of a bundle
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_GET_BUNDLER_H_
