// What the primaries of a split order (docs/internals/splitting.md).
#include <algorithm>
#include <string_view>

#include "common/hash.h"
#include "common/planted_bug.h"
#include "common/rare_branch.h"
#include "logstore/missing.h"
#include "logstore/record.h"
#include "primary/ordering.h"

namespace whale::primary {

// This needs no lease: the log below T is complete here, and no later epoch
// takes the key.
void Ordering::AnswerMoved(const Write& write) {
  if (!Planted("split-moved-before-session") && AnswerKnown(write)) {
    RareBranch<"split: the parent knows a request for a key that has moved">();
    return;
  }
  effects_->Refuse(write, wire::Result::kMoved, wire::Reason::kNone);
}

Ordering::Imported Ordering::Import(const logstore::RecordHeader& record,
                                    bool must_fit) {
  const uint64_t version = logstore::VersionOf(record);
  if (record.type == logstore::RecordType::kLost) {
    const logstore::LostValue lost = logstore::LostValueOf(record);
    const bool is_done = state_->missing.At(version) != nullptr ||
                         DeclareLost({.version = version,
                                      .hash = lost.hash,
                                      .key_bytes = lost.key_bytes,
                                      .type = lost.type});
    return is_done ? Imported::kDone : Imported::kLater;
  }
  const std::string_view key = logstore::KeyOf(record);
  const Write write{.hash = HashKey(key), .key = key};
  const logstore::RecordHeader* newest = Newest(write.hash, key);
  const bool is_tombstone = logstore::IsTombstone(record);
  if ((newest != nullptr && logstore::VersionOf(*newest) >= version) ||
      (is_tombstone && Planted("split-tombstone-skipped"))) {
    return Imported::kDone;
  }
  const uint64_t bytes = logstore::RecordBytes(record);
  if (must_fit && !is_tombstone && !HasRoom(bytes) &&
      !MayReplace(write, bytes)) {
    return bytes > room_.for_puts ? Imported::kNoSpace : Imported::kLater;
  }
  const Lsn from = std::min(imports_from_, state_->log.end());
  if (!Relocate(record)) return Imported::kLater;
  imports_from_ = from;
  return Imported::kDone;
}

}  // namespace whale::primary
