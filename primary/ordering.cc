#include "primary/ordering.h"

#include <algorithm>

#include "common/any_version.h"
#include "common/check.h"
#include "common/cluster_clock.h"
#include "common/hash.h"
#include "common/inline.h"
#include "common/invariant.h"
#include "common/planted_bug.h"
#include "common/rare_branch.h"
#include "common/version.h"
#include "logstore/missing.h"
#include "logstore/record.h"
#include "logstore/session_note.h"
#include "primary/write_decision.h"
#include "replica/request_answers.h"

namespace whale::primary {
namespace {

using logstore::RecordType;
using logstore::SessionTable;

// A put with a TTL follows a time record that is at most this old. The backups'
// clocks run on from that record, so a failover may lose as much time.
constexpr uint64_t kRecentTimeMs = 250;

}  // namespace

Ordering::Ordering(replica::ReplicaState* state, const OrderingOptions& options,
                   Committer* committer, OrderingEffects* effects)
    : state_(state),
      options_(options),
      committer_(committer),
      effects_(effects),
      deferred_(options.max_deferred),
      note_budget_(state),
      replicated_(options.start),
      by_value_from_(state->log.end()) {}

void Ordering::Submit(const Write& write) {
  if (!TryPlainPut(write)) OrderOrDefer(write);
}

WHALE_INLINE inline bool Ordering::TryPlainPut(const Write& write) {
  logstore::Log& log = state_->log;
  const Lsn lsn = log.end();
  const uint64_t bytes =
      logstore::RecordBytes(write.key.size(), write.value.size());
  const bool is_plain =
      !AsksForKey(write) && write.lifetime_ms == 0 && !write.typed;
  if (!is_plain || has_deferred() || !note_budget_.has_room() ||
      lsn - room_.counted + bytes > room_.for_puts || IsWindowFull() ||
      log.SegmentOf(lsn) > writable_segment_ ||
      state_->sessions.Lookup(write.session, write.request).answer !=
          SessionTable::Answer::kNew) {
    return false;
  }
  const logstore::RecordHeader* record =
      log.TryAppend({.type = RecordType::kPut,
                     .epoch = options_.epoch,
                     .session = write.session,
                     .request = write.request,
                     .unsettled = write.unsettled},
                    write.key, write.value);
  if (record == nullptr) return false;
  OnAppended(lsn, *record, write.hash);
  note_budget_.Spend(logstore::NoteBytes(std::nullopt));
  committer_->Wait(write, wire::Result::kOk, lsn.value(), lsn,
                   ReplyKind::kWrite);
  return true;
}

WHALE_INLINE inline void Ordering::OnAppended(
    Lsn lsn, const logstore::RecordHeader& record, uint64_t hash) {
  // Nothing that is ordered now is committed yet.
  WHALE_INVARIANT(lsn >= state_->committed);
  const Lsn end = state_->log.end();
  if (end - lsn > options_.by_value_max_bytes) {
    by_value_from_ = end;
    large_bytes_ += end - lsn;
  }
  state_->Learn(lsn, record, hash, true);
}

void Ordering::OrderOrDefer(const Write& write) {
  if (deferred_.empty() && TryOrder(write)) return;
  if (deferred_.Push(write)) {
    CountWait();
  } else {
    effects_->Refuse(write, wire::Result::kResourceExhausted,
                     wire::Reason::kQueueFull);
  }
}

void Ordering::CountWait() {
  if (deferred_.empty()) {
    effects_->OnWait(WaitReason::kPacing);
  } else if (waits_for_) {
    effects_->OnWait(*waits_for_);
  }
}

void Ordering::RetryDeferred() {
  // Reads wait for it, and the deferred writes would take all the room.
  if (time_is_awaited_) OrderTime();
  while (!deferred_.empty()) {
    if (!TryOrder(deferred_.front())) {
      if (waits_for_) return;
      effects_->Refuse(deferred_.front(), wire::Result::kResourceExhausted,
                       wire::Reason::kPoolFull);
    }
    deferred_.Pop();
    deferred_edit_.reset();
  }
}

void Ordering::RefuseDeferred(wire::Result result, wire::Reason reason) {
  deferred_edit_.reset();
  for (; !deferred_.empty(); deferred_.Pop()) {
    effects_->Refuse(deferred_.front(), result, reason);
  }
}

bool Ordering::Admit(uint64_t record_bytes) {
  if (IsWindowFull()) {
    RareBranch<"order: window is full">();
    waits_for_ = WindowBytes() >= options_.window_bytes ? WaitReason::kWindow
                                                        : WaitReason::kLearner;
    return false;
  }
  const uint64_t current = state_->log.SegmentOf(state_->log.end());
  const bool fits =
      current <= writable_segment_ && state_->log.Fits(record_bytes);
  if (!fits && current + 1 > writable_segment_) {
    RareBranch<"order: no segment to go on in">();
    waits_for_ = WaitReason::kSegment;
    return false;
  }
  if (!fits) state_->log.EnterNextSegment(options_.epoch);
  return true;
}

bool Ordering::HasRoom(uint64_t record_bytes) {
  const uint64_t uncounted = state_->log.end() - room_.counted;
  if (uncounted + record_bytes <= room_.for_puts) return true;
  RareBranch<"order: live data fills a pool">();
  waits_for_ = WaitReason::kSpace;
  if (uncounted == 0 && !room_.may_grow) waits_for_.reset();
  return false;
}

// A record that has expired may be a tombstone at some replica already.
bool Ordering::MayReplace(const Write& write, uint64_t record_bytes) {
  const logstore::RecordHeader* newest = Newest(write.hash, write.key);
  if (newest == nullptr || logstore::IsTombstone(*newest) ||
      record_bytes > logstore::RecordBytes(*newest) ||
      logstore::HasExpired(*newest, state_->time.ordered_ms()) ||
      replica::FindHiding(*state_, write.hash, write.key, newest) != nullptr ||
      room_.for_replacements == 0 || Planted("replacement-refused")) {
    return false;
  }
  // Both records take up slots until the new one is applied everywhere.
  const uint64_t uncounted = state_->log.end() - room_.counted;
  if (uncounted < room_.for_replacements) return true;
  waits_for_ = WaitReason::kSpace;
  return false;
}

bool Ordering::NoteTimeOfPut() {
  return effects_->NowMs() <= state_->time.ordered_ms() + kRecentTimeMs ||
         Planted("ttl-without-time") || OrderTime();
}

bool Ordering::PrepareAppend(uint64_t record_bytes, bool has_ttl) {
  return (!has_ttl || NoteTimeOfPut()) && Admit(record_bytes);
}

bool Ordering::MakeRoomForNotes() {
  return note_budget_.MakeRoom(
      [this](SessionId session) { return EndSession(session); });
}

std::optional<Ordering::Observation> Ordering::Observe(const Write& write) {
  const logstore::RecordHeader* newest =
      Planted("condition-from-applied")
          ? state_->index.Find(write.hash, write.key)
          : Newest(write.hash, write.key);
  const replica::MissingValue* hiding =
      replica::FindHiding(*state_, write.hash, write.key, newest);
  OrderedState ordered;
  if (hiding != nullptr && hiding->expired) {
    ordered.observed = Lsn(hiding->version);
  } else if (hiding != nullptr) {
    // Deleting what was given up is possible: that it was there is known.
    if (!hiding->lost || write.type != wire::RequestType::kDelete ||
        write.old_value_flags != 0) {
      return Observation{.missing = hiding};
    }
    ordered.exists = hiding->type != RecordType::kDelete;
    ordered.version = ordered.exists ? hiding->version : 0;
    ordered.observed = Lsn(hiding->version);
  } else if (newest != nullptr) {
    ordered.exists = !logstore::IsTombstone(*newest);
    ordered.version = ordered.exists ? logstore::VersionOf(*newest) : 0;
    ordered.observed = Lsn(newest->lsn);
    ordered.record = ordered.exists ? newest : nullptr;
  }
  Observation seen{.state = ordered, .written = ordered.observed};
  const uint64_t expiry =
      ordered.record == nullptr ? 0 : logstore::ExpiryOf(*ordered.record);
  if (expiry != 0 &&
      expiry <= std::max(effects_->NowMs(), state_->time.ordered_ms())) {
    if (const std::optional<Lsn> since = ReachTime(expiry)) {
      seen.state = {.observed = std::max(ordered.observed, *since)};
    } else if (!Planted("expired-without-room")) {
      return std::nullopt;
    }
  }
  return seen;
}

bool Ordering::TryOrder(const Write& write) {
  if (write.type == wire::RequestType::kBatch) [[unlikely]] {
    return TryOrderBatch(write);
  }
  if (!MakeRoomForNotes()) return false;
  if (AnswerKnown(write)) return true;
  OrderedState ordered;
  if (AsksForKey(write)) {
    const std::optional<Observation> seen = Observe(write);
    if (!seen) return false;
    if (seen->missing != nullptr) return RefuseMissing(write, seen->missing);
    ordered = seen->state;
  }
  const WriteDecision decision = DecideWrite(write, ordered);
  if (ordered.record != nullptr && logstore::IsTyped(*ordered.record) &&
      (write.type == wire::RequestType::kCompareAndPut ||
       write.type == wire::RequestType::kDeleteIf)) {
    ReportCompare(write.connection, write, decision.append);
  }
  if (!decision.append) {
    AnswerNoEffect(write, decision.result, decision.version, ordered.observed);
    return true;
  }
  const bool rewrites = wire::Is<wire::kRewrites>(write.type);
  if (rewrites) {
    if (!MayScan(ordered)) return false;
    if (write.type == wire::RequestType::kEdit)
      return TryOrderEdit(write, ordered);
  }
  const bool is_delete = decision.type == RecordType::kDelete;
  const bool keeps_value = write.type == wire::RequestType::kSetLifetime;
  WHALE_CHECK(!keeps_value || ordered.record != nullptr);
  std::string_view value = is_delete     ? std::string_view()
                           : keeps_value ? logstore::ValueOf(*ordered.record)
                                         : write.value;
  std::span<const std::string_view> parts(&value, 1);
  size_t value_bytes = value.size();
  uint8_t flags = 0;
  if (keeps_value ? logstore::IsTyped(*ordered.record) : write.typed) {
    // The client may have heard of the new version before this server.
    if (state_->pool->version() < kVersion12) {
      effects_->Refuse(write, wire::Result::kUnavailable,
                       wire::Reason::kStarting);
      return true;
    }
    if (!is_delete && !wire::Is<wire::kNumberReply>(write.type)) {
      flags = logstore::kFlagTyped;
    }
  }
  if (write.has_answer()) {
    flags |= logstore::kFlagAnswer;
    const wire::Result result = update_.Compute(write, value, ordered.record);
    if (result != wire::Result::kOk) {
      AnswerNoEffect(write, result, ordered.version, ordered.observed);
      return true;
    }
    parts = update_.parts();
    value_bytes = update_.bytes();
  }
  uint64_t expiry = 0;
  if (!is_delete && (write.lifetime_ms != 0 || write.keep_lifetime)) {
    const auto wanted = ExpiryFor(write, ordered.record);
    if (!wanted) {
      effects_->Refuse(write, wire::Result::kInvalid, wire::Reason::kLifetime);
      return true;
    }
    expiry = *wanted;
  }
  const uint64_t record_bytes =
      logstore::RecordBytes(write.key.size(), value_bytes);
  const bool needs_room = !is_delete || Planted("deletes-refused");
  if (needs_room && !HasRoom(record_bytes) &&
      (is_delete || !MayReplace(write, record_bytes))) {
    return false;
  }
  if (!PrepareAppend(record_bytes, /*has_ttl=*/expiry != 0)) return false;
  if (rewrites) CountScan(ordered);
  const Lsn lsn =
      Append(write, decision.type, flags, parts, value_bytes, expiry);
  note_budget_.Spend(logstore::NoteBytes(
      write.has_answer() ? logstore::AnswerOf(state_->log.HeaderAt(lsn))
                         : std::nullopt));
  committer_->Wait(write, wire::Result::kOk, lsn.value(), lsn,
                   ReplyKind::kWrite);
  return true;
}

bool Ordering::MayScan(const OrderedState& ordered) {
  if (scan_budget() == nullptr || ordered.record == nullptr ||
      (ordered.record->value_bytes <= ScanBudget::kSmallBytes &&
       !has_deferred()) ||
      scan_budget()->AdmitsWaiting(this)) {
    return true;
  }
  waits_for_ = WaitReason::kPacing;
  return false;
}

void Ordering::CountScan(const OrderedState& ordered) {
  if (scan_budget() == nullptr || ordered.record == nullptr) return;
  scan_budget()->Spend(ordered.record->value_bytes);
}

void Ordering::ReportCompare(fabric::ConnectionId client, const Write& read,
                             bool all_hold) {
  if (all_hold) return effects_->OnWon(read.hash);
  const logstore::RecordHeader* newest = Newest(read.hash, read.key);
  // Who asks whether the key exists gains nothing from a pause of its edits.
  if (read.argument != 0 && read.argument != kAnyVersion && newest != nullptr &&
      logstore::IsTyped(*newest) &&
      logstore::VersionOf(*newest) != read.argument) {
    effects_->OnLost(read.hash, client, Lsn(newest->lsn));
  }
}

bool Ordering::TryOrderEdit(const Write& write, const OrderedState& ordered) {
  // The client may have heard of the new version before this server.
  if (state_->pool->version() < kVersion17) {
    effects_->Refuse(write, wire::Result::kUnavailable,
                     wire::Reason::kStarting);
    return true;
  }
  const auto admit = [&](const EditRecord& record) {
    return (!record.adds_data || HasRoom(record.bytes) ||
            MayReplace(write, record.bytes)) &&
           PrepareAppend(record.bytes, /*has_ttl=*/record.expiry != 0);
  };
  // Else each turn would scan the value, for as long as the window is full.
  if (has_deferred() && deferred_edit_ && !admit(*deferred_edit_)) return false;
  CountScan(ordered);
  const logstore::RecordHeader* const old = ordered.record;
  const wire::Result result =
      write.lifetime_ms != 0 || (write.old_value_flags & ~wire::kIfPresent) != 0
          ? wire::Result::kInvalid
          : editor_.Apply(write.value,
                          old == nullptr
                              ? std::nullopt
                              : std::optional(logstore::ValueOf(*old)));
  if (result == wire::Result::kInvalid) {
    effects_->Refuse(write, result, wire::Reason::kNone);
    return true;
  }
  if (result != wire::Result::kOk) {
    AnswerNoEffect(write, result, ordered.version, ordered.observed);
    return true;
  }
  const bool is_delete = editor_.parts().empty();
  const auto reply_bytes = static_cast<uint32_t>(editor_.reply().size());
  static_assert(sizeof(reply_bytes) == logstore::kAnswerLengthBytes);
  edit_parts_.assign(editor_.parts().begin(), editor_.parts().end());
  edit_parts_.push_back(editor_.reply());
  edit_parts_.emplace_back(reinterpret_cast<const char*>(&reply_bytes),
                           sizeof(reply_bytes));
  size_t value_bytes = 0;
  for (const std::string_view part : edit_parts_) value_bytes += part.size();
  const EditRecord record{
      .bytes = logstore::RecordBytes(write.key.size(), value_bytes),
      // Edits that create a key and empty it leave a tombstone for their reply.
      .adds_data = !is_delete || old == nullptr,
      .expiry = old == nullptr || editor_.was_emptied()
                    ? 0
                    : logstore::ExpiryOf(*old)};
  if (!admit(record)) {
    deferred_edit_ = record;
    return false;
  }
  const Lsn lsn =
      Append(write, is_delete ? RecordType::kDelete : RecordType::kPut,
             logstore::kFlagAnswer | (is_delete ? 0 : logstore::kFlagTyped),
             edit_parts_, value_bytes, record.expiry);
  note_budget_.Spend(logstore::NoteBytes(editor_.reply()));
  committer_->Wait(write, wire::Result::kOk, lsn.value(), lsn,
                   ReplyKind::kWrite);
  return true;
}

bool Ordering::AnswerKnown(const Write& write) {
  const SessionTable::Found known =
      state_->sessions.Lookup(write.session, write.request);
  switch (known.answer) {
    case SessionTable::Answer::kNew:
      return false;
    case SessionTable::Answer::kTooOld:
      RareBranch<"order: request is forgotten">();
      if (Planted("forgotten-runs-again")) return false;
      [[fallthrough]];
    case SessionTable::Answer::kUnknownSession:
      effects_->Refuse(write, wire::Result::kUnknownSession,
                       wire::Reason::kNone);
      return true;
    case SessionTable::Answer::kDuplicate:
      RareBranch<"order: request is known">();
      if (Planted("retry-runs-again")) return false;
      if (Planted("edit-runs-again") && write.type == wire::RequestType::kEdit)
        return false;
      effects_->OnRetry();
      break;
  }
  // That it took effect is known, its value is not.
  const replica::MissingValue* missing = state_->missing.At(known.lsn.value());
  if (missing != nullptr) {
    effects_->Refuse(
        write,
        missing->lost ? wire::Result::kDataLoss : wire::Result::kEpochEnded,
        wire::Reason::kHole);
    return true;
  }
  const bool is_earlier = known.lsn < options_.start;
  if (is_earlier && effects_->OthersMayLack(known.lsn)) {
    RareBranch<"order: request is known, others may lack its value">();
    effects_->Refuse(write, wire::Result::kEpochEnded, wire::Reason::kHole);
    return true;
  }
  // If the record was lost with a server, only its value has come back.
  const bool is_lost =
      write.has_answer() && !replica::FindAnswer(*state_, known.lsn);
  // A retry attaches to its record, committed or not.
  committer_->Wait(write, is_lost ? wire::Result::kDataLoss : wire::Result::kOk,
                   known.lsn.value(), known.lsn,
                   is_earlier ? ReplyKind::kEarlierWrite : ReplyKind::kWrite);
  return true;
}

bool Ordering::RefuseMissing(const Write& write,
                             const replica::MissingValue* value) {
  RareBranch<"order: a value is missing">();
  effects_->Refuse(
      write, value->lost ? wire::Result::kDataLoss : wire::Result::kUnavailable,
      wire::Reason::kHole);
  return true;
}

void Ordering::AnswerNoEffect(const Write& write, wire::Result result,
                              uint64_t version, Lsn observed) {
  committer_->Wait(
      write, result, version, observed,
      result == wire::Result::kInvalid ? ReplyKind::kWrite : ReplyKind::kRead);
}

// A key that is written lives for all of its lifetime, also if this server's
// clock is behind that of the last primary.
std::optional<uint64_t> Ordering::ExpiryFor(
    const Write& write, const logstore::RecordHeader* newest) const {
  if (write.keep_lifetime) {
    return newest == nullptr ? 0 : logstore::ExpiryOf(*newest);
  }
  if (write.lifetime_ms == 0) return 0;
  const uint64_t now_ms =
      std::max(effects_->NowMs(), state_->time.ordered_ms());
  const uint64_t lifetime_ms =
      wire::TtlOf(write.lifetime_ms, kClusterTimeBeginsMs + now_ms);
  const uint64_t expiry = now_ms + lifetime_ms;
  if (lifetime_ms > wire::kMaxLifetimeMs || expiry > logstore::kMaxExpiry) {
    return std::nullopt;
  }
  return expiry;
}

std::optional<Lsn> Ordering::ReachTime(uint64_t time_ms) {
  if (time_ms > state_->time.ordered_ms() && !OrderTime()) {
    RareBranch<"order: no room for a time record">();
    return std::nullopt;
  }
  return state_->time.FirstNotBelow(time_ms);
}

bool Ordering::Evict(const logstore::RecordHeader& record) {
  const uint64_t hash = logstore::KeyHashOf(record);
  const std::string_view key = logstore::KeyOf(record);
  const uint64_t bytes = logstore::RecordBytes(key.size(), 0);
  if (Newest(hash, key) != &record ||
      replica::FindHiding(*state_, hash, key, &record) != nullptr ||
      !Admit(bytes)) {
    return false;
  }
  const std::string_view no_value;
  Append({.hash = hash, .key = key}, RecordType::kDelete, /*flags=*/0,
         std::span(&no_value, 1), 0, 0);
  return true;
}

bool Ordering::OrderTime() {
  const uint64_t now_ms = effects_->NowMs();
  if (now_ms <= state_->time.ordered_ms() || now_ms > logstore::kMaxExpiry) {
    return false;
  }
  time_is_awaited_ = !RecordTime({now_ms, effects_->LagMs()});
  return !time_is_awaited_;
}

bool Ordering::RecordTime(replica::ShardTime::Stamp stamp) {
  WHALE_CHECK(stamp.time_ms >= state_->time.ordered_ms());
  if (!Admit(logstore::RecordBytes(0, 0))) return false;
  AppendControl(RecordType::kTime, SessionId(stamp.lag_ms), 0, {},
                RequestNumber(stamp.time_ms));
  return true;
}

Lsn Ordering::Append(const Write& write, RecordType type, uint8_t flags,
                     std::span<const std::string_view> value,
                     size_t value_bytes, uint64_t expiry) {
  logstore::Log& log = state_->log;
  const Lsn lsn = log.Reserve(write.key.size(), value_bytes);
  log.WriteParts(lsn,
                 {.type = type,
                  .flags = flags,
                  .epoch = options_.epoch,
                  .session = write.session,
                  .request = write.request,
                  .unsettled = write.unsettled,
                  .expiry = expiry},
                 write.key, value);
  OnAppended(lsn, log.HeaderAt(lsn), write.hash);
  return lsn;
}

Lsn Ordering::AppendControl(RecordType type, SessionId session, uint64_t hash,
                            std::string_view value, RequestNumber request) {
  logstore::Log& log = state_->log;
  const Lsn lsn = log.Reserve(0, value.size());
  log.Write(lsn,
            {.type = type,
             .epoch = options_.epoch,
             .session = session,
             .request = request},
            {}, value);
  state_->Learn(lsn, log.HeaderAt(lsn), hash, true);
  return lsn;
}

void Ordering::OpenSession(const Write& request) {
  if (state_->sessions.IsOpen(request.session)) {
    committer_->Wait(request, wire::Result::kOk, /*version=*/0, LastOrdered(),
                     ReplyKind::kWrite);
    return;
  }
  if (state_->sessions.OpenOfClient(request.session) >= wire::kMaxSessions) {
    effects_->Refuse(request, wire::Result::kResourceExhausted,
                     wire::Reason::kSessions);
    return;
  }
  if (!MakeRoomForNotes() || !Admit(logstore::RecordBytes(0, 0))) {
    effects_->Refuse(request, wire::Result::kResourceExhausted,
                     wire::Reason::kWindowFull);
    return;
  }
  const Lsn lsn =
      AppendControl(RecordType::kSessionOpen, request.session, 0, {});
  note_budget_.Spend(logstore::kSessionNoteBytes);
  committer_->Wait(request, wire::Result::kOk, /*version=*/0, lsn,
                   ReplyKind::kWrite);
}

bool Ordering::EndSession(SessionId session) {
  if (!Admit(logstore::RecordBytes(0, 0))) return false;
  AppendControl(RecordType::kSessionEnd, session, 0, {});
  return true;
}

bool Ordering::Relocate(const logstore::RecordHeader& record) {
  if (!Admit(logstore::RecordBytes(record))) return false;
  imports_from_ = kMaxLsn;
  logstore::Log& log = state_->log;
  const std::string_view key = logstore::KeyOf(record);
  const std::string_view value = logstore::ValueOf(record);
  const Lsn lsn = log.Reserve(key.size(), value.size());
  log.Write(
      lsn,
      {.type = RecordType::kRelocated,
       .flags = logstore::IsTombstone(record)
                    ? logstore::kFlagTombstone
                    : static_cast<uint8_t>(record.flags & logstore::kFlagTyped),
       .epoch = options_.epoch,
       .session = SessionId(logstore::VersionOf(record)),
       .request = RequestNumber(record.lsn),
       .expiry = logstore::ExpiryOf(record)},
      key, value);
  state_->Learn(lsn, log.HeaderAt(lsn), HashKey(key), true);
  return true;
}

bool Ordering::DeclareLost(const replica::MissingValue& value) {
  const logstore::LostValue lost{
      .hash = value.hash, .key_bytes = value.key_bytes, .type = value.type};
  if (!Admit(logstore::RecordBytes(0, sizeof(lost)))) {
    return false;
  }
  AppendControl(RecordType::kLost, SessionId(value.version), value.hash,
                {reinterpret_cast<const char*>(&lost), sizeof(lost)});
  return true;
}

bool Ordering::SkipUsedVersions() {
  if (Planted("versions-used-again")) return true;
  logstore::Log& log = state_->log;
  while (log.end() < options_.unused_from) {
    RareBranch<"order: skips the versions of lost writes">();
    if (log.SegmentOf(log.end()) + 1 > writable_segment_) return false;
    log.EnterNextSegment(options_.epoch);
  }
  return true;
}

bool Ordering::BeginEpoch(Lsn committed_start) {
  if (!SkipUsedVersions()) return false;
  const logstore::EpochStartValue value{.epoch = options_.epoch.value(),
                                        .committed = committed_start.value(),
                                        .start = options_.start.value()};
  if (!Admit(logstore::RecordBytes(0, sizeof(value)))) {
    return false;
  }
  AppendControl(RecordType::kEpochStart, SessionId(), 0,
                {reinterpret_cast<const char*>(&value), sizeof(value)});
  return true;
}

}  // namespace whale::primary
