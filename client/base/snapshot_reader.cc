#include "client/base/snapshot_reader.h"

#include <algorithm>
#include <utility>

#include "absl/status/status.h"
#include "proto/snapshot.h"

namespace whale::client {
namespace {

// Sets `page`, and returns the bytes after it.
absl::StatusOr<SnapshotPart> PartOfSnapshot(const OperationResult& result,
                                            bool is_first,
                                            wire::SnapshotPage* page) {
  if (absl::IsNotFound(result.status)) {
    return is_first ? absl::FailedPreconditionError(
                          "the shard has no snapshot of these keys")
                    : absl::AbortedError("the snapshot has ended");
  }
  if (!result.status.ok()) return result.status;
  std::string_view bytes = result.value;
  if (!TakeBundlePart(&bytes, page))
    return absl::InternalError("a server has sent a malformed snapshot");
  if (page->id == 0 && page->rest_bytes != 0)
    return absl::OutOfRangeError("the values exceed the limit of a snapshot");
  return SnapshotPart{bytes, page->rest_bytes, result.watermark};
}

}  // namespace

void ReadSnapshot(const SendSnapshot& send, const SnapshotRequest& request,
                  TakePart take) {
  send(request,
       [send, is_first = request.id == 0, offset = request.offset,
        take = std::move(take)](const OperationResult& result) mutable {
         wire::SnapshotPage page{};
         const absl::StatusOr<SnapshotPart> part =
             PartOfSnapshot(result, is_first, &page);
         const bool wants_more = take(part);
         if (!part.ok() || page.rest_bytes == 0) return;
         SnapshotRequest next{.shard = static_cast<uint32_t>(page.shard),
                              .id = page.id,
                              .offset = UINT64_MAX};
         // The primary would otherwise keep the snapshot for seconds.
         if (!wants_more) return send(next, [](const OperationResult&) {});
         next.offset = offset + part->bytes.size();
         next.room_bytes = std::min<uint64_t>(sizeof(page) + page.rest_bytes,
                                              wire::kMaxSnapshotPageBytes);
         ReadSnapshot(send, next, std::move(take));
       });
}

}  // namespace whale::client
