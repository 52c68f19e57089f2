// The cleaner takes up settled records, after a restart or from a copy.
#include <string>
#include <vector>

#include "common/planted_bug.h"
#include "logstore/missing.h"
#include "logstore/recovery.h"
#include "logstore/session_note.h"
#include "replica/cleaner.h"
#include "replica/replica_state.h"

namespace whale::replica {
namespace {

using logstore::RecordHeader;
using logstore::RecordType;

}  // namespace

void Cleaner::ApplySettled(const RecordHeader& record) {
  const bool is_time = record.type == RecordType::kTime;
  if (is_time && !Planted("time-forgotten")) {
    state_->time.LearnCommitted(record.request, record.session);
  }
  const bool is_session = record.type == RecordType::kSessionNote;
  if (is_time || is_session || record.type == RecordType::kAnswerNote) {
    // Those of other floors were replaced, or never came to count.
    if (Lsn(record.lsn) != state_->log.begin()) return;
    if (is_session) logstore::TakeSessionNote(record, &state_->sessions);
    const RecordHeader*& note = notes_[NoteKeyOf(record)];
    if (note != nullptr) state_->live.Remove(*note);
    note = &record;
    state_->live.Add(record);
    return;
  }
  state_->ApplyRecord(logstore::KeyHashOf(record), record);
}

std::string Cleaner::Recover(uint64_t floor) {
  for (const logstore::SegmentInfo& segment : state_->log.RaiseFloor(floor)) {
    state_->settled.AddSegment(segment);
  }
  state_->settled.LoadGathered();
  size_t count = 0;
  // In groups, so that memory is fetched for all of a group at once.
  const auto apply_group = [&] {
    for (size_t i = 0; i < count; ++i) {
      state_->index.PrefetchRecord(group_[i].hash);
    }
    for (size_t i = 0; i < count; ++i) ApplySettled(*group_[i].record);
    count = 0;
  };
  const std::vector<uint32_t> damaged =
      logstore::VisitSettled(&state_->settled, [&](const RecordHeader& record) {
        const uint64_t hash = logstore::KeyHashOf(record);
        state_->index.Prefetch(hash);
        group_[count++] = {&record, hash};
        if (count == kGroup) apply_group();
      });
  apply_group();
  state_->settled.ReopenSlot();
  if (damaged.empty()) return {};
  return "settled records are damaged in " + std::to_string(damaged.size()) +
         " slots; run `whale log verify` on the pool";
}

}  // namespace whale::replica
