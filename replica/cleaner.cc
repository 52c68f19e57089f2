#include "replica/cleaner.h"

#include <algorithm>
#include <cmath>
#include <string>
#include <utility>
#include <vector>

#include "common/check.h"
#include "common/planted_bug.h"
#include "common/prefetch.h"
#include "common/rare_branch.h"
#include "logstore/missing.h"
#include "logstore/recovery.h"
#include "logstore/session_note.h"
#include "replica/replica_state.h"
#include "replica/request_answers.h"
#include "replica/sorted_copy.h"

namespace whale::replica {
namespace {

using logstore::kCleanerSlots;
using logstore::RecordHeader;
using logstore::RecordType;
using logstore::SettledLog;

// One-sided READs of former peers may still come to a slot that was freed.
constexpr int64_t kGraceNs = 10'000'000;
// Clients that have not taken their values by then are in the way.
constexpr int64_t kReadersNs = 50'000'000;
// Another replica counts as full for so long after the last such news.
constexpr int64_t kHelpNs = 1'000'000'000;
// Bounds of the bytes copied in one turn. They double with each slot that is
// short, up to 64 KiB.
constexpr uint64_t kLeastPace = 512;
constexpr uint64_t kMostPace = 4 << 10;
constexpr uint32_t kMostDoublings = 4;
// Dead records are read much faster than live ones are copied.
constexpr int kGroupsPerTurn = 32;
constexpr uint64_t kMarkedGroupBytes = 64 << 10;
// Cleaning begins when only this part of the slots is free. Each slot that
// stays free makes the others fuller, and fuller slots cost more to clean.
constexpr uint32_t kLowWaterPart = 40;
// The run keeps this part of the slots that live data does not need.
constexpr uint64_t kKeptPart = 4;
// Index lines are fetched for so many records ahead, and headers for twice as
// many. Longer records count as kMostBytesAhead together: short ones may
// follow.
constexpr uint64_t kRecordsAhead = 8;
constexpr uint64_t kMostBytesAhead = 16 << 10;
// Emptying a fuller slot wins nothing.
constexpr double kMostLive = 0.97;
// Dead records are marked once tombstones that cannot go take up this part of
// the pool.
constexpr uint64_t kMostStuckTombstones = 64;
// Tombstones count as live data and have entries in the index. So they are
// dropped once they take up this part of the pool, even if slots are free.
constexpr uint64_t kMostTombstones = 32;
// The last free slot is for copies: only they free others.
constexpr uint32_t kSparedByNotes = 1;

}  // namespace

Cleaner::~Cleaner() {
  if (victim_) RareBranch<"clean: a server ends while it empties a slot">();
}

// --------------------------------------------------------------------- room

uint32_t Cleaner::FreeSlots() const {
  return state_->pool->free_slots(state_->shard) +
         static_cast<uint32_t>(retired_.size());
}

uint32_t Cleaner::UsedSlots() const {
  return state_->pool->quota(state_->shard) - FreeSlots();
}

uint32_t Cleaner::LowWater() const {
  return kWriteSlots +
         std::max(kCleanerSlots,
                  state_->pool->quota(state_->shard) / kLowWaterPart);
}

bool Cleaner::IsScarce() const {
  return FreeSlots() < kCleanerSlots + kWriteSlots;
}

bool Cleaner::NeedsRoom() const {
  return IsShortOfRoom() || HasManyTombstones() || now_ns_ < helps_until_ns_;
}

void Cleaner::OnOtherReplicaIsFull() {
  if (state_->live.total().expiring > 0) helps_until_ns_ = now_ns_ + kHelpNs;
}

bool Cleaner::HasManyTombstones() const {
  return state_->live.total().tombstones > PoolBytes() / kMostTombstones &&
         state_->backup_log.announced() >= tombstones_stay_until_;
}

// Only settled tombstones can be dropped.
bool Cleaner::RunHasManyTombstones() const {
  if (!HasManyTombstones()) return false;
  uint64_t bytes = state_->live.total().tombstones;
  for (const SettledLog::Slot& slot : state_->settled.slots()) {
    bytes -= state_->live.Of(slot.slot).tombstones;
  }
  return bytes > PoolBytes() / kMostStuckTombstones;
}

// A fast writer needs slots while the freed ones rest. So some of these do not
// count, as long as the pool is so empty that early cleaning copies little.
bool Cleaner::IsShortOfRoom() const {
  constexpr size_t kMaxResting = 8;
  constexpr uint32_t kHalfFull = 500;
  const size_t resting = !retired_.empty() && fullness() < kHalfFull
                             ? std::min(retired_.size(), kMaxResting)
                             : 0;
  return FreeSlots() < LowWater() + resting || IsFullOfTombstones() ||
         (state_->live.total().expiring > 0 && fullness() >= kMostForPuts);
}

bool Cleaner::IsAboveShare() const {
  return share_ != 0 && state_->pool->quota(state_->shard) > share_;
}

// A replica that works has taken its write slots already. In a small share, it
// never has so many more that are free.
bool Cleaner::CanSpareSlot() const {
  const bool must_shrink =
      IsAboveShare() && !Planted(PlantedBug::kWriteSlotsTwice);
  return state_->pool->free_slots(state_->shard) >=
             kCleanerSlots + (must_shrink ? 1 : kWriteSlots) &&
         state_->live.total().live <
             (capacity() - SlotCapacity()) / 1000 * kMostToSpare;
}

bool Cleaner::MayMakeRoom() const {
  return fullness() >= kMostForPuts &&
         (state_->expired_keys.may_make_room() || IsFullOfTombstones());
}

bool Cleaner::IsFullOfTombstones() const {
  const logstore::LiveBytes::Use& use = state_->live.total();
  const uint64_t most = capacity() * kMostForPuts / 1000;
  const uint64_t staying = 2 * PoolBytes() / kMostTombstones;
  return use.live >= most && use.live - use.tombstones + staying < most;
}

uint64_t Cleaner::PoolBytes() const {
  return uint64_t{state_->pool->quota(state_->shard)} *
         state_->log.segment_bytes();
}

uint64_t Cleaner::SlotCapacity() const {
  const uint64_t bytes = state_->log.segment_bytes();
  const uint64_t waste = state_->settled.waste_bytes();
  const logstore::LiveBytes& live = state_->live;
  if (waste <= live.large_bytes()) return bytes - waste;
  // A record wastes less than its own length, so a few large ones among many
  // small ones say little about the other slots.
  const uint64_t slots = std::max<uint64_t>(live.total().live / bytes, 1);
  return bytes - std::min({bytes / 2, waste,
                           live.large_bytes() + live.total().large / slots});
}

uint64_t Cleaner::CapacityOf(uint32_t slots) const {
  const uint32_t overhead = kCleanerSlots + kWriteSlots;
  return (slots > overhead ? slots - overhead : 1) * SlotCapacity();
}

uint64_t Cleaner::capacity() const {
  return CapacityOf(state_->pool->quota(state_->shard));
}

uint64_t Cleaner::share_capacity() const {
  return share_ == 0 ? 0 : CapacityOf(share_);
}

uint32_t Cleaner::fullness() const {
  return static_cast<uint32_t>(state_->live.total().live * 1000 / capacity());
}

uint32_t Cleaner::fullness_of_share() const {
  const uint64_t room =
      share_ == 0 ? capacity() : std::min(capacity(), share_capacity());
  return static_cast<uint32_t>(state_->live.total().live * 1000 / room);
}

void Cleaner::Recycle(int64_t now_ns, const Readers& readers) {
  now_ns_ = now_ns;
  posted_ = Planted(PlantedBug::kReadersIgnored) ? 0 : readers.posted;
  while (!retired_.empty() && readers.done >= retired_.front().readers &&
         now_ns - retired_.front().at_ns >= kGraceNs) {
    state_->pool->Recycle(retired_.front().slot);
    retired_.pop_front();
  }
}

void Cleaner::RecycleOverdue(absl::FunctionRef<void(uint32_t)> disconnect) {
  while (!retired_.empty() && now_ns_ - retired_.front().at_ns >= kReadersNs) {
    disconnect(retired_.front().slot);
    state_->pool->Recycle(retired_.front().slot);
    retired_.pop_front();
  }
}

bool Cleaner::Turn(absl::FunctionRef<void()> save_committed) {
  if (damage_ || state_->pool->domain().is_behind()) return false;
  bool more = false;
  if (state_->live.total().expiring > 0) {
    if (!state_->expired_keys.has_newest_time()) {
      KeepOrder(save_committed);
      state_->expired_keys.TakeTime();
    }
    more = state_->expired_keys.Turn(now_ns_, fullness() >= kMostForPuts);
  }
  return Clean(save_committed) || more;
}

bool Cleaner::Clean(absl::FunctionRef<void()> save_committed) {
  if (marking_ || ChooseToMark()) {
    MarkDeadRecords(save_committed);
    return true;
  }
  // Else a quick cleaner takes each slot as soon as it may be used again, and
  // none is left for writes, or too few for the notes of the next floor.
  const bool may_begin =
      retired_.empty() || (state_->pool->free_slots(state_->shard) > 0 &&
                           (HasRoomForNotes() || !NextFloor()));
  if (!victim_ && (!may_begin || !ChooseVictim())) return false;
  const uint64_t offset = victim_->offset;
  Gather(Pace(), save_committed);
  // A pool without a slot for the copies must not keep the worker busy.
  return !victim_ || victim_->offset != offset || !retired_.empty();
}

// A write waits for a few turns of the cleaner. So turns are short while writes
// come alone, and long, which costs less per byte, while they come in batches.
uint64_t Cleaner::Pace() {
  const Lsn end = state_->backup_log.announced();
  if (end > paced_at_) batch_bytes_ = end - paced_at_;
  paced_at_ = end;
  const uint32_t short_of = LowWater() - std::min(LowWater(), FreeSlots());
  return std::clamp(batch_bytes_ / 2, kLeastPace, kMostPace)
         << std::min(short_of, kMostDoublings);
}

// ---------------------------------------------------------------- gathering

Cleaner::Oldest Cleaner::FindOldest() const {
  Oldest oldest;
  for (const SettledLog::Slot& slot : state_->settled.slots()) {
    oldest.second =
        std::min(oldest.second, std::max(oldest.first, slot.clean_since));
    oldest.first = std::min(oldest.first, slot.clean_since);
  }
  return oldest;
}

uint64_t Cleaner::StuckTombstones() const {
  const Oldest oldest = FindOldest();
  uint64_t bytes = 0;
  for (const SettledLog::Slot& slot : state_->settled.slots()) {
    if (slot.newest < oldest.OfOthers(slot)) continue;
    bytes += state_->live.Of(slot.slot).tombstones;
  }
  return bytes;
}

bool Cleaner::ChooseVictim() {
  const std::vector<SettledLog::Slot>& slots = state_->settled.slots();
  const Oldest oldest = FindOldest();
  const double capacity = static_cast<double>(SlotCapacity());
  const SettledLog::Slot* best = nullptr;
  double best_score = 0;
  const bool only_for_tombstones = !IsShortOfRoom();
  for (const SettledLog::Slot& slot : slots) {
    const logstore::LiveBytes::Use use = state_->live.Of(slot.slot);
    // The tombstones of a slot hide records in other slots only.
    const bool tombstones_go =
        !state_->filling && slot.newest < oldest.OfOthers(slot);
    const uint64_t needed = use.live - (tombstones_go ? use.tombstones : 0);
    const double share = static_cast<double>(needed) / capacity;
    if (share > kMostLive) continue;
    // While there is room, a slot must not cost more copies than it has
    // tombstones.
    if (only_for_tombstones && needed >= use.tombstones) continue;
    // Cost and benefit as in LFS (Rosenblum and Ousterhout, TOCS 1992). Old
    // records tend to stay, so the room that they leave stays useful for
    // longer.
    const double age =
        static_cast<double>(state_->backup_log.announced() - slot.newest) + 1;
    const double score = (1 - share) / (1 + share) * std::sqrt(age);
    if (score > best_score) {
      best = &slot;
      best_score = score;
    }
  }
  if (best == nullptr) {
    tombstones_stay_until_ =
        state_->backup_log.announced() + state_->log.segment_bytes() / 8;
    return false;
  }
  victim_ = Scan{.slot = *best};
  clean_since_ = state_->settled.CleanSince(best->slot);
  return true;
}

void Cleaner::FetchAhead(Scan* scan, uint64_t until) const {
  bool damaged = false;  // ReadGroup reports it
  while (scan->fetched < until) {
    const RecordHeader* record =
        state_->settled.RecordAt(scan->slot, scan->fetched, &damaged);
    if (record == nullptr) return;
    const uint64_t bytes = logstore::OwnBytes(*record);
    scan->fetched += bytes;
    // Many records have the same length, so this is the one after the next few.
    // Most keys end in the second line.
    PrefetchForRead(
        reinterpret_cast<const std::byte*>(record) + kRecordsAhead * bytes,
        128);
    state_->index.Prefetch(logstore::KeyHashOf(*record));
  }
}

std::span<const Cleaner::Entry> Cleaner::ReadGroup(Scan* scan,
                                                   uint64_t most_bytes) {
  size_t count = 0;
  bool damaged = false;
  const uint64_t begin = scan->offset;
  while (count < kGroup) {
    const RecordHeader* record =
        state_->settled.RecordAt(scan->slot, scan->offset, &damaged);
    if (record == nullptr) break;
    const uint64_t bytes = Planted(PlantedBug::kBatchCleanerSkips)
                               ? logstore::RecordBytes(*record)
                               : logstore::OwnBytes(*record);
    if (count > 0 && scan->offset + bytes - begin > most_bytes) break;
    scan->offset += bytes;
    FetchAhead(scan,
               scan->offset + std::min(kRecordsAhead * bytes, kMostBytesAhead));
    group_[count++] = {record, logstore::KeyHashOf(*record)};
  }
  if (damaged) damage_ = Lsn(scan->slot.newest);
  return std::span(group_).first(count);
}

void Cleaner::Gather(uint64_t most_bytes,
                     absl::FunctionRef<void()> save_committed) {
  const uint64_t until = counters_.copied_bytes + most_bytes;
  for (int i = 0; i < kGroupsPerTurn && counters_.copied_bytes < until; ++i) {
    Scan next = *victim_;
    const std::span<const Entry> group =
        ReadGroup(&next, until - counters_.copied_bytes);
    if (damage_) break;
    if (group.empty()) {
      FinishVictim(save_committed);
      return;
    }
    // Records that were moved before the slots ran out are not live here any
    // more.
    if (!GatherGroup(group)) break;
    victim_ = next;
  }
  if (!Planted(PlantedBug::kCopiesNotPublished)) state_->settled.Publish();
}

// The value of a live record is fetched while the record before it is copied.
bool Cleaner::GatherGroup(std::span<const Entry> group) {
  const Entry* fetched = nullptr;
  for (const Entry& entry : group) {
    if (!IsLive(entry)) continue;
    PrefetchForRead(entry.record, logstore::OwnBytes(*entry.record));
    if (fetched != nullptr && !GatherLive(*fetched)) return false;
    fetched = &entry;
  }
  return fetched == nullptr || GatherLive(*fetched);
}

bool Cleaner::GatherLive(const Entry& entry) {
  const RecordHeader& record = *entry.record;
  state_->expired_keys.Retire(record);
  if (logstore::IsTombstone(record) && MayDrop(entry)) {
    state_->live.Remove(record);
    state_->index.Replace(entry.hash, &record, nullptr);
    if (state_->sorted != nullptr) state_->sorted->OnDropped(record);
    ++counters_.dropped_tombstones;
    RareBranch<"clean: a tombstone is dropped">();
    return true;
  }
  bool damaged = false;
  const RecordHeader* copy = CopyOf(record, &damaged);
  if (copy == nullptr) return false;
  if (damaged) {
    damage_ = Lsn(record.lsn);
    return false;
  }
  counters_.copied_bytes += logstore::OwnBytes(*copy);
  state_->live.Add(*copy);
  state_->live.Remove(record);
  Moved(entry, *copy);
  return true;
}

const RecordHeader* Cleaner::CopyOf(const RecordHeader& record, bool* damaged) {
  const Lsn applied = state_->Applied();
  const bool expired =
      logstore::IsKeyed(record) && (record.flags & logstore::kFlagExpired) != 0;
  // A damaged one is copied with its bytes, so that the caller finds out.
  if (!expired || logstore::ChecksumInPlace(reinterpret_cast<const std::byte*>(
                      &record)) != record.checksum) {
    return state_->settled.Append(record, applied, damaged);
  }
  alignas(RecordHeader) std::array<std::byte, logstore::kMaxTombstoneBytes>
      room;
  return state_->settled.Append(*logstore::TombstoneOf(record, room.data()),
                                applied, damaged);
}

bool Cleaner::IsLive(const Entry& entry) const {
  const RecordHeader& record = *entry.record;
  switch (record.type) {
    case RecordType::kMissing:
    case RecordType::kLost:
      return state_->missing.Needs(record);
    case RecordType::kTime:
    case RecordType::kSessionNote:
    case RecordType::kAnswerNote: {
      const auto note = notes_.find(NoteKeyOf(record));
      return note != notes_.end() && note->second == &record;
    }
    default:
      return logstore::IsKeyed(record) &&
             state_->index.PointsTo(entry.hash, &record);
  }
}

void Cleaner::Moved(const Entry& from, const RecordHeader& to) {
  switch (to.type) {
    case RecordType::kMissing:
    case RecordType::kLost:
      state_->missing.Move(*from.record, to);
      return;
    case RecordType::kTime:
    case RecordType::kSessionNote:
    case RecordType::kAnswerNote:
      notes_[NoteKeyOf(to)] = &to;
      return;
    default:
      state_->index.Replace(from.hash, from.record, &to);
  }
}

void Cleaner::OnOthersMiss(std::span<const uint64_t> lsns, bool complete) {
  if (complete) others_miss_.clear();
  others_miss_.insert(lsns.begin(), lsns.end());
}

// An older put of the key may lie in another slot. A restart would find that
// put and not the tombstone.
bool Cleaner::MayDrop(const Entry& entry) const {
  if (state_->filling && !Planted(PlantedBug::kFillingForgotten)) return false;
  if (others_miss_.contains(entry.record->lsn)) return false;
  const bool hides_nothing = Lsn(entry.record->lsn) < clean_since_ ||
                             Planted(PlantedBug::kTombstoneTooEarly);
  return hides_nothing && (!state_->missing.HasHash(entry.hash) ||
                           Planted(PlantedBug::kMissingUncovered));
}

// Where the disk lags, a record could go there before the newer one of its key
// comes. Or another replica's disk could lack the newer one when all lose
// power, and the log would be cut below it.
void Cleaner::KeepOrder(absl::FunctionRef<void()> save_committed) {
  pmem::PersistenceDomain& domain = state_->pool->domain();
  if (!domain.lags() || Planted(PlantedBug::kCleanedBeforeDisk)) return;
  if (!Planted(PlantedBug::kCleanedBeforeKnown)) save_committed();
  domain.Fence();
}

void Cleaner::FinishVictim(absl::FunctionRef<void()> save_committed) {
  RareBranch<"clean: a slot is free again">();
  if (!Planted(PlantedBug::kCopiesNotPublished)) state_->settled.Publish();
  KeepOrder(save_committed);
  state_->settled.Retire(victim_->slot.slot);
  state_->live.Clear(victim_->slot.slot);
  retired_.push_back(
      {.slot = victim_->slot.slot, .readers = posted_, .at_ns = now_ns_});
  victim_.reset();
  ++counters_.freed_slots;
}

// ------------------------------------------------------- marking dead records

// Tombstones stay as long as older puts of their keys may come back with a
// restart. Slots that nobody gathers, because they are full of live records,
// would keep all tombstones for ever; so their dead records are marked.
bool Cleaner::ChooseToMark() {
  if (mark_before_ == Lsn()) {
    if (victim_ || state_->filling ||
        StuckTombstones() < PoolBytes() / kMostStuckTombstones) {
      return false;
    }
    mark_before_ = state_->Applied();
  }
  const std::vector<SettledLog::Slot>& slots = state_->settled.slots();
  const auto oldest = std::min_element(
      slots.begin(), slots.end(),
      [](auto& a, auto& b) { return a.clean_since < b.clean_since; });
  if (oldest == slots.end() || oldest->clean_since >= mark_before_) {
    mark_before_ = Lsn();
    return false;
  }
  marking_ = Scan{.slot = *oldest, .since = state_->Applied()};
  return true;
}

void Cleaner::MarkDeadRecords(absl::FunctionRef<void()> save_committed) {
  pmem::PersistenceDomain& domain = state_->pool->domain();
  KeepOrder(save_committed);
  bool at_end = false;
  for (int i = 0; i < kGroupsPerTurn && !at_end; ++i) {
    const std::span<const Entry> group =
        ReadGroup(&*marking_, kMarkedGroupBytes);
    at_end = group.empty();
    for (const Entry& entry : group) {
      // A tombstone also hides missing records of its key.
      const bool has_key = logstore::IsKeyed(*entry.record) ||
                           entry.record->type == RecordType::kMissing;
      if (!has_key || IsLive(entry)) continue;
      auto* record = const_cast<RecordHeader*>(entry.record);
      logstore::MarkDead(record);
      domain.WriteBack(record, sizeof(uint64_t));
    }
  }
  domain.Fence();
  if (!at_end) return;
  if (!damage_) {
    RareBranch<"clean: dead records of a slot are marked">();
    state_->settled.Find(marking_->slot.slot)->clean_since = marking_->since;
  }
  marking_.reset();
}

// ---------------------------------------------------------------- the floor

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
  if (Planted(PlantedBug::kRunDroppedAtOnce)) return 0;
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
// for them is taken. Keys expire only below the run, so with TTLs it gives way
// well before a put is refused or a key is evicted.
uint64_t Cleaner::SegmentsForAbsent() const {
  if (!keeps_log_ || Planted(PlantedBug::kLogNotKept)) return 0;
  if (Planted(PlantedBug::kLogKeptFromWriters)) return UINT64_MAX;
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
  const Lsn limit =
      Planted(PlantedBug::kFloorAboveLimit) ? kMaxLsn : state_->limit;
  const uint64_t highest = log.SegmentOf(std::min(limit, state_->Applied()));
  const uint64_t last = log.SegmentOf(state_->backup_log.announced());
  uint64_t floor = last - std::min(last, KeptSegments());
  if (RunHasManyTombstones()) floor = std::max(floor, log.floor() + 1);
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
  if (time_ms != 0 && !Planted(PlantedBug::kTimeForgotten)) {
    add(logstore::MakeTimeRecord(state_->shard, start, time_ms));
  }
  state_->sessions.ForEach([&](SessionId session) {
    if (!has_room) return;
    const std::string note = logstore::MakeSessionNote(
        state_->shard, state_->sessions, session, start);
    if (note.empty() || Planted(PlantedBug::kNotesForgotten)) return;
    add(*reinterpret_cast<const RecordHeader*>(note.data()));
  });
  for (const Lsn outcome : OutcomesWithAnswers(*state_, start)) {
    if (!has_room || Planted(PlantedBug::kAnswersForgotten)) break;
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

// ----------------------------------------------------------------- recovery

void Cleaner::ApplySettled(const RecordHeader& record) {
  const bool is_time = record.type == RecordType::kTime;
  if (is_time && !Planted(PlantedBug::kTimeForgotten)) {
    state_->time.LearnCommitted(record.request);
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
