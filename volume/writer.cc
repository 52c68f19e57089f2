#include "volume/writer.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/quiet_thread.h"
#include "common/status_macros.h"
#include "volume/core/data_map.h"
#include "volume/core/reader.h"
#include "volume/patience.h"

namespace whale::volume {
namespace {

// Transactions are folded after so long, even if they are few.
constexpr std::chrono::seconds kFoldDelay(1);

}  // namespace

Writer::Writer(std::unique_ptr<Session> session, std::unique_ptr<Client> client,
               FileDescriptor wake, absl::Duration timeout)
    : session_(std::move(session)),
      info_(
          InfoOf(session_->access().layout().name, session_->folder().head())),
      born_(session_->folder().head().contents->born),
      timeout_(timeout),
      store_(std::move(client)),
      access_(&store_, session_->access().layout()),
      journal_(&access_, session_->folder().head(),
               session_->takeover().slot_versions(),
               session_->takeover().TakeUnfolded()),
      poller_(&store_, std::move(wake), [this] { NudgeFolder(); }) {
  if (born_ == info_.generation) {  // this writer has created the volume
    journal_.census().StartEmpty();
    session_->folder().census().StartEmpty();
  } else {
    info_.position = session_->takeover().position();
  }
  const Lock lock = poller_.Enter();
  store_.core().EndAtRollback(session_->store().core().footprint());
}

absl::Status Writer::StartThreads() {
  WHALE_RETURN_IF_ERROR(poller_.Start());
  return StartQuietThread([this] { RunFolds(); }, &fold_thread_);
}

Writer::~Writer() {
  {
    const Lock lock = poller_.Enter();
    is_closing_ = true;
    fold_due_.notify_one();
  }
  if (fold_thread_.joinable()) fold_thread_.join();
}

absl::Status Writer::Register(const Memory& memory) {
  const Lock lock = poller_.Enter();
  WHALE_RETURN_IF_ERROR(access_.status());
  WHALE_RETURN_IF_ERROR(store_.client().Register(memory));
  registered_.push_back(memory);
  return absl::OkStatus();
}

bool Writer::IsRegistered(const Piece& piece) const {
  return std::any_of(
      registered_.begin(), registered_.end(), [&](const Memory& memory) {
        const uintptr_t offset = reinterpret_cast<uintptr_t>(piece.data) -
                                 reinterpret_cast<uintptr_t>(memory.data);
        return offset <= memory.bytes && piece.bytes <= memory.bytes - offset;
      });
}

absl::Status Writer::Write(const Piece& piece, bool in_place) {
  Lock lock = poller_.Enter();
  WHALE_RETURN_IF_ERROR(access_.status());
  if (in_place && piece.bytes > 0 && !IsRegistered(piece)) {
    return absl::InvalidArgumentError(
        "the bytes are not in registered memory; call Register first, or "
        "Write, which copies them");
  }
  WHALE_RETURN_IF_ERROR(journal_.CheckWrite(piece));
  if (journal_.is_full_for(piece)) {
    ++stalls_;
    WHALE_RETURN_IF_ERROR(
        AwaitJournal(lock, [&] { return !journal_.is_full_for(piece); }));
    WHALE_RETURN_IF_ERROR(journal_.CheckWrite(piece));  // others have written
  }
  journal_.Write(
      piece, [this] { poller_.Step(); }, in_place);
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> Writer::Commit() {
  const Lock lock = poller_.Enter();
  WHALE_RETURN_IF_ERROR(access_.status());
  const uint64_t number = journal_.Commit();
  poller_.Step();
  return number;
}

absl::Status Writer::Wait(uint64_t number) {
  Lock lock = poller_.Enter();
  if (number > journal_.committed()) {
    return absl::InvalidArgumentError(
        absl::StrCat("volume ", info_.name, " has no transaction ", number,
                     "; wait for a number that Commit has returned"));
  }
  return AwaitJournal(lock, [&] { return journal_.IsAcknowledged(number); });
}

absl::Status Writer::Read(uint64_t offset, std::span<char> buffer) {
  Lock lock = poller_.Enter();
  WHALE_RETURN_IF_ERROR(access_.status());
  WHALE_RETURN_IF_ERROR(journal_.CheckRange(offset, buffer.size()));
  if (!journal_.can_read()) {
    WHALE_RETURN_IF_ERROR(
        AwaitJournal(lock, [this] { return journal_.can_read(); }));
  }
  const auto reader = Reader::Start(&access_, &journal_, born_, offset, buffer);
  if (!reader->result()) poller_.Step();
  const absl::Status status = Await(
      lock, [&] { return reader->result().has_value(); },
      [&] { return reader->pages_read(); });
  reader->Cancel();
  return reader->result().value_or(status);
}

absl::StatusOr<std::vector<VolumeRange>> Writer::Map(uint64_t offset,
                                                     uint64_t bytes) {
  Lock lock = poller_.Enter();
  WHALE_RETURN_IF_ERROR(access_.status());
  WHALE_RETURN_IF_ERROR(journal_.CheckRange(offset, bytes));
  Census& census = journal_.census();
  if (!census.is_started()) {
    census.Start(born_);
    poller_.Step();
  }
  WHALE_RETURN_IF_ERROR(Await(
      lock, [&] { return !census.is_listing() && journal_.can_read(); },
      [this] { return access_.completed(); }));
  std::vector<VolumeRange> ranges;
  for (const MappedRange& range : MapData(&journal_, offset, offset + bytes)) {
    ranges.push_back({range.offset, range.bytes, range.is_hole});
  }
  return ranges;
}

bool Writer::has_blocked_zeros() {
  const Lock lock = poller_.Enter();
  return access_.status().ok() && journal_.has_blocked_zeros();
}

void Writer::RepeatZerosFirst(Writer* earlier) {
  const Lock earlier_lock = earlier->poller_.Enter();
  const Lock lock = poller_.Enter();
  const Extents changes = earlier->journal_.Unacknowledged();
  changes.ForEachIn(0, info_.bytes, [this](const Piece& piece) {
    if (piece.data != nullptr) return;
    journal_.Write(piece, [] {});
    fold_goal_ = journal_.Commit();
  });
  changes.ForEachIn(0, info_.bytes, [this](const Piece& piece) {
    if (piece.data != nullptr) journal_.Write(piece, [] {});
  });
  journal_.Commit();
  poller_.Step();
}

absl::Status Writer::Fold() {
  Lock lock = poller_.Enter();
  WHALE_RETURN_IF_ERROR(access_.status());
  const uint64_t goal = fold_goal_ = journal_.committed();
  return AwaitJournal(lock, [&] { return journal_.folded() >= goal; });
}

uint64_t Writer::acknowledged() {
  const Lock lock = poller_.Enter();
  return journal_.acknowledged();
}

uint64_t Writer::transaction_bytes() {
  const Lock lock = poller_.Enter();
  return journal_.transaction_bytes();
}

absl::Status Writer::status() {
  const Lock lock = poller_.Enter();
  return access_.status();
}

VolumeStats Writer::stats() {
  const Lock lock = poller_.Enter();
  const Journal::Counters& counters = journal_.counters();
  return {.committed_transactions = counters.committed_transactions,
          .acknowledged_transactions = counters.acknowledged_transactions,
          .written_bytes = counters.written_bytes,
          .records = counters.records,
          .record_bytes = counters.record_bytes,
          .folds = counters.folds,
          .folded_pages = fold_.written_pages,
          .retries = access_.retries() + fold_.retries,
          .stalls = stalls_,
          .unfolded_bytes = journal_.unfolded_bytes()};
}

absl::Status Writer::Await(Lock& lock, absl::FunctionRef<bool()> is_done,
                           absl::FunctionRef<uint64_t()> progress) {
  Patience patience(timeout_, progress());
  while (!is_done()) {
    WHALE_RETURN_IF_ERROR(access_.status());
    WHALE_RETURN_IF_ERROR(patience.Check(
        progress(),
        access_.obstacle().ok() ? fold_.obstacle : access_.obstacle(),
        info_.name));
    poller_.Wait(
        lock, [&] { return is_done() || !access_.status().ok(); },
        Patience::kInterval);
  }
  return absl::OkStatus();
}

absl::Status Writer::AwaitJournal(Lock& lock,
                                  absl::FunctionRef<bool()> is_done) {
  NudgeFolder();
  // Later records that are stored do not help one that is refused.
  return Await(lock, is_done, [this] {
    return journal_.stored() + journal_.owned() + fold_.completed;
  });
}

bool Writer::is_fold_due() const {
  return journal_.should_fold() ||
         (journal_.can_fold() && absl::IsResourceExhausted(fold_.obstacle)) ||
         (journal_.folded() < fold_goal_ && journal_.foldable() >= fold_goal_);
}

void Writer::NudgeFolder() {
  if (!is_folder_waiting_ || !is_fold_due()) return;
  is_folder_waiting_ = false;
  fold_due_.notify_one();
}

void Writer::RunFolds() {
  Lock lock = poller_.Enter();
  while (!is_closing_ && access_.status().ok()) {
    if (!is_fold_due()) {
      is_folder_waiting_ = true;
      fold_due_.wait_for(lock, kFoldDelay);
      is_folder_waiting_ = false;
    }
    if (!journal_.can_fold()) {
      journal_.FreeSpareMemory();
      continue;
    }
    std::vector<Slot> slots = journal_.SlotsToFold();
    // Pages must not get records that a rollback has undone.
    session_->store().core().EndAtRollback(store_.core().footprint());
    lock.unlock();
    std::optional<std::vector<Slot>> folded = RunFold(std::move(slots));
    lock = poller_.Enter();
    TellFoldState();
    if (folded) journal_.OnFolded(*std::move(folded));
    poller_.Step();
  }
}

std::optional<std::vector<Slot>> Writer::RunFold(std::vector<Slot> slots) {
  std::optional<std::vector<Slot>> folded;
  if (is_closing_) return folded;
  session_->folder().Fold(
      std::move(slots),
      [&folded](std::vector<Slot> result) { folded = std::move(result); });
  BootClock clock;
  int64_t told_ns = clock.NowNs();
  while (!folded && !is_closing_ && session_->access().status().ok()) {
    session_->store().Poll(Patience::kInterval);
    if (absl::Nanoseconds(clock.NowNs() - told_ns) < Patience::kInterval)
      continue;
    told_ns = clock.NowNs();
    const Lock lock = poller_.Enter();
    TellFoldState();
  }
  return folded;
}

void Writer::TellFoldState() {
  const Access& access = session_->access();
  fold_ = {.completed = access.completed(),
           .retries = access.retries(),
           .written_pages = session_->folder().written_pages(),
           .obstacle = access.obstacle()};
  if (!access.status().ok()) access_.Fail(access.status());
}

}  // namespace whale::volume
