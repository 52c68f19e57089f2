// The cleaner raises the floor, and writes the notes that a new floor needs.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "common/check.h"
#include "common/planted_bug.h"
#include "logstore/session_note.h"
#include "replica/cleaner.h"
#include "replica/replica_state.h"
#include "replica/request_answers.h"

namespace whale::replica {
namespace {

using logstore::kCleanerSlots;
using logstore::RecordHeader;
using logstore::RecordType;

// The run keeps this part of the slots that live data does not need.
constexpr uint64_t kKeptPart = 4;
// The last free slot is for copies: only they free others.
constexpr uint32_t kSparedByNotes = 1;

}  // namespace

std::optional<uint64_t> Cleaner::WantedFloor() const {
  if (state_->pool->domain().is_behind()) return std::nullopt;
  return HasRoomForNotes() ? NextFloor() : std::nullopt;
}

bool Cleaner::HasRoomForNotes() const {
  const uint32_t free = state_->pool->free_slots(state_->shard);
  // Notes may have taken a slot before a restart, and that slot is still open.
  const bool gets_no_more = retired_.empty() && !victim_;
  return free > too_few_ && (free >= kCleanerSlots || gets_no_more);
}

// A stretch of the run stays for readers of changes, and for replicas that were
// away for a moment. Its dead records take up room, so it is short where there
// is little.
uint64_t Cleaner::KeptSegments() const {
  const uint64_t quota = state_->pool->quota(state_->shard);
  const uint64_t live = state_->live.total().live;
  if (!IsScarce()) {
    return (quota - std::min(quota, live / SlotCapacity())) / kKeptPart;
  }
  if (Planted("run-dropped-at-once")) return 0;
  // A learner copies the run with its dead records, and must fit into a share.
  if (2 * live > capacity()) return 0;
  // Small pools are scarce whenever they clean, however empty they are.
  const uint64_t needed =
      kCleanerSlots + kWriteSlots + live * 1000 / kMostToSpare / SlotCapacity();
  const uint64_t unneeded = quota - std::min(quota, needed);
  // A kept segment would take the place of the slot that another shard gets.
  if (IsAboveShare() && unneeded <= 2) return 0;
  return (unneeded + kKeptPart - 1) / kKeptPart;
}

// Writers still have the segments that were granted ahead when the last slot
// for them is taken. Expired keys are dropped only below the run, so with TTLs
// it gives way well before a put is refused or a key is evicted.
uint64_t Cleaner::SegmentsForAbsent() const {
  if (!keeps_log_ || Planted("log-not-kept")) return 0;
  if (Planted("log-kept-from-writers")) return UINT64_MAX;
  constexpr uint32_t kMaxWithTtls = 800;
  const logstore::LiveBytes::Use& use = state_->live.total();
  if (FreeSlots() <= kCleanerSlots || IsAboveShare() ||
      now_ns_ < helps_until_ns_ ||
      fullness() >= (use.expiring > 0 ? kMaxWithTtls : kMostToSpare)) {
    return 0;
  }
  return (capacity() - use.live) / 2 / SlotCapacity();
}

std::optional<uint64_t> Cleaner::NextFloor() const {
  const logstore::Log& log = state_->log;
  const Lsn limit = Planted("floor-above-limit") ? kMaxLsn : state_->limit;
  const uint64_t highest = log.SegmentOf(std::min(limit, state_->Applied()));
  const uint64_t last = log.SegmentOf(state_->backup_log.announced());
  uint64_t floor = last - std::min(last, KeptSegments());
  // Every segment may end full of tombstones. The one that has just ended
  // stays, or readers of changes would lose their place again and again.
  // Deletes in a fuller pool may be meant to make room.
  constexpr uint32_t kHalfFull = 500;
  const bool spares_segment =
      log.floor() + 1 >= last &&
      (state_->live.total().expiring > 0 || fullness_of_share() < kHalfFull);
  if (RunHasManyTombstones() && !spares_segment) {
    floor = std::max(floor, log.floor() + 1);
  }
  floor =
      std::min({floor, highest, last - std::min(last, SegmentsForAbsent())});
  if (floor <= log.floor()) return std::nullopt;
  return floor;
}

void Cleaner::OnSessionsEnded() {
  const Lsn floor = state_->log.begin();
  const std::vector<Lsn> answers = OutcomesWithAnswers(*state_, floor);
  const auto is_needed = [&](RecordType type, uint64_t subject) {
    if (type == RecordType::kSessionNote) {
      return state_->sessions.ExistedBelow(SessionId(subject), floor);
    }
    return type != RecordType::kAnswerNote ||
           std::binary_search(answers.begin(), answers.end(), Lsn(subject));
  };
  absl::erase_if(notes_, [&](const Notes::value_type& note) {
    if (is_needed(note.first.first, note.first.second)) return false;
    state_->live.Remove(*note.second);
    return true;
  });
  too_few_ = 0;  // the notes are shorter now
}

void Cleaner::Uncount(const Notes& notes) {
  for (const auto& [key, note] : notes) state_->live.Remove(*note);
}

std::optional<Cleaner::Notes> Cleaner::WriteNotes(uint64_t floor) {
  Notes notes;
  const uint32_t free = state_->pool->free_slots(state_->shard);
  const Lsn start = state_->log.SegmentStart(floor);
  bool has_room = true;
  const auto add = [&](const RecordHeader& note) {
    bool damaged = false;
    const RecordHeader* copy = state_->settled.Append(note, state_->Applied(),
                                                      &damaged, kSparedByNotes);
    WHALE_CHECK(!damaged);
    has_room = copy != nullptr;
    if (!has_room) return;
    state_->live.Add(*copy);
    notes[NoteKeyOf(note)] = copy;
  };
  const uint64_t time_ms = state_->time.committed_ms();
  if (time_ms != 0 && !Planted("time-forgotten")) {
    add(logstore::MakeTimeRecord(state_->shard, start, time_ms));
  }
  state_->sessions.ForEach([&](SessionId session) {
    if (!has_room) return;
    const std::string note = logstore::MakeSessionNote(
        state_->shard, state_->sessions, session, start);
    if (note.empty() || Planted("notes-forgotten")) return;
    add(*reinterpret_cast<const RecordHeader*>(note.data()));
  });
  for (const Lsn outcome : OutcomesWithAnswers(*state_, start)) {
    if (!has_room || Planted("answers-forgotten")) break;
    const std::string note = logstore::MakeAnswerNote(
        state_->shard, outcome, *FindAnswer(*state_, outcome), start);
    add(*reinterpret_cast<const RecordHeader*>(note.data()));
  }
  state_->settled.Publish();
  too_few_ = has_room ? 0 : free;
  if (has_room) return notes;
  // The slots that they are in may be emptied next.
  Uncount(notes);
  return std::nullopt;
}

const RecordHeader* Cleaner::AnswerNote(Lsn outcome) const {
  const auto note = notes_.find({RecordType::kAnswerNote, outcome.value()});
  return note == notes_.end() ? nullptr : note->second;
}

void Cleaner::RaiseFloor(uint64_t floor, absl::FunctionRef<void()> store) {
  WHALE_CHECK(state_->log.SegmentStart(floor) <= state_->Applied());
  std::optional<Notes> notes = WriteNotes(floor);
  if (!notes) return;
  store();
  Uncount(notes_);
  notes_ = *std::move(notes);
  for (const logstore::SegmentInfo& segment : state_->log.RaiseFloor(floor)) {
    state_->settled.AddSegment(segment);
  }
}

}  // namespace whale::replica
