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
// Thread-safety: a pure function.
#ifndef WHALE_CLIENT_READERS_LIST_WALK_H_
#define WHALE_CLIENT_READERS_LIST_WALK_H_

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

}  // namespace whale::client

#endif  // WHALE_CLIENT_READERS_LIST_WALK_H_
