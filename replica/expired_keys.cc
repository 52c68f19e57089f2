#include "replica/expired_keys.h"

#include <vector>

#include "common/planted_bug.h"
#include "common/prefetch.h"
#include "common/rare_branch.h"
#include "replica/replica_state.h"

namespace whale::replica {
namespace {

using logstore::RecordHeader;

// Between two pages of the index, while nobody waits.
constexpr int64_t kPauseNs = 1'000'000;
// The primary orders the time more often than this while room is short.
constexpr int64_t kTimeIsNewNs = 200'000'000;

}  // namespace

void ExpiredKeys::TakeTime() { time_ms_ = state_->time.committed_ms(); }

bool ExpiredKeys::has_newest_time() const {
  return time_ms_ == state_->time.committed_ms();
}

bool ExpiredKeys::Retire(const RecordHeader& record) {
  const uint64_t expiry = logstore::ExpiryOf(record);
  if (expiry == 0 || expiry > time_ms_ || !logstore::IsKeyed(record) ||
      logstore::IsTombstone(record) || Lsn(record.lsn) >= state_->log.begin()) {
    return false;
  }
  state_->live.Remove(record);
  logstore::MarkExpired(const_cast<RecordHeader*>(&record));
  state_->live.Add(record);
  return true;
}

bool ExpiredKeys::may_make_room() const {
  return !searched_ && state_->live.total().expiring > 0 &&
         !Planted(PlantedBug::kExpiredKeepRoom);
}

bool ExpiredKeys::Turn(int64_t now_ns, bool is_full) {
  const bool begins = now_ns - due_at_ns_ > kTimeIsNewNs;
  if (!is_full || begins) {
    full_since_ns_ = now_ns;
    searched_ = false;
  }
  const Reach reach{.time_ms = time_ms_, .floor = state_->log.floor()};
  const bool has_news = reach != walked_;
  if (!has_news) searched_ |= now_ns - full_since_ns_ >= kTimeIsNewNs;
  const bool awaited = is_full && may_make_room() && has_news;
  if (Planted(PlantedBug::kExpiredKeepRoom) ||
      (!awaited && now_ns < due_at_ns_)) {
    return false;
  }
  due_at_ns_ = now_ns + kPauseNs;
  if (cursor_ == logstore::Index::Cursor()) {
    began_at_ns_ = now_ns;
    walking_ = reach;
  }

  const std::vector<logstore::Index::Walked> page =
      state_->index.NextPage(&cursor_);
  for (const auto& entry : page) Prefetch(entry.record);
  for (const auto& entry : page) {
    if (Retire(*entry.record)) {
      RareBranch<"clean: an expired key becomes a tombstone">();
    }
  }
  if (cursor_.at_end()) {
    cursor_ = {};
    walked_ = walking_;
    searched_ |= is_full && began_at_ns_ - full_since_ns_ >= kTimeIsNewNs;
  }
  return awaited && !searched_;
}

}  // namespace whale::replica
