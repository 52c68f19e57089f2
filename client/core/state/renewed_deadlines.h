// Until when the writes of each pipeline may wait, if that is later than their
// own deadlines.
//
// A pipeline is only a number, so its owner may end at any time. A write asks
// here once it is overdue, so a renewal does not have to find the writes.
//
// Thread-safety: none; a plain value.
#ifndef WHALE_CLIENT_CORE_STATE_RENEWED_DEADLINES_H_
#define WHALE_CLIENT_CORE_STATE_RENEWED_DEADLINES_H_

#include <cstdint>

#include "absl/container/flat_hash_map.h"
#include "common/check.h"

namespace whale::client {

class RenewedDeadlines {
 public:
  void Renew(uint64_t pipeline, int64_t now_ns, int64_t deadline_ns) {
    WHALE_CHECK(pipeline != 0);
    // Nobody says when a pipeline ends, so forget the past once per timeout.
    if (now_ns >= prune_at_ns_) {
      absl::erase_if(deadlines_ns_, [now_ns](const auto& entry) {
        return entry.second <= now_ns;
      });
      prune_at_ns_ = deadline_ns;
    }
    deadlines_ns_[pipeline] = deadline_ns;
  }
  // Returns a time in the past if the pipeline has none.
  int64_t DeadlineNs(uint64_t pipeline) const {
    const auto found = deadlines_ns_.find(pipeline);
    return found == deadlines_ns_.end() ? INT64_MIN : found->second;
  }

 private:
  absl::flat_hash_map<uint64_t, int64_t> deadlines_ns_;
  int64_t prune_at_ns_ = 0;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_STATE_RENEWED_DEADLINES_H_
