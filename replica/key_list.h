// One page of the list of a shard's keys (node/README.md, section
// 15).
//
// Pages follow each other in the order of Index::NextPage, so the next page may
// be asked for at any time, also at another replica. The keys of one page are
// in no order.
//
// Thread-safety: pure functions.
#ifndef WHALE_REPLICA_KEY_LIST_H_
#define WHALE_REPLICA_KEY_LIST_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/cluster_clock.h"
#include "logstore/record.h"
#include "proto/wire.h"
#include "replica/replica_state.h"

namespace whale::replica {

struct KeyListOptions {
  wire::ListPosition from;  // below wire::kListEnd
  std::string_view prefix;
  size_t most_keys = SIZE_MAX;  // at least 1
  size_t most_bytes = 0;        // of the page; room for the longest key
  // The clock. A key whose lifetime is over by the clock, and not by the
  // shard's time, stops the listing. 0: such keys are listed.
  uint64_t now_ms = 0;
  bool with_reserved = false;  // see common/reserved_keys.h
  bool with_values = false;    // see wire::kWithValues
  uint64_t clock_ms = 0;       // the TTLs of those values count from then
};

// What one call has done to a page.
struct KeyListStep {
  // The record that has stopped the listing, see `now_ms`. Then the page is as
  // it was before the call.
  const logstore::RecordHeader* undecided = nullptr;
  bool is_full = false;  // the next key does not fit, or would be one too many
};

// Returns true if the key of this entry of the index exists at the shard's
// time.
bool IsThere(const ReplicaState& state, const logstore::RecordHeader& record);
// Returns false for a key of the index that a split has moved away.
bool IsStillServed(const ReplicaState& state, std::string_view key);

// Writes a wire::ListPage and its keys to `*page`. The work is limited, so a
// page may have few keys or none before the end.
//
// If `from` asks for a count, writes a wire::KeyCount in the place of the keys.
// One page counts the whole shard without a walk, unless a key may have expired
// or the list has a prefix.
//
// Returns the record that has stopped the listing, see `now_ms`; then `*page`
// is of no use. Otherwise returns nullptr.
const logstore::RecordHeader* FillKeyList(const ReplicaState& state,
                                          const KeyListOptions& options,
                                          std::string* page);

// Continues a page from `options.from`, with as much work as FillKeyList does.
// The limits of `options` are those of the whole page. REQUIRES: `*page` is
// empty, or has what earlier calls with the same mode have found up to there.
KeyListStep ExtendKeyList(const ReplicaState& state,
                          const KeyListOptions& options, std::string* page);

// REQUIRES: one of the functions above has made the page.
wire::ListPage HeaderOfList(std::string_view page);

// `expiry` is that of a record, and `clock_ms` the shard's clock.
inline wire::ListedTtl ListedTtlOf(uint64_t expiry, uint64_t clock_ms) {
  return {.lifetime_ms = expiry > clock_ms ? expiry - clock_ms : 1,
          .expires_ms = kClusterTimeBeginsMs + expiry};
}

}  // namespace whale::replica

#endif  // WHALE_REPLICA_KEY_LIST_H_
