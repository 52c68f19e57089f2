// A page of a list that grows over several turns of a server, so that a client
// needs few round trips although each turn is short.
//
// Each step continues at the position where the last one has ended. So a long
// page says what the client would have learned from several short ones, and
// the shard may change between its steps. It never spans two shards.
//
// Thread-safety: none. Ownership: it keeps no pointer into the shard's state.
#ifndef WHALE_REPLICA_LONG_PAGE_H_
#define WHALE_REPLICA_LONG_PAGE_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "replica/key_list.h"
#include "replica/replica_state.h"

namespace whale::replica {

class LongPage {
 public:
  static constexpr size_t kMaxSteps = 32;
  // A request with a max number of keys gets one step for each so many of them.
  // So a small number also limits the work, as COUNT does in Redis.
  static constexpr size_t kKeysPerStep = 32;

  enum class Outcome {
    kComplete,
    kMayGrow,    // it may be sent as it is, or get another step
    kUndecided,  // it is empty; see KeyListOptions::now_ms
  };

  // Takes a step that adds at most `max_added_keys`. Each call gets the options
  // of the request. Only the clocks and `most_bytes` may differ between calls.
  Outcome Grow(const ReplicaState& state, KeyListOptions options,
               size_t max_added_keys = SIZE_MAX);

  // As wire::ListPage describes it. It fits the last step's `most_bytes`.
  std::string_view bytes() const { return bytes_; }

 private:
  std::string bytes_;
  size_t steps_ = 0;
};

}  // namespace whale::replica

#endif  // WHALE_REPLICA_LONG_PAGE_H_
