// The steps of a server that is no member of the shard's configuration
// (protocol, section 8, "Join, replace, return"): it copies the log, or it
// gives the log's room back once it may.

#include <algorithm>
#include <memory>

#include "absl/strings/str_cat.h"
#include "common/planted_bug.h"
#include "common/rare_branch.h"
#include "logstore/history_message.h"
#include "logstore/lineage_message.h"
#include "node/shard/replica.h"

namespace whale::node {

// The coordinator stops the shard at the next report. It may have directed this
// server by an older one.
bool Replica::HasOtherBranch() const {
  if (phase_ == Phase::kAbsent) return false;
  const logstore::LogTip tip{
      durable_.saved().lineage, durable_.epoch(),
      std::min(state_.committed, state_.backup_log.announced())};
  return logstore::ForkFrom(tip, wanted_).has_value();
}

bool Replica::Learn() {
  if (wanted_epoch() < durable_.epoch() || wanted_.members().empty()) {
    news_.note =
        "the configuration store is older than this server's pool; bring "
        "back the newest store";
    return false;
  }
  const ServerId source(wanted_.members(0));
  const LearnerRole* learner = this->learner();
  if (learner != nullptr && learner->epoch() == wanted_epoch() &&
      learner->source() == source &&
      learner->refill_end() == Lsn(wanted_.refill_end())) {
    if (!learner->is_stopped()) return RestartCopy();
    // An earlier directive ended the copy while a READ was in flight. A stopped
    // role never resumes, so a new one takes its place.
    RareBranch<"learn: is wanted again while the copy ends">();
  }
  if (!EndMembership() || HasOtherBranch()) return false;
  if (MustKeepLog()) {
    news_.note =
        "values that others lack may be in this log: it is kept until that "
        "is known";
    return false;
  }
  news_.note = landing_->Pin(*runtime_);
  if (!news_.note.empty()) return false;
  BeginCopy();
  role_.emplace<LearnerRole>(parts_, source, wanted_epoch());
  return true;
}

bool Replica::EndMembership() {
  if (!EndCopy()) return false;
  if (wanted_epoch() > durable_.ended_epoch()) EndEpochs(wanted_epoch());
  if (phase_ == Phase::kStopping) FinishStop();
  // Writes that a former peer has in flight would land on what comes next.
  if (in_flight_.Fence()) return true;
  news_.note = "a former peer's writes are not fenced yet";
  return false;
}

// It is not if its branch was rejected, or the lineage has forgotten it.
bool Replica::IsKnownAncestor() const {
  return logstore::IdOf(durable_.saved().lineage, durable_.epoch()) ==
         logstore::IdOf(logstore::LineageFrom(wanted_.lineage()),
                        durable_.epoch());
}

bool Replica::MustKeepLog() const {
  if (!news_.damage.empty() || !IsKnownAncestor()) {
    return offers_.MayHold(wanted_, Lsn());
  }
  if (state_.backup_log.hole_count() == 0 && Planted("only-value-dropped")) {
    return false;
  }
  // A copy overwrites what is behind.
  const Lsn kept = std::min(state_.backup_log.durable(), state_.committed);
  // The log may also end at a corrupt record, with intact ones after it.
  const bool may_have_more =
      kept < state_.backup_log.announced() ||
      (phase_ != Phase::kLearning && durable_.epoch() != Epoch());
  return may_have_more && offers_.MayHold(wanted_, kept);
}

bool Replica::Release() {
  if (wanted_epoch() < durable_.epoch() || !EndMembership() ||
      HasOtherBranch()) {
    return false;
  }
  EndRole();
  in_flight_.Forget();
  const bool holds =
      durable_.epoch() != Epoch() || runtime_->pool->used_slots(shard_) > 0;
  if (wanted_.free() && holds) FreeLog();
  const Phase phase =
      wanted_.free() || !holds ? Phase::kAbsent : Phase::kReleased;
  if (phase_ != phase) SetPhase(phase);
  if (phase == Phase::kAbsent) landing_->Unpin();
  return false;
}

bool Replica::IsOutOfRoom() const {
  const auto* learner = std::get_if<LearnerRole>(&role_);
  return WantsArea() || (learner != nullptr && learner->IsOutOfRoom());
}

// The log counts for no cut. A learner in its place could restart its copy,
// too.
bool Replica::GiveUpReleasedLog() {
  if (phase_ != Phase::kReleased || wanted_.step() != proto::STEP_RELEASE ||
      wanted_epoch() < durable_.epoch() || wanted_.lacks_values() ||
      HasOtherBranch() || Planted("released-log-kept")) {
    return false;
  }
  RareBranch<"pool: a released log makes room for a learner">();
  FreeLog();
  SetPhase(Phase::kAbsent);
  return true;
}

// First the log belongs to no epoch, then there is none: a restart in the
// middle must not take the rest for a log whose beginning was cleaned.
void Replica::FreeLog() {
  durable_.Disown();
  const logstore::Mapping& pool = runtime_->pool->mapping();
  answers_.EndAnswersFrom({pool.base, pool.length_bytes});
  runtime_->pool->FreeAll(shard_);
  std::destroy_at(&state_);
  std::construct_at(&state_, runtime_->pool, shard_);
  news_.damage.clear();
  repair_.Begin({});
}

// Returns true if records below `end` were lost everywhere else since.
bool Replica::HasLostWrites(Lsn end) const {
  return std::any_of(wanted_.lost().begin(), wanted_.lost().end(),
                     [&](const proto::LostWrites& lost) {
                       return durable_.epoch() < Epoch(lost.epoch()) &&
                              end > Lsn(lost.begin());
                     });
}

void Replica::BeginCopy() {
  EndRole();
  in_flight_.Forget();
  claimed_ = Lsn();
  // Nothing in a damaged log is worth keeping: the members have it all. Nor is
  // the rest of a log that was given back until the power failed: its segments,
  // found behind a copy that is not whole, would look as if those before them
  // had been cleaned.
  const bool left_over =
      durable_.epoch() == Epoch() && runtime_->pool->used_slots(shard_) > 0;
  if (!news_.damage.empty() || left_over) FreeLog();
  // No cut takes committed records, unless all members lose power.
  const auto known_end = [this] {
    return std::min(state_.backup_log.announced(), state_.committed);
  };
  if (HasLostWrites(known_end())) {
    RareBranch<"learn: has writes that were lost">();
    FreeLog();
  }
  if (!IsKnownAncestor()) FreeLog();
  const logstore::History history = logstore::HistoryFrom(wanted_.history());
  // All survivors of a cut may have had short logs, too. Other records then
  // have the versions of these.
  if (const Lsn cut = history.EndOfLogIn(durable_.epoch());
      durable_.epoch() != Epoch() && known_end() > cut) {
    RareBranch<"learn: has committed records that were cut">();
    runtime_->Warn(absl::StrCat(
        "shard ", shard_.value(), " lost the writes with versions from ",
        cut.value(), " to ", known_end().value(),
        ": it continued without this server, from corrupt or old pools. This "
        "replica is copied again; check the other servers' disks"));
    FreeLog();
  }
  // Records after a hole are read again, and a late READ may bring other bytes.
  const Lsn keep = std::max(state_.log.begin(),
                            std::min(known_end(), state_.backup_log.durable()));
  state_.Discard(keep);
  if (!Planted("learner-keeps-clock")) state_.clock.Forget();
  state_.history = history;
  durable_.BeginCopy(wanted_, state_);
  SetPhase(Phase::kLearning);
}

bool Replica::RestartCopy() {
  const std::optional<Lsn> begin = learner()->must_restart_at();
  if (!begin || !learner()->is_idle()) return false;
  if (offers_.MayHold(wanted_, Lsn())) {
    news_.note =
        "values that others lack may be in this log: it is kept until that "
        "is known";
    return false;
  }
  const ServerId source = learner()->source();
  role_.emplace<std::monostate>();
  FreeLog();
  state_.history = logstore::HistoryFrom(wanted_.history());
  state_.BeginCopy(*begin);
  durable_.BeginCopy(wanted_, state_);
  role_.emplace<LearnerRole>(parts_, source, wanted_epoch(),
                             /*has_restarted=*/true);
  return false;
}

bool Replica::EndCopy() {
  LearnerRole* learner = this->learner();
  if (learner == nullptr) return true;
  learner->Stop();
  if (!learner->is_idle()) return false;
  role_.emplace<std::monostate>();
  return true;
}

}  // namespace whale::node
