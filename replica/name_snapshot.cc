#include "replica/name_snapshot.h"

#include <algorithm>
#include <vector>

#include "common/check.h"
#include "common/hash.h"
#include "common/prefetch.h"
#include "common/reserved_keys.h"
#include "proto/snapshot.h"
#include "replica/key_list.h"

namespace whale::replica {
namespace {

// A page visits at most so many pages of the index, with about 300 keys each.
constexpr int kMaxWalkedIndexPages = 32;
// Each write costs a call for each open snapshot. So they count with at least
// so much, which keeps their number small.
constexpr uint64_t kMinNameSnapshotBytes = 4 << 20;

}  // namespace

NameSnapshot::NameSnapshot(ReplicaState* state, std::string_view prefix,
                           bool with_reserved)
    : state_(state),
      prefix_(prefix),
      with_reserved_(with_reserved),
      watermark_(state->committed),
      time_ms_(state->time.committed_ms()) {
  WHALE_CHECK(state->missing.missing_count() == 0);
  state_->name_snapshots.push_back(this);
}

NameSnapshot::~NameSnapshot() { std::erase(state_->name_snapshots, this); }

void NameSnapshot::OnGone(uint64_t hash, const logstore::RecordHeader& record) {
  if (logstore::Index::PositionOfHash(hash) >= cursor_.position)
    AddIfItExisted(record);
}

void NameSnapshot::AddIfItExisted(const logstore::RecordHeader& record) {
  const std::string_view key = logstore::KeyOf(record);
  if (Lsn(record.lsn) < watermark_ && key.starts_with(prefix_) &&
      !logstore::IsTombstone(record) &&
      !logstore::HasExpired(record, time_ms_) &&
      (with_reserved_ || !IsReservedKey(key)) && IsStillServed(*state_, key) &&
      (state_->missing.empty() ||
       FindHiding(*state_, HashKey(key), key, &record) == nullptr)) {
    wire::AppendName(key, /*wants_head=*/false, &names_);
  }
}

std::optional<uint64_t> NameSnapshot::Read(uint64_t offset, size_t max_bytes,
                                           std::string* page) {
  if (offset < begin_ || offset - begin_ > names_.size()) return std::nullopt;
  if (2 * (offset - begin_) >= names_.size()) {
    names_.erase(0, offset - begin_);
    begin_ = offset;
  }
  const size_t sent = offset - begin_;
  for (int i = 0; i < kMaxWalkedIndexPages && !cursor_.at_end() &&
                  names_.size() - sent < max_bytes;
       ++i) {
    const std::vector<logstore::Index::Walked> entries =
        state_->index.NextPageUnsorted(&cursor_);
    // OnGone could not tell on which side of such a cursor a key is.
    WHALE_CHECK(cursor_.lsn == 0);
    for (const auto& entry : entries) Prefetch(entry.record);
    for (const auto& entry : entries) AddIfItExisted(*entry.record);
  }
  const size_t bytes = std::min(names_.size() - sent, max_bytes);
  page->append(names_, sent, bytes);
  return names_.size() - sent - bytes + (cursor_.at_end() ? 0 : 1);
}

uint64_t NameSnapshot::held_bytes() const {
  return std::max<uint64_t>(names_.capacity(), kMinNameSnapshotBytes);
}

}  // namespace whale::replica
