// Finds the pages that an unfinished import or delete has left.
//
// Servers keep the keys of pages in no order, so each search for such pages
// walks the cluster's whole index. A command that may leave some therefore
// marks its name first, and only marked names are searched.
//
// Thread-safety: none. Failure: a mark is only a hint, so no command fails for
// it, least of all a delete in a full pool.
#ifndef WHALE_VOLUME_UNFINISHED_H_
#define WHALE_VOLUME_UNFINISHED_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "volume/session.h"

namespace whale::volume {

// Returns the version of the mark, or 0 if there is none.
uint64_t MarkUnfinished(Session* session);
// Leaves a mark that a later command has written.
void ClearUnfinished(Session* session, uint64_t version);

// Returns the bytes of the name's pages that belong to no volume, or 0 if it
// has no mark. `found` is the session's LookUp. The sum is not exact while a
// writer adds or discards pages.
absl::StatusOr<uint64_t> UnfinishedBytes(Session* session, const Found& found);

}  // namespace whale::volume

#endif  // WHALE_VOLUME_UNFINISHED_H_
