#include "node/scan_join.h"

#include <algorithm>

#include "absl/container/inlined_vector.h"
#include "common/check.h"
#include "common/key_order.h"
#include "common/reserved_keys.h"
#include "proto/scan_page.h"

namespace whale::node {

size_t JoinScans(std::span<ListKeys* const> scans,
                 const std::vector<std::unique_ptr<Replica>>& replicas) {
  using Iterator = replica::SortedKeys::Iterator;
  const ListKeys& first = *scans.front();
  double part = 0;
  for (const ListKeys* scan : scans) {
    WHALE_DCHECK(scan->key == first.key && scan->scan_limit > 0);
    const Replica& replica = *replicas[scan->from.shard];
    if (replica.state().sorted_keys() == nullptr) return 0;
    const HashRange& range = replica.state().keys.served();
    part += static_cast<double>(range.last - range.first) * 0x1p-64;
  }
  const uint64_t wanted =
      wire::ScanShare(std::min<uint64_t>(first.scan_limit, UINT32_MAX), part);
  // The margins of a long scan are small beside its shares.
  if (wanted > wire::kMaxScanVisits) return 0;

  WHALE_CHECK(scans.size() <= wire::kMaxJoinedScans);  // so no place moves
  absl::InlinedVector<Iterator, wire::kMaxJoinedScans> places;
  absl::InlinedVector<Iterator*, wire::kMaxJoinedScans> heap;
  const auto is_later = [](const Iterator* a, const Iterator* b) {
    return a->key() > b->key();
  };
  const auto place_last = [&] {
    if (heap.back()->at_end() || !IsBeforeEnd(heap.back()->key(), first.end)) {
      heap.pop_back();
    } else {
      std::push_heap(heap.begin(), heap.end(), is_later);
    }
  };
  for (const ListKeys* scan : scans) {
    heap.push_back(&places.emplace_back(
        replicas[scan->from.shard]->state().sorted_keys()->Seek(first.key)));
    place_last();
  }
  size_t visited = 1;
  for (; visited < wanted && !heap.empty(); ++visited) {
    std::pop_heap(heap.begin(), heap.end(), is_later);
    heap.back()->Next();
    place_last();
  }
  // A page must not name a reserved key to a client that has not asked for
  // those.
  if (!heap.empty() && IsReservedKey(heap.front()->key())) return visited;
  for (ListKeys* scan : scans) {
    scan->most_keys = wanted;
    if (!heap.empty()) scan->through = heap.front()->key();
  }
  return visited;
}

}  // namespace whale::node
