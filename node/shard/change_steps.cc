// The steps of a change of configuration, one function each (protocol, section
// 8, "Steps").

#include <string>
#include <utility>

#include "common/planted_bug.h"
#include "common/rare_branch.h"
#include "logstore/history_message.h"
#include "node/shard/missing_records.h"
#include "node/shard/replica.h"

namespace whale::node {

// Ends all epochs before `ended` as a sender.
//
// A replica that had stopped or sealed did so for an earlier change. Writes
// that it posted before that may be in flight still, and others may not have
// revoked them. So it stops again.
void Replica::EndEpochs(Epoch ended) {
  Role* role = this->role();
  if (role != nullptr && !Planted("fenced-serves")) {
    role->Stop();
    gate_.Stop();
  }
  // The coordinator must not take the earlier stop for this one.
  if (phase_ == Phase::kStopped || phase_ == Phase::kSealed) {
    SetPhase(Phase::kAdopted);
  }
  if (phase_ != Phase::kStopping) reported_while_stopping_ = phase_;
  phase_ = Phase::kStopping;
  fetch_.Begin({});
  fetched_from_.clear();
  durable_.EndEpochs(ended);
}

bool Replica::Drain() {
  if (Role* role = this->role()) role->DrainSent();
  return in_flight_.Drained(wanted_, role()) && FinishStop();
}

// Also taken when writes did not drain: the receivers revoke them, because the
// directive names this server to them. A backup stays until it is sealed: it
// may not have announced all that was delivered.
bool Replica::FinishStop() {
  in_flight_.OnRoleEnds(role());
  if (primary() != nullptr && !Planted("fenced-serves")) {
    role_.emplace<std::monostate>();
  }
  SetPhase(Phase::kStopped);
  return true;
}

bool Replica::Seal() {
  if (durable_.ended_epoch() != wanted_epoch()) return false;
  for (const uint32_t peer : wanted_.revoke()) {
    if (Planted("revoke-forgotten")) break;
    if (!peers_->Revoke(ServerId(peer))) {
      news_.note = "server " + std::to_string(peer) +
                   " was stopped in the middle of a write and cannot be "
                   "fenced; continue or kill its process";
      return false;
    }
  }
  if (!wanted_.revoke().empty()) RareBranch<"seal: fences a peer">();
  if (!peers_->AllFenced()) {
    news_.note = "a dead peer's writes are not fenced yet";
    return false;
  }
  in_flight_.OnSealed(wanted_);
  if (BackupRole* backup = this->backup()) backup->AnnounceFinally();
  state_.TakeLanded();
  // Lower floors would hide the gaps from the next restart.
  if (!repair_.has_gaps()) durable_.SaveWhole(state_);
  if (!Planted("fenced-serves")) EndRole();
  SetPhase(Phase::kSealed);
  return true;
}

void Replica::EndRole() {
  gate_.Stop();
  in_flight_.OnRoleEnds(role());
  if (const BackupRole* backup = this->backup()) {
    durable_.set_ring_is_complete(backup->ring_is_complete());
  }
  role_.emplace<std::monostate>();
  refill_.Forget();
  offers_.StartOver();
}

// A server without a log may begin with any epoch. All others take part only in
// one for which they have ended all earlier ones, in this very process.
bool Replica::Adopt() {
  const bool may_begin = phase_ == Phase::kSealed
                             ? durable_.ended_epoch() == wanted_epoch()
                             : durable_.is_blank();
  if (!may_begin || durable_.epoch() >= wanted_epoch()) return false;
  const Lsn start(wanted_.start());
  EndRole();
  state_.Discard(start);
  state_.history = logstore::HistoryFrom(wanted_.history());
  state_.log.set_end(start);
  durable_.Adopt(wanted_, state_);
  claimed_ = Lsn();
  // Where the log became shorter, the cleaner may need what lies behind it.
  state_.log.FreeSegmentsAfter(start);
  SetPhase(Phase::kAdopted);
  return true;
}

bool Replica::PeersAreUp(const Configuration& configuration) {
  for (size_t i = 0; i < configuration.members.size(); ++i) {
    const ServerId member = configuration.members[i];
    if (member == runtime_->options.id) continue;
    const Peer* peer = peers_->Find(member);
    // Another process of that server takes no part.
    const bool is_member = peer != nullptr &&
                           i < configuration.processes.size() &&
                           peer->incarnation == configuration.processes[i];
    if (is_member && peer->up()) continue;
    unreached_.push_back(member);
    news_.note = "shard " + std::to_string(shard_.value()) +
                 " waits for the data connection to server " +
                 std::to_string(member.value());
  }
  return unreached_.empty();
}

bool Replica::Activate() {
  const Epoch epoch = wanted_epoch();
  if (durable_.epoch() != epoch || durable_.ended_epoch() != epoch) {
    return false;
  }
  const Configuration configuration = ConfigurationOf(wanted_);
  const auto position = configuration.PositionOf(runtime_->options.id);
  if (!position || !PeersAreUp(configuration)) return false;
  news_.note = landing_->Pin(*runtime_);
  if (!news_.note.empty()) return false;
  in_flight_.BeginEpoch(configuration);
  if (*position == 0) {
    news_.note = PlaceMissingRecords(wanted_, &state_);
    if (!news_.note.empty()) return false;
  }
  state_.keys = replica::ShardKeys(runtime_->pool->shard_counts(),
                                   runtime_->pool->geometry().key_tags, shard_);
  state_.clock.BeginEpoch(runtime_->pool->version());
  answers_.set_epoch(epoch);
  gate_.OnActivated();
  if (*position == 0) {
    role_.emplace<PrimaryRole>(parts_, &refill_, configuration);
  } else {
    role_.emplace<BackupRole>(parts_, configuration, durable_.saved().ring);
  }
  durable_.BeginServing();
  peer_leases_.Begin(configuration);
  SetPhase(Phase::kActive);
  TakeEarlyMessages();
  return true;
}

void Replica::TakeEarlyMessages() {
  const EarlyMessages::Taken early = early_.Take(role()->epoch());
  if (early.lost_from) {
    BreakWith(*early.lost_from, "sent more messages than are kept");
  }
  for (const EarlyMessages::Message& message : early.messages) {
    OnPeerMessage(message.from, std::as_bytes(std::span(message.bytes)));
  }
}

}  // namespace whale::node
