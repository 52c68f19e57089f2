#include "node/base/wait_history.h"

#include <algorithm>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "common/check.h"

namespace whale::node {

Wait WaitAt(const ShardWaits& waits, std::optional<Lsn> position) {
  if (!position) return waits.read;
  if (*position >= waits.end && waits.unordered) return waits.unordered;
  if (*position >= waits.committed && waits.commit) return waits.commit;
  if (waits.replicas) return waits.replicas;
  // A write without effect passes the read gate after its commit.
  return waits.read ? waits.read : waits.unordered;
}

void WaitHistory::Add(int64_t from_ns, int64_t until_ns, ShardWaits waits) {
  if (!waits.any() || until_ns <= from_ns) return;
  if (!spans_.empty()) {
    Span& last = spans_.back();
    WHALE_DCHECK(last.until_ns <= from_ns);
    // The gate also closes behind a member that has stopped. While nothing
    // commits, the writes there wait for that member, and not for bandwidth.
    if (waits.unordered.stage == WaitStage::kPacing && waits.commit &&
        waits.committed == last.waits.committed) {
      waits.unordered = waits.commit;
    }
    if (last.until_ns == from_ns && last.waits == waits) {
      last.until_ns = until_ns;
      return;
    }
  }
  if (spans_.size() == kMaxSpans) spans_.pop_front();
  spans_.push_back({from_ns, until_ns, waits});
}

Wait WaitHistory::Longest(const WaitingRequest& request) const {
  using Total = std::pair<Wait, int64_t>;
  absl::InlinedVector<Total, 8> totals;
  if (request.value_ns > 0) {
    totals.emplace_back(Wait{WaitStage::kValue}, request.value_ns);
  }
  const int64_t since_ns = request.since_ns + request.value_ns;
  for (size_t i = spans_.size(); i > 0; --i) {
    const Span& span = spans_[i - 1];
    if (span.until_ns <= since_ns) break;
    const Wait wait = WaitAt(span.waits, request.position);
    if (!wait) continue;
    auto* total = std::ranges::find(totals, wait, &Total::first);
    if (total == totals.end()) total = &totals.emplace_back(wait, 0);
    total->second += span.until_ns - std::max(span.from_ns, since_ns);
  }
  if (totals.empty()) return {};
  return std::ranges::max_element(totals, {}, &Total::second)->first;
}

}  // namespace whale::node
