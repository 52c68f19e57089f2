// Tells the waiters of a client's locks when a holder's key is deleted.
//
// It follows only the keys' shards, by reads that wait at the server and that
// many waiters share. Whatever would take more, such as a split or an error,
// signals too: the waiter then gets the key, and makes a new signal.
//
// Thread-safety: as the core. Ownership: it outlives the core's last step.
#ifndef WHALE_CLIENT_LOCK_FREE_SIGNAL_H_
#define WHALE_CLIENT_LOCK_FREE_SIGNAL_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "client/core/core.h"
#include "client/readers/shared_reads.h"

namespace whale::client {

// It stops when it is dropped.
struct FreeSignal {
  WatchFilter::Hold key;
  // Earlier records were seen. 0: the log cannot be followed.
  uint64_t from = 0;
  absl::AnyInvocable<void()> run;
};

class FreeSignals {
 public:
  FreeSignals(Core* core, SharedReads* reads) : core_(core), reads_(reads) {}

  // `watermark`: of the get that has found the key. `run` runs at most once,
  // inside Core::Step.
  std::shared_ptr<FreeSignal> Add(const std::string& key, uint64_t watermark,
                                  absl::AnyInvocable<void()> run);

 private:
  using Group = std::vector<std::weak_ptr<FreeSignal>>;
  // Shard, position, and the filter's generation.
  using ReadKey = std::tuple<uint32_t, uint64_t, uint64_t>;

  uint32_t ShardOf(const FreeSignal& signal) const;
  void Read(uint32_t shard, uint64_t from, const Group& group);
  // Returns true if it has signaled.
  bool OnReply(const ReadKey& key, const OperationResult& result,
               int64_t sent_ns);
  void EndPause(uint32_t shard);

  Core* const core_;
  SharedReads* const reads_;
  std::map<ReadKey, Group> reading_;
  std::map<uint32_t, Group> pausing_;  // by shard
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_LOCK_FREE_SIGNAL_H_
