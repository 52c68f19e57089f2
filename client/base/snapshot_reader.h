// Fetches the pages of a snapshot (proto/snapshot.h), one after the other.
//
// Thread-safety: that of the client.
#ifndef WHALE_CLIENT_BASE_SNAPSHOT_READER_H_
#define WHALE_CLIENT_BASE_SNAPSHOT_READER_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "client/base/bundle_entry.h"
#include "client/base/call.h"
#include "proto/snapshot.h"

namespace whale::client {

struct SnapshotRequest {
  std::string_view names = {};  // of one group, or a prefix; they are copied
  uint8_t flags = 0;
  // Only for a prefix: the shard, and how many the caller takes there to be.
  uint32_t shard = 0;
  uint32_t shards = 0;
  uint64_t max_value_bytes = wire::kMaxSnapshotValueBytes;  // only for names
  // ReadSnapshot sets these and `shard` for later pages.
  uint64_t id = 0;
  uint64_t offset = 0;
  uint64_t room_bytes = 0;
};

struct SnapshotPart {
  std::string_view bytes;   // valid during the call
  uint64_t rest_bytes = 0;  // as in wire::SnapshotPage
  uint64_t watermark = 0;   // the snapshot has all writes below it
};

// As Core::SubmitSnapshot.
using SendSnapshot = std::function<void(const SnapshotRequest&, Done&&)>;
// Returns false to fetch no further part. None follows an error, which may be
// that of any read, or one of these:
// - kFailedPrecondition: the keys must be read by gets, or the shards are no
//   longer those of the request.
// - kOutOfRange: the values exceed their limit, and none was sent.
// - kAborted: the primary has dropped the snapshot, so begin another one.
using TakePart = absl::AnyInvocable<bool(const absl::StatusOr<SnapshotPart>&)>;

void ReadSnapshot(const SendSnapshot& send, const SnapshotRequest& request,
                  TakePart take);

// Removes the entry of the next name from a snapshot's bytes. `*found` stays
// empty if the key is absent. Returns false if the bytes are malformed.
inline bool TakeSnapshotEntry(std::string_view* bytes,
                              std::optional<ValueView>* found) {
  wire::BundleEntry entry{};
  if (!TakeBundleEntry(bytes, /*wants_heads=*/true, &entry, &found->emplace()))
    return false;
  if (entry.kind == wire::BundleEntry::kFound) return true;
  found->reset();
  return entry.kind == wire::BundleEntry::kAbsent;
}

}  // namespace whale::client

#endif  // WHALE_CLIENT_BASE_SNAPSHOT_READER_H_
