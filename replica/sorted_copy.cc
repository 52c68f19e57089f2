#include "replica/sorted_copy.h"

#include <vector>

#include "common/planted_bug.h"
#include "common/prefetch.h"
#include "common/reserved_keys.h"
#include "proto/wire.h"

namespace whale::replica {
namespace {

constexpr size_t kBlocksFreedPerTurn = 512;

// Of a volume only the head has a name that anybody looks for.
bool IsSorted(std::string_view key) {
  return !IsVolumeKey(key) ||
         key.substr(kReservedPrefix.size() + 1).starts_with(kVolumeHeadTag);
}

}  // namespace

SortedCopy::SortedCopy(const ReplicaState* state, uint64_t* all_bytes,
                       uint64_t max_bytes)
    : state_(state), all_bytes_(all_bytes), max_bytes_(max_bytes) {}

uint32_t SortedCopy::percent_built() const {
  if (!has_keys()) return 0;
  return static_cast<uint32_t>(uint64_t{built_.position} * 100 /
                               wire::kListEnd);
}

uint64_t SortedCopy::LiveKeys() const {
  return state_->index.size() - state_->live.total().deleted_keys;
}

void SortedCopy::OnScan(int64_t now_ns) {
  if (!has_keys()) return;
  scanned_at_ns_ = now_ns;
  if (built_ == logstore::Index::Cursor()) BuildPage();
}

bool SortedCopy::Turn(int64_t now_ns, bool may_be_primary) {
  const int64_t idle_ns = now_ns - scanned_at_ns_;
  if (!may_be_primary || idle_ns > kMaxIdleNs ||
      (phase_ == Phase::kTooLarge &&
       (idle_ns > kRetryNs || LiveKeys() * 10 < too_many_keys_ * 9))) {
    phase_ = Phase::kUnused;
    Count();
  }
  if (phase_ == Phase::kReady) return false;
  if (phase_ == Phase::kBuilding) {
    BuildPage();
    return true;
  }
  if (keys_.EraseSome(kBlocksFreedPerTurn)) return true;
  if (phase_ == Phase::kUnused) phase_ = Phase::kGone;
  return false;
}

void SortedCopy::BuildPage() {
  const std::vector<logstore::Index::Walked> page =
      state_->index.NextPage(&built_);
  for (const auto& entry : page) {
    Prefetch(entry.record);
    Prefetch(reinterpret_cast<const std::byte*>(entry.record) + 64);
  }
  for (const auto& entry : page) {
    if (!IsDead(*entry.record)) Insert(logstore::KeyOf(*entry.record));
  }
  if (built_.at_end() && phase_ == Phase::kBuilding) phase_ = Phase::kReady;
}

bool SortedCopy::IsDead(const logstore::RecordHeader& record) const {
  return logstore::IsTombstone(record) ||
         logstore::HasExpired(record, state_->time.committed_ms());
}

void SortedCopy::OnApplied(const logstore::RecordHeader& record,
                           const logstore::RecordHeader* replaced) {
  if (logstore::IsTombstone(record)) return OnDropped(record);
  if (replaced != nullptr && !IsDead(*replaced)) return;
  if ((Planted(PlantedBug::kScanBuildMissesPut) &&
       phase_ == Phase::kBuilding) ||
      (Planted(PlantedBug::kScanExpiredStaysOut) && replaced != nullptr &&
       !logstore::IsTombstone(*replaced))) {
    return;
  }
  Insert(logstore::KeyOf(record));
}

void SortedCopy::Insert(std::string_view key) {
  if (!has_keys() || !IsSorted(key)) return;
  keys_.Insert(key);
  Count();
  if (*all_bytes_ <= max_bytes_) return;
  phase_ = Phase::kTooLarge;
  too_many_keys_ = LiveKeys();
  Count();
}

void SortedCopy::Erase(std::string_view key) {
  if (!has_keys()) return;
  keys_.Erase(key);
  Count();
}

void SortedCopy::Count() {
  const uint64_t bytes = has_keys() ? keys_.memory_bytes() : 0;
  *all_bytes_ += bytes - counted_bytes_;
  counted_bytes_ = bytes;
}

}  // namespace whale::replica
