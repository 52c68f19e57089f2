// Packs the gets that start between two steps of the client into one request
// for each shard (proto/get_bundle.h). No get waits for others to start.
//
// To the core a bundle is one get, which it routes and retries as any other.
// So only gets with equal options and nearly equal deadlines share one. A get
// that the reply leaves out is sent again by itself, with the same deadline.
//
// Thread-safety: none. Ownership: a sink lives until it has all its results.
// It may start further gets.
#ifndef WHALE_CLIENT_CORE_ROUTE_GET_BUNDLER_H_
#define WHALE_CLIENT_CORE_ROUTE_GET_BUNDLER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "client/base/call.h"
#include "client/base/read_sink.h"

namespace whale::client {

// One get or a bundle, as the core is to send it.
struct GetRequest {
  std::string_view keys;  // one key, or those of a bundle in their wire format
  uint32_t count = 1;
  uint32_t shard = 0;  // of a bundle
  GetOptions options;
  int64_t deadline_ns = 0;
  const void* name = nullptr;  // as Caller::name
  bool wants_heads = false;    // see wire::kHeadOnly
  // The rest is for single gets. If a value above this limit needs the client's
  // buffer, the result is kOutOfRange, with the length as its version.
  uint32_t max_value_bytes = 0;
  bool is_repeated = false;  // a bundle has not brought its result
  bool was_pending = false;  // because the server would have had to wait
  uint32_t value_bytes = 0;  // because its value has this length
};

class GetBundler {
 public:
  // It copies the keys, and never calls back at once.
  using Send = absl::AnyInvocable<void(const GetRequest&, Done&&)>;
  // In place of a shard: the get shares no request.
  static constexpr uint32_t kAlone = UINT32_MAX;

  // Where a result goes. See Core::Get.
  struct Target {
    ReadSink* sink = nullptr;
    const void* caller = nullptr;
    uint32_t index = 0;
    uint32_t max_value_bytes = 0;
    bool is_canceled = false;
  };

  // `wants_heads`: all its gets ask only for the heads of their values.
  GetBundler(bool has_long_messages, Send send, bool wants_heads = false);

  void Add(std::string_view key, uint32_t shard, const GetOptions& options,
           int64_t deadline_ns, const Target& target);
  // Sends all that was added.
  void Flush() {
    if (expected_bytes_ != 0) EndRound();
  }
  // Adds to `callers` the names of the requests that have gets of theirs. The
  // core must cancel those, and their other gets are then sent again.
  void Cancel(absl::flat_hash_set<const void*>* callers);
  // Bundles that wait for Flush.
  size_t open_count() const { return open_count_; }

 private:
  struct Bundle {
    std::string_view keys() const { return {key_space.data(), key_bytes}; }

    GetOptions options;
    int64_t min_deadline_ns = 0;
    int64_t max_deadline_ns = 0;
    std::vector<Target> targets;  // empty while it is free
    std::string key_space;        // at most kMaxKeyBytes
    size_t key_bytes = 0;
    Done done;  // until it is sent
  };

  static bool Fits(const Bundle& bundle, std::string_view key,
                   const GetOptions& options, int64_t deadline_ns);
  Bundle* NewBundle(const GetOptions& options, int64_t deadline_ns);
  // These are not inlined, since most calls of Add need none of them.
  [[gnu::noinline]] void AddAlone(std::string_view key,
                                  const GetOptions& options,
                                  int64_t deadline_ns, const Target& target);
  // Returns the slot's bundle, which is a new one unless the get fits into the
  // old.
  [[gnu::noinline]] Bundle* Prepare(size_t slot, std::string_view key,
                                    const GetOptions& options,
                                    int64_t deadline_ns);
  [[gnu::noinline]] void EndRound();
  [[gnu::noinline]] void CloseAll();
  [[gnu::noinline]] void Close(size_t slot);
  // These complete `request`.
  void Submit(Bundle* bundle, GetRequest request);
  void Repeat(const Bundle& bundle, const Target& target, GetRequest request);

  void OnSingleResult(const Target& target, OperationResult& result);
  void OnBundleResult(const Bundle& bundle, const OperationResult& result);
  void OnSizes(size_t bytes, size_t values);

  const size_t reply_bytes_;  // that a bundle aims at
  const size_t key_limit_;    // of a bundle, however short its values are
  const bool wants_heads_;
  Send send_;
  std::deque<Bundle> bundles_;
  std::vector<Bundle*> free_;
  std::vector<Bundle*> open_;   // two slots for each shard
  std::vector<size_t> opened_;  // slots; some may be closed again
  size_t open_count_ = 0;
  size_t expected_bytes_ = 0;  // of the replies to the gets since Flush
  size_t mean_bytes_ = 256;    // of recent values
  size_t max_keys_ = 0;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_ROUTE_GET_BUNDLER_H_
