#include "node/roles/backup_role.h"

#include <algorithm>
#include <limits>
#include <utility>
#include <vector>

#include "common/check.h"
#include "common/inline.h"
#include "common/planted_bug.h"
#include "common/rare_branch.h"
#include "common/version.h"
#include "node/grants.h"
#include "node/read_message.h"
#include "node/volatile_cells.h"

namespace whale::node {
namespace {

// The slow timer: short while there is news, longer while there is none.
constexpr int64_t kLeastBusyNs = 1'000'000;
constexpr int64_t kMostIdleNs = 100'000'000;
// A few microseconds' work.
constexpr size_t kRecordsPerTurn = 16;
// Long values take longer, so a turn checks no more of them.
constexpr uint64_t kCheckedPerTurn = 256 << 10;
// After a wake-up the successor is woken too, for so long.
constexpr int64_t kWakeLastsNs = 5'000'000;
// After relayed records a backup hurries for so long. Deliveries wake nobody,
// so the mirror that feeds the chain looks for them this often.
constexpr int64_t kRelayLastsNs = 50'000'000;
constexpr int64_t kRelayLookNs = 200'000;
// A backup that has readers tells the primary so this often.
constexpr int64_t kAskCommitsNs = 10'000'000'000;
// Which connection was drained, in the cookie.
constexpr uint8_t kChainDrain = 0;
constexpr uint8_t kProgressDrain = 1;

// The next whole multiple of the interval, so that all shards of a host look
// for news together: its processors wake once for all of them when idle, and
// work undisturbed for longer when not.
int64_t NextTick(int64_t now_ns, int64_t interval_ns) {
  return now_ns - now_ns % interval_ns + interval_ns;
}

// How long a backup may sleep. A disk that lags gets records by its turns, and
// then rests for up to half an interval.
int64_t MostIdleNs(const pmem::PersistenceDomain& domain) {
  if (!domain.lags()) return kMostIdleNs;
  return std::clamp<int64_t>(domain.interval().count() / 4, kLeastBusyNs,
                             kMostIdleNs);
}

// How long a backup rests while there is news. Each turn tells the primary of
// its progress.
int64_t BusyNs(const fabric::Fabric& fabric) {
  return std::max(kLeastBusyNs, 4 * fabric.news_delay_ns());
}

const VolatileCells* VolatileCellsInUse(const Runtime& runtime) {
  const bool is_spoken =
      runtime.pool->version() >= kVersion12 || Planted("version-ignored");
  return is_spoken ? runtime.volatile_cells : nullptr;
}

Link LinkToPrimary(const ShardParts& parts,
                   const Configuration& configuration) {
  const Peer* primary = parts.peers->Find(configuration.primary());
  WHALE_CHECK(primary != nullptr && primary->up());
  return {parts.runtime, primary->out_delivery};
}

}  // namespace

BackupRole::BackupRole(const ShardParts& parts,
                       const Configuration& configuration, uint32_t ring)
    : Role(configuration.epoch),
      parts_(parts),
      configuration_(configuration),
      is_mirror_(configuration.IsMirror(
          *configuration.PositionOf(parts.runtime->options.id))),
      ring_(ring),
      area_(parts.state->pool->Area(parts.state->shard)),
      volatile_cells_(VolatileCellsInUse(*parts.runtime)),
      ring_complete_at_(parts.state->backup_log.announced()),
      most_idle_ns_(MostIdleNs(parts.state->pool->domain())),
      busy_ns_(std::min(most_idle_ns_, BusyNs(*parts.runtime->fabric))),
      chain_limits_(
          chain::TurnLimitsOf(parts.state->pool->domain().fence_waits())),
      announcer_(
          {.epoch = configuration.epoch,
           .start = parts.state->backup_log.durable(),
           .committed = configuration.committed_start,
           .delivery_cells = volatile_cells_ != nullptr
                                 ? volatile_cells_->Of(parts.state->shard)
                                 : area_.delivery_cells,
           .ring = area_.rings[ring],
           .ring_slots = parts.state->pool->geometry().ring_slots}),
      stored_cell_(&parts.state->pool->domain(), area_.commit_cells,
                   configuration.epoch),
      primary_link_(LinkToPrimary(parts, configuration)),
      progress_(parts.runtime, &primary_link_),
      chain_(parts.runtime, parts.peers, &parts.state->log, &configuration_,
             *configuration_.PositionOf(parts.runtime->options.id)),
      segments_(parts, &configuration_),
      reads_(parts, this),
      copy_source_(parts, configuration.epoch),
      late_writes_(parts.runtime->fabric->late_write_ns(), parts.peers,
                   configuration.primary(),
                   configuration.PredecessorOf(
                       *configuration.PositionOf(parts.runtime->options.id))),
      by_value_from_(ring_complete_at_),
      interval_ns_(busy_ns_),
      pace_(busy_ns_, parts.state->log.segment_bytes()),
      counted_(ring_complete_at_),
      lag_since_ns_(parts.runtime->now_ns) {
  parts.state->committed =
      std::max(parts.state->committed, configuration.committed_start);
  parts.state->Apply();
  parts.FollowTime();
  AnnounceSelf();
  // No time record begins this epoch, and any count is right without TTLs.
  if (parts.state->time.ordered_ms() == 0) {
    parts.state->clock.Advance(parts.NowMs(), parts.runtime->TurnMoment());
  }
  segments_.Turn();
}

WorkCookie BackupRole::Cookie(WorkKind kind, uint8_t index) const {
  return {.kind = kind,
          .shard = parts_.state->shard,
          .index = index,
          .epoch_low = static_cast<uint32_t>(epoch().value())};
}

// ------------------------------------------------------------------ messages

void BackupRole::AnnounceSelf() {
  const Runtime& runtime = *parts_.runtime;
  const uint32_t ring_slots = parts_.state->pool->geometry().ring_slots;
  constexpr uint64_t kPairBytes = 2 * logstore::kCellBytes;
  wire::TimedBackupReady message{};
  wire::BackupReady& ready = message.untimed.ready;
  ready.header = {.type = wire::PeerMessageType::kBackupReady,
                  .shard = parts_.state->shard.value(),
                  .epoch = epoch().value()};
  ready.deliver_from = announcer_.announced().value();
  ready.durable = parts_.state->backup_log.durable().value();
  ready.ring_slots = ring_slots;
  ready.disk_lags = parts_.state->pool->domain().lags() ? 1 : 0;
  ready.ring =
      ToWire(runtime.GrantOf(area_.rings[ring_], uint64_t{ring_slots} * 64));
  ready.delivery_cells = ToWire(runtime.GrantOf(
      area_.delivery_cells, logstore::kDeliveryCells * logstore::kCellBytes));
  ready.epoch_cells = ToWire(runtime.GrantOf(area_.epoch_cells, kPairBytes));
  size_t bytes = sizeof(ready);
  if (volatile_cells_ != nullptr) {
    message.untimed.volatile_cells =
        ToWire(volatile_cells_->GrantOf(parts_.state->shard));
    bytes = sizeof(message.untimed);
  }
  if (parts_.state->clock.is_shared() && parts_.state->clock.runs()) {
    message.count_ms = parts_.MinMs();
    message.announced = parts_.state->backup_log.announced().value();
    bytes = sizeof(message);
  }
  parts_.peers->Send(configuration_.primary(),
                     std::as_bytes(std::span(&message, 1)).first(bytes));

  const auto predecessor = configuration_.PredecessorOf(
      *configuration_.PositionOf(runtime.options.id));
  if (!predecessor) return;
  wire::SuccessorReady successor{};
  successor.header = ready.header;
  successor.header.type = wire::PeerMessageType::kSuccessorReady;
  successor.durable = ready.durable;
  successor.chain_cells =
      ToWire(runtime.GrantOf(area_.chain_cells, kPairBytes));
  parts_.peers->Send(*predecessor, std::as_bytes(std::span(&successor, 1)));
}

bool BackupRole::OnMessage(ServerId from, std::span<const std::byte> message) {
  wire::SuccessorReady successor_ready;
  switch (HeaderOf(message).type) {
    case wire::PeerMessageType::kPrimaryReady:
      return OnPrimaryReady(from, message);
    case wire::PeerMessageType::kSuccessorReady:
      return ReadMessage(message, &successor_ready) &&
             chain_.OnSuccessorReady(from, successor_ready);
    case wire::PeerMessageType::kSegmentGrants:
      return OnSegmentGrants(from, message);
    case wire::PeerMessageType::kWake:
      OnWake();
      return true;
    case wire::PeerMessageType::kWantSegments:
    case wire::PeerMessageType::kWantSettled:
      OnCopier();
      return !parts_.news->damage.empty() ||
             copy_source_.OnMessage(from, message);
    case wire::PeerMessageType::kOfferValues:
    case wire::PeerMessageType::kWantTime:
      return true;
    case wire::PeerMessageType::kBackupReady:
    case wire::PeerMessageType::kCopyLimit:
    case wire::PeerMessageType::kSettled:
    case wire::PeerMessageType::kWantRecord:
    case wire::PeerMessageType::kRecordPart:
    case wire::PeerMessageType::kWantRange:
    case wire::PeerMessageType::kRange:
    case wire::PeerMessageType::kEpochCells:
    case wire::PeerMessageType::kCopyPace:
      return false;
  }
  return false;
}

bool BackupRole::OnPrimaryReady(ServerId from,
                                std::span<const std::byte> message) {
  wire::PrimaryReady ready;
  if (primary_ready_ || from != configuration_.primary() ||
      !ReadMessage(message, &ready) || !CoversCells(ready.progress_cells) ||
      !CoversCells(ready.commit_cells)) {
    return false;
  }
  commit_cells_ = ToGrant(ready.commit_cells);
  progress_.Begin(ToGrant(ready.progress_cells), epoch());
  primary_ready_ = true;
  next_turn_ns_ = 0;
  return true;
}

bool BackupRole::OnSegmentGrants(ServerId from,
                                 std::span<const std::byte> message) {
  std::vector<wire::SegmentGrantEntry> grants;
  if (!ReadGrants(message, &grants) ||
      !CoverSegments(grants, parts_.state->log)) {
    return false;
  }
  chain_.OnSegmentGrants(from, grants);
  if (from != configuration_.primary()) return true;
  for (const wire::SegmentGrantEntry& entry : grants) {
    primary_segments_.Set(entry.number, ToGrant(entry.grant));
  }
  return true;
}

void BackupRole::WantTime() {
  const wire::PeerHeader message{.type = wire::PeerMessageType::kWantTime,
                                 .shard = parts_.state->shard.value(),
                                 .epoch = epoch().value()};
  parts_.peers->SendRepeated(configuration_.primary(),
                             std::as_bytes(std::span(&message, 1)));
}

// A primary that is not ready would drop the message.
void BackupRole::AskForCommits() {
  if (parts_.runtime->now_ns < ask_commits_at_ns_ || !primary_ready_) return;
  RareBranch<"read: a backup asks for early commits">();
  ask_commits_at_ns_ = parts_.runtime->now_ns + kAskCommitsNs;
  const wire::PeerHeader message{.type = wire::PeerMessageType::kWake,
                                 .shard = parts_.state->shard.value(),
                                 .epoch = epoch().value()};
  parts_.peers->Send(configuration_.primary(),
                     std::as_bytes(std::span(&message, 1)));
}

void BackupRole::OnCopier() {
  OnReader();
  if (pace_.is_slow()) next_turn_ns_ = 0;
  pace_.OnAwaited(parts_.runtime->now_ns);
}

void BackupRole::OnWake() {
  woken_at_ns_ = parts_.runtime->now_ns;
  pace_.OnAwaited(woken_at_ns_);
  next_turn_ns_ = 0;
}

void BackupRole::OnConnectionLost(fabric::ConnectionId connection) {
  if (primary_link_.connection() == connection) primary_link_.Break();
  chain_.OnConnectionLost(connection);
}

void BackupRole::OnCompletion(const WorkCookie& cookie,
                              const fabric::Event& event) {
  if (cookie.kind == WorkKind::kCommitCell ||
      cookie.kind == WorkKind::kHoleRead) {
    reads_.OnCompletion(cookie, event);
    return;
  }
  if (event.outcome != fabric::Outcome::kOk) return;  // kDisconnected follows
  if (cookie.kind == WorkKind::kChain) {
    chain_.OnCompletion();
    if (chain_.is_backlogged()) next_turn_ns_ = 0;
  }
  if (cookie.kind == WorkKind::kProgress) {
    progress_.OnCompletion();
    if (IsRelaying() && !is_mirror_) next_turn_ns_ = 0;
  }
  if (cookie.kind != WorkKind::kDrain) return;
  if (cookie.index == kChainDrain) chain_.OnDrained();
  if (cookie.index == kProgressDrain) progress_.OnDrained();
}

// -------------------------------------------------------- announcing, applying

void BackupRole::Announce() {
  AnnounceUpTo(std::numeric_limits<size_t>::max(),
               std::numeric_limits<uint64_t>::max());
}

size_t BackupRole::AnnounceUpTo(size_t most, uint64_t most_bytes) {
  replica::ReplicaState& state = *parts_.state;
  pmem::PersistenceDomain& domain = state.pool->domain();
  const bool lags = domain.lags() && !Planted("not-given-to-disk");
  const Lsn begin = announcer_.announced();
  bool sets_clock = false;
  const size_t count = announcer_.Announce(
      state.log, state.history,
      [&](const metadata_mcast::Announced& record) {
        if (lags) GiveToDisk(record);
        const uint64_t bytes = logstore::RecordBytes(record.header);
        if (!record.by_value && record.lsn < ring_complete_at_) {
          resent_end_ = record.lsn + bytes;
        }
        if (bytes > configuration_.by_value_max_bytes) {
          by_value_from_ = std::max(by_value_from_, record.lsn + bytes);
        }
        if (replica::MaySetClock(record.header)) [[unlikely]] {
          sets_clock = sets_clock || SetsClock(record.header);
        }
        state.Learn(record.lsn, record.header, record.hash, record.by_value);
      },
      most, most_bytes);
  if (sets_clock) state.clock.SetByLog(parts_.runtime->ReadMoment());
  if (lags && count > 0) {
    domain.WriteBack(area_.delivery_cells,
                     logstore::kDeliveryCells * logstore::kCellBytes);
  }
  if (begin < announcer_.relayed().end) [[unlikely]]
    PersistRelayed(begin);
  state.PrefetchNewest(count);
  if (announcer_.announced() > state.backup_log.announced()) {
    state.backup_log.OnAnnouncedUpTo(announcer_.announced());
  }
  state.committed = std::max(state.committed, announcer_.known_committed());
  // A new epoch may deliver once more what this replica has. The floor must not
  // rise above what is still to be announced.
  const uint64_t segment = state.log.SegmentOf(
      std::min(announcer_.known_limit(), announcer_.announced()));
  if (segment > state.log.SegmentOf(state.limit)) {
    state.limit = state.log.SegmentStart(segment);
    primary_segments_.ForgetBelow(segment);
    chain_.ForgetSegmentsBelow(segment);
  }
  return count;
}

bool BackupRole::SetsClock(const logstore::RecordHeader& record) const {
  const replica::ReplicaState& state = *parts_.state;
  // A new epoch delivers again from the first hole on. And after a restart, a
  // record of an earlier epoch would start a count that is days behind.
  const Lsn first =
      state.clock.runs() ? ring_complete_at_ : configuration_.start;
  return Lsn(record.lsn) >= first && replica::SetsClock(record, state.log);
}

// The chain has no remote flush. A disk that lags has got them by GiveToDisk.
void BackupRole::PersistRelayed(Lsn begin) {
  if (is_mirror_ || parts_.state->pool->domain().lags() ||
      Planted("relayed-not-persisted")) {
    return;
  }
  begin = std::max(begin, announcer_.relayed().begin);
  const Lsn end = std::min(announcer_.announced(), announcer_.relayed().end);
  if (begin < end) parts_.state->log.Persist(begin, end);
}

void BackupRole::ReadChainCell() {
  const auto cell =
      replica::NewestWhole<replica::ChainCell>(area_.chain_cells, epoch());
  chain_cell_ = cell ? Lsn(cell->sent_upto) : Lsn();
  if (cell && cell->relayed_from != 0) {
    announcer_.OnRelayed({Lsn(cell->relayed_from), chain_cell_});
  }
}

bool BackupRole::TakeChain() {
  if (chain_cell_ == Lsn()) return false;
  // Holes of earlier epochs may be such as the primary fills in this one: they
  // are there once it has been announced again.
  chain_sent_ = std::min(chain_cell_, announcer_.announced());
  return parts_.state->TakeChain(chain_sent_);
}

void BackupRole::AnnounceFinally() {
  ReadChainCell();
  Announce();
  while (TakeChain()) {
  }
  parts_.state->Apply();
}

// Turns that find nothing are not counted.
bool BackupRole::TimedAnnounce() {
  StageCosts& stages = parts_.runtime->stages;
  const uint64_t begin = CycleCount();
  const size_t count = AnnounceUpTo(kRecordsPerTurn, kCheckedPerTurn);
  if (count > 0 && stages.Count(Stage::kAnnounce)) {
    stages.Add(Stage::kAnnounce, CycleCount() - begin);
  }
  return count == kRecordsPerTurn || (count > 0 && announcer_.behind());
}

void BackupRole::OnRelayedRecords() {
  if (relayed_.begin != announcer_.relayed().begin) {
    ++parts_.runtime->link_load.totals().ranges;
  }
  relayed_ = announcer_.relayed();
  relays_until_ns_ = parts_.runtime->now_ns + kRelayLastsNs;
}

bool BackupRole::TakeSome() {
  int takes = 0;
  while (takes < chain_limits_.takes && TakeChain()) ++takes;
  return takes > 0;
}

bool BackupRole::ForwardSome() {
  const uint64_t before = chain_.sent_bytes();
  bool forwards = true;
  while (forwards &&
         chain_.sent_bytes() - before < chain_limits_.forwarded_bytes) {
    forwards = Forward();
  }
  return forwards;
}

WHALE_INLINE void BackupRole::TimedApply() {
  StageCosts& stages = parts_.runtime->stages;
  const uint64_t begin = CycleCount();
  const Lsn before = parts_.state->Applied();
  parts_.state->Apply();
  if (before != parts_.state->Applied() && stages.Count(Stage::kApply)) {
    stages.Add(Stage::kApply, CycleCount() - begin);
  }
}

// ------------------------------------------------------------------ the turn

bool BackupRole::Forward() {
  const bool wake = parts_.runtime->now_ns - woken_at_ns_ < kWakeLastsNs;
  chain_.set_relayed(announcer_.relayed());
  return chain_.Forward(parts_.state->backup_log.durable(),
                        wake || IsRelaying(), Cookie(WorkKind::kChain),
                        by_value_from_);
}

// Peers do not ask for a flush where the disk may lag.
void BackupRole::GiveToDisk(const metadata_mcast::Announced& record) {
  const replica::ReplicaState& state = *parts_.state;
  pmem::PersistenceDomain& domain = state.pool->domain();
  if (record.by_value) {
    domain.WriteBack(state.log.At(record.lsn),
                     logstore::TransferBytes(record.header));
  } else {
    domain.WriteBack(announcer_.last_ring_entry(),
                     sizeof(logstore::MetadataRecord));
  }
}

// The chain sends all values behind the first hole of an earlier epoch, also
// those that are here. The cleaner must not reuse their room under such a
// WRITE.
Lsn BackupRole::DurableToTell() const {
  const Lsn durable = parts_.state->backup_log.durable();
  if (Planted("resent-counted")) return durable;
  return std::min(durable, chain_sent_ < resent_end_ ? chain_sent_
                                                     : announcer_.announced());
}

void BackupRole::TellProgress() {
  const replica::BackupLog& log = parts_.state->backup_log;
  replica::ProgressCell cell{};
  cell.announced = log.announced().value();
  cell.durable = DurableToTell().value();
  cell.applied = parts_.state->Applied().value();
  cell.ring_released = announcer_.ReleaseRing(
      Planted("ring-released-early") ? log.announced() : log.durable());
  // Small steps do not matter.
  cell.fullness = parts_.state->cleaner.fullness() / 5 * 5;
  if (configuration_.evicts) {
    cell.fullness_of_share = parts_.state->cleaner.fullness_of_share() / 5 * 5;
  }
  cell.may_make_room = parts_.state->cleaner.MayMakeRoom() ? 1 : 0;
  TellDurableProgress();
  pmem::PersistenceDomain& domain = parts_.state->pool->domain();
  if (!untold_) {
    const pmem::Ticket ticket = domain.newest();
    if (ticket <= domain.durable() || Planted("progress-before-disk")) {
      progress_.Tell(cell, Cookie(WorkKind::kProgress));
      return;
    }
    untold_ = {ticket, cell};
  }
  // Commits do not wait for a disk that lags, on either route.
  if (!is_mirror_ && !announcer_.relayed().empty() && domain.lags()) {
    progress_.TellAnnounced(cell.announced, Cookie(WorkKind::kProgress));
  }
}

void BackupRole::TellDurableProgress() {
  if (!HasDurableProgress() || progress_.in_flight()) return;
  progress_.Tell(untold_->cell, Cookie(WorkKind::kProgress));
  untold_.reset();
}

bool BackupRole::HasDurableProgress() const {
  return untold_ && untold_->ticket <= parts_.state->pool->domain().durable();
}

bool BackupRole::Turn() {
  const bool busy = TurnIfDue();
  ReportDamage();
  return busy;
}

bool BackupRole::TurnIfDue() {
  const int64_t now_ns = parts_.runtime->now_ns;
  if (now_ns < next_turn_ns_ && !HasDurableProgress() &&
      !(IsRelaying() && is_mirror_ && announcer_.HasNewCell())) {
    return false;
  }
  if (pace_.is_slow()) {
    if (now_ns < next_turn_ns_) {
      // Only the disk has finished. A whole turn would wait for it again.
      TellDurableProgress();
      return false;
    }
    // The one progress cell after a long rest must cover all that has come.
    if (whole_turn_at_ns_ < next_turn_ns_) whole_turn_at_ns_ = now_ns;
  }
  const replica::BackupLog& log = parts_.state->backup_log;
  const Lsn announced = log.announced();
  const Lsn applied = parts_.state->Applied();
  late_writes_.BeforeLook();
  ReadChainCell();
  const bool more = TimedAnnounce();
  if (relayed_.end != announcer_.relayed().end) OnRelayedRecords();
  bool busy = TakeSome();
  const bool more_values = busy && log.durable() < chain_sent_;
  TimedApply();
  // Values that wait here would leave as a burst.
  const bool streams = busy || by_value_from_ > announced;
  if (more && !streams && now_ns - whole_turn_at_ns_ < busy_ns_) {
    next_turn_ns_ = std::min(next_turn_ns_, now_ns);
    return true;
  }
  whole_turn_at_ns_ = now_ns;
  primary::LinkTotals& totals = parts_.runtime->link_load.totals();
  (chain_.has_successor() ? totals.backup_bytes : totals.tail_bytes) +=
      log.announced() - std::exchange(counted_, log.announced());
  parts_.FollowTime();
  if (announced != log.announced()) {
    parts_.runtime->batched = announcer_.batched();
  }
  const uint64_t sent_bytes = chain_.sent_bytes();
  const bool more_to_send = ForwardSome();
  busy |= sent_bytes != chain_.sent_bytes();
  busy |= announced != log.announced() || applied != parts_.state->Applied();
  segments_.Turn();
  // No commit waits for a mirror's progress.
  if (!is_mirror_ || !IsRelaying() || now_ns - told_at_ns_ >= busy_ns_ ||
      HasDurableProgress()) {
    told_at_ns_ = now_ns;
    TellProgress();
  }
  if (volatile_cells_ != nullptr && stored_cell_.StoreIfDue(announcer_)) {
    ++parts_.runtime->counters.stored_cells;
  }
  if (log.hole_count() == 0) lag_since_ns_ = now_ns;
  const bool waits = busy || announcer_.behind() || progress_.in_flight() ||
                     untold_ || log.hole_count() > 0 ||
                     chain_sent_ < resent_end_;
  if (parts_.runtime->delays_news) AdaptPace(streams || more_to_send, more);
  const int64_t next_ns = NextTurnNs(waits);
  next_turn_ns_ = more || more_values || more_to_send ? now_ns : next_ns;
  return busy;
}

void BackupRole::AdaptPace(bool streams, bool has_more) {
  const replica::BackupLog& log = parts_.state->backup_log;
  if (streams || log.hole_count() > 0 || chain_sent_ < resent_end_ ||
      IsRelaying() || parts_.state->pool->domain().lags()) {
    pace_.OnAwaited(parts_.runtime->now_ns);
  } else if (!has_more) {
    pace_.OnCaughtUp(log.announced(), parts_.runtime->now_ns);
  }
}

int64_t BackupRole::NextTurnNs(bool waits) {
  if (waits && pace_.is_slow())
    RareBranch<"backup: rests although records come">();
  const int64_t now_ns = parts_.runtime->now_ns;
  interval_ns_ = waits || IsRelaying()
                     ? pace_.rest_ns()
                     : std::min(interval_ns_ * 2, most_idle_ns_);
  return NextTick(now_ns,
                  IsRelaying() && is_mirror_ ? kRelayLookNs : interval_ns_);
}

// A record that was late may have come since. A hole may be left from an
// earlier epoch, and not be sent in this one yet.
std::optional<Lsn> BackupRole::Unreadable() const {
  if (announcer_.damage() == announcer_.announced()) return announcer_.damage();
  const replica::BackupLog& log = parts_.state->backup_log;
  const std::optional<Lsn> hole = log.damage();
  return hole && *hole < chain_sent_ && log.IsHole(*hole) ? hole : std::nullopt;
}

// Without a lease the primary may be in a later epoch. Then its adapter reads
// WRITEs of this epoch from memory that already has other content.
void BackupRole::ReportDamage() {
  const std::optional<Lsn> lsn = Unreadable();
  if (!lsn || !late_writes_.IsCorrupt(*lsn, whole_turn_at_ns_) ||
      awaits_gate_ || !parts_.news->damage.empty()) {
    return;
  }
  if (parts_.gate->IsOpen()) {
    parts_.news->OnDamage(parts_.runtime, *lsn);
  } else if (parts_.runtime->now_ns >= ask_gate_at_ns_) {
    awaits_gate_ = true;
    ask_gate_at_ns_ = parts_.runtime->now_ns + kMostIdleNs;
    parts_.gate->Await([this, at = *lsn](bool is_confirmed) {
      awaits_gate_ = false;
      if (is_confirmed) parts_.news->OnDamage(parts_.runtime, at);
    });
  }
}

void BackupRole::FillReport(proto::ShardReport* report) const {
  const replica::BackupLog& log = parts_.state->backup_log;
  report->set_lag_bytes(log.announced() - log.durable());
  if (report->lag_bytes() > 0) {
    report->set_lag_us((parts_.runtime->now_ns - lag_since_ns_) / 1000);
  }
}

// ------------------------------------------------------------------- the end

void BackupRole::DrainSent() {
  std::byte* const scratch = parts_.landing->scratch();
  chain_.DrainSent(scratch, Cookie(WorkKind::kDrain, kChainDrain));
  progress_.DrainSent(commit_cells_, scratch,
                      Cookie(WorkKind::kDrain, kProgressDrain));
}

bool BackupRole::MayLandAt(ServerId peer) const {
  return chain_.MayLandAt(peer) ||
         (configuration_.primary() == peer && progress_.MayLand() &&
          !parts_.peers->DeliveryReplaced(peer, primary_link_.connection()));
}

}  // namespace whale::node
