// Leads a listing or a count through all shards, so that it meets each key once
// although shards are split meanwhile.
//
// All shards order their keys by the same hash. So if a parent is split when
// the listing has reached a place in it, the child has to be listed from that
// place on; and not at all if the parent is done. The cursor remembers this.
//
// A primary replies only in the epoch of the client's map, and a parent gives
// keys up with a new epoch. So the map says exactly which keys a page covers.
//
// Thread-safety: pure functions.
#ifndef WHALE_CLIENT_READERS_LIST_WALK_H_
#define WHALE_CLIENT_READERS_LIST_WALK_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "common/hash_range.h"
#include "proto/wire.h"

namespace whale::client {

// Returns the cursor of the next page; empty if there is none.
// `cursor`: with which the page was asked for; it is valid. `next`: as the page
// says. `counts`: of the client's map when the page came.
//
// A cursor that has only a position, such as one of Redis's SCAN, knows nothing
// of earlier pages. Then keys that a split moves may come twice.
std::string CursorAfterPage(std::string_view cursor, wire::ListPosition next,
                            const ShardCounts& counts);

// The places from `first` on and before `end`, in each shard. A page needs the
// cursor of the page before, so a listing has one request in flight. Listings
// of lanes that do not overlap can run side by side.
struct Lane {
  uint32_t first = 0;
  uint32_t end = wire::kListEnd;

  bool Has(uint32_t place) const { return place >= first && place < end; }
};

// Returns one of `count` lanes that have all places together.
Lane LaneOf(uint32_t number, uint32_t count);
// Returns the cursor at which a lane begins.
std::string FirstCursorIn(Lane lane);
// As CursorAfterPage, for a cursor of the lane. The last page of the lane in
// each shard may have keys of later lanes, which the caller must drop.
std::string CursorAfterPageIn(Lane lane, std::string_view cursor,
                              wire::ListPosition next,
                              const ShardCounts& counts);

}  // namespace whale::client

#endif  // WHALE_CLIENT_READERS_LIST_WALK_H_
