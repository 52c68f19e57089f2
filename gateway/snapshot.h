// Keys of one group as they were read, and the batch that depends on them.
//
// The reads need not be of one moment. Only the batch's conditions show that.
//
// Thread-safety: none. Find may be called on the side thread.
#ifndef WHALE_GATEWAY_SNAPSHOT_H_
#define WHALE_GATEWAY_SNAPSHOT_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "gateway/draft.h"
#include "gateway/entry.h"
#include "gateway/store.h"
#include "whale/client.h"

namespace whale::gateway {

// Reads stored keys, a bounded number at a time. `take` returns false to stop
// early. `done` runs when no read is in flight; at once if there is no key.
void ObserveKeys(ClusterStore* store, std::vector<std::string> keys,
                 absl::AnyInvocable<bool(Observation)> take,
                 absl::AnyInvocable<void(absl::Status)> done);

bool FitsInBatch(const Batch& batch);

class Snapshot {
 public:
  void Add(Observation observation);
  void Clear();
  // Returns null if the key has not been read.
  const Entry* Find(std::string_view key) const;
  std::vector<std::string> Keys() const;
  // It has more than a draft may hold in memory.
  bool is_too_large(size_t max_keys) const;

  // Has `watched` as its first conditions, then those of the draft's reads, and
  // the draft's writes unless it has stopped. Is empty if the draft's result
  // stands without a batch.
  Batch BatchOf(const Draft& draft, std::span<const Condition> watched) const;

 private:
  struct Read {
    Entry entry;
    uint64_t absent_since = 0;
    uint64_t watermark = 0;
  };

  std::map<std::string, Read, std::less<>> reads_;
  size_t bytes_ = 0;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_SNAPSHOT_H_
