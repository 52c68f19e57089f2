#include "node/shard/replica.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/check.h"
#include "common/inline.h"
#include "common/planted_bug.h"
#include "common/status_macros.h"
#include "node/read_message.h"
#include "node/shard/recovery.h"

namespace whale::node {
namespace {

// Returns true for messages that are repeated until they have an effect. All
// others are sent once in an epoch.
bool IsRepeated(wire::PeerMessageType type) {
  return type == wire::PeerMessageType::kWake ||
         type == wire::PeerMessageType::kWantSegments ||
         type == wire::PeerMessageType::kCopyLimit ||
         type == wire::PeerMessageType::kWantSettled ||
         type == wire::PeerMessageType::kSettled ||
         type == wire::PeerMessageType::kOfferValues ||
         type == wire::PeerMessageType::kWantTime;
}

}  // namespace

Replica::Replica(Runtime* runtime, Peers* peers, ClientPort* clients,
                 ClientValues* values, const Lease* lease, ShardId shard,
                 std::unique_ptr<Landing> landing)
    : runtime_(runtime),
      peers_(peers),
      shard_(shard),
      landing_(std::move(landing)),
      state_(runtime->pool, shard),
      answers_(runtime, clients, values, shard, &state_.clock),
      durable_(runtime->pool, shard),
      in_flight_(peers, runtime->options.id),
      peer_leases_(runtime, peers, landing_.get(), shard),
      gate_(runtime, lease, &peer_leases_, &answers_),
      news_{.generation = runtime->generation},
      parts_{.runtime = runtime,
             .peers = peers,
             .answers = &answers_,
             .state = &state_,
             .landing = landing_.get(),
             .gate = &gate_,
             .news = &news_,
             .wanted = &wanted_},
      offers_(runtime, peers, &state_),
      refill_(parts_),
      repair_(runtime, peers, &state_),
      fetch_(runtime, peers, &state_) {
  runtime->agenda.Add(shard);
}

absl::StatusOr<std::unique_ptr<Replica>> Replica::Recover(
    Runtime* runtime, Peers* peers, ClientPort* clients, ClientValues* values,
    const Lease* lease, ShardId shard) {
  WHALE_ASSIGN_OR_RETURN(
      std::unique_ptr<Landing> landing,
      Landing::Create(runtime->fabric, runtime->pool->geometry()));
  std::unique_ptr<Replica> replica(new Replica(
      runtime, peers, clients, values, lease, shard, std::move(landing)));
  replica->has_area_ = runtime->pool->HasArea(shard);
  if (!replica->has_area_) {
    replica->phase_ = Phase::kAbsent;
    return replica;
  }
  WHALE_RETURN_IF_ERROR(replica->durable_.Load());
  if (replica->durable_.saved().incomplete) {
    // A copy that was not finished. The next one begins again.
    replica->FreeLog();
    return replica;
  }
  replica->ReadLog();
  if (Planted("epoch-resumed") && !replica->durable_.is_blank()) {
    replica->phase_ = Phase::kAdopted;
  }
  return replica;
}

void Replica::OnArea() {
  WHALE_CHECK(durable_.Load().ok());
  has_area_ = true;
  SetDue();
}

void Replica::ReadLog() {
  state_.history = durable_.saved().history;
  RecoveredLog recovered = RecoverLog(durable_.saved(), &state_);
  state_.drop.DropAll();
  durable_.set_ring_is_complete(recovered.ring_is_complete);
  news_.damage = std::move(recovered.damage);
  runtime_->counters.damaged_records += recovered.damaged_places;
  claimed_ = recovered.claimed;
  repair_.Begin(std::move(recovered.gaps));
}

void Replica::FinishRepair() {
  std::destroy_at(&state_);
  std::construct_at(&state_, runtime_->pool, shard_);
  ReadLog();
  if (!repair_.has_gaps()) durable_.SaveWhole(state_);
  ++news_.generation;
}

void Replica::FetchHoles() {
  const ServerId member(wanted_.fetch_from());
  if (member == ServerId()) return fetch_.Begin({});
  if (member != fetch_.only_source()) {
    fetch_.BeginWithHoles(member);
    if (!fetch_.has_gaps()) FinishFetch();
  }
  fetch_.Turn(wanted_);
}

void Replica::FinishFetch() {
  state_.TakeLanded();
  durable_.SaveWhole(state_);
  fetched_from_.push_back(fetch_.only_source().value());
  ++news_.generation;
}

std::optional<Lsn> Replica::ScrubEnd() const {
  if (phase_ != Phase::kActive || !news_.damage.empty()) return std::nullopt;
  return state_.Applied();
}

// --------------------------------------------------------------------- steps

void Replica::SetPhase(Phase phase) {
  phase_ = phase;
  ++news_.generation;
}

// A lease that comes with the news that this shard's epoch ends is for others
// of the server's shards: the coordinator does not wait for it here. It would
// count until the turn stops the epoch, and for reads under way.
void Replica::OnDirective(const proto::ShardDirective& directive) {
  SetDue();
  wanted_ = directive;
  state_.cleaner.set_keeps_log(wanted_.keeps_log());
  const Epoch refill_epoch(wanted_.refill_epoch());
  if (refill_epoch == Epoch()) {
    sealed_source_.reset();
  } else if (!sealed_source_ || sealed_source_->epoch() != refill_epoch) {
    sealed_source_.emplace(parts_, refill_epoch);
  }
  state_.drop.Follow(Lsn(wanted_.handover_lsn()));
  std::vector<uint64_t> missed;
  for (const auto& value : wanted_.missing()) missed.push_back(value.lsn());
  state_.cleaner.OnOthersMiss(
      missed, wanted_.missing_is_complete() || !wanted_.lacks_values());
  if (phase_ == Phase::kActive && wanted_epoch() > role()->epoch() &&
      !Planted("fenced-serves")) {
    gate_.OnNewerEpoch();
  }
}

void Replica::Reconcile() {
  constexpr Step no = nullptr;
  constexpr Step drain = &Replica::Drain;
  constexpr Step finish = &Replica::FinishStop;
  constexpr Step seal = &Replica::Seal;
  constexpr Step empty = &Replica::EmptyLog;
  constexpr Step adopt = &Replica::Adopt;
  constexpr Step activate = &Replica::Activate;
  constexpr Step learn = &Replica::Learn;
  constexpr Step release = &Replica::Release;
  // The next step, by phase and by what the coordinator wants. Section 8 of
  // the protocol has this table, too.
  // clang-format off
  static constexpr Step kNextSteps[][7] = {
      //              none  stop   seal    adopt  activate  learn  release
      /* absent    */ {no,  no,    no,     no,    no,       learn, release},
      /* recovered */ {no,  no,    no,     adopt, adopt,    learn, release},
      /* stopping  */ {no,  drain, finish, no,    no,       learn, release},
      /* stopped   */ {no,  no,    seal,   no,    no,       learn, release},
      /* sealed    */ {no,  no,    empty,  adopt, adopt,    learn, release},
      /* adopted   */ {no,  no,    no,     no,    activate, learn, release},
      /* active    */ {no,  no,    no,     no,    no,       learn, release},
      /* learning  */ {no,  no,    no,     no,    no,       learn, release},
      /* released  */ {no,  no,    no,     no,    no,       learn, release},
  };
  // clang-format on
  news_.note.clear();
  unreached_.clear();
  const proto::ShardStep wanted = wanted_.step();
  if (!proto::ShardStep_IsValid(wanted)) return;
  if (!has_area_) {
    if (WantsArea()) {
      news_.note = absl::StrCat("shard ", shard_.value(),
                                " waits for a free slot in the pool");
    }
    return;
  }
  const bool is_member =
      wanted != proto::STEP_LEARN && wanted != proto::STEP_RELEASE;
  if (is_member && !EndCopy()) return;
  // From every phase, a change begins with the end of all earlier epochs.
  if ((wanted == proto::STEP_STOP || wanted == proto::STEP_SEAL) &&
      wanted_epoch() > durable_.ended_epoch()) {
    if (phase_ == Phase::kActive && primary() != nullptr)
      primary()->HandOverClock();
    EndEpochs(wanted_epoch());
  }
  while (true) {
    const Step next = kNextSteps[static_cast<size_t>(phase_)][wanted];
    if (next == nullptr || !(this->*next)()) return;
  }
}

// ---------------------------------------------------------------------- role

const Role* Replica::role() const {
  struct AsRole {
    const Role* operator()(const std::monostate&) const { return nullptr; }
    const Role* operator()(const Role& role) const { return &role; }
  };
  return std::visit(AsRole(), role_);
}

bool Replica::RoleWorks() const {
  return role() != nullptr &&
         (phase_ != Phase::kStopped || Planted("fenced-serves"));
}

// ------------------------------------------------------------------- clients

WHALE_INLINE bool Replica::Admit(const ClientRequest& request) {
  const wire::Request& header = request.header;
  wire::Result result = wire::Result::kOk;
  if (phase_ != Phase::kActive && !Planted("fenced-serves")) {
    result = wire::Result::kUnavailable;
  } else if (role() == nullptr || header.epoch != role()->epoch().value()) {
    result = wire::Result::kWrongEpoch;
  } else if (header.type != wire::RequestType::kGet && primary() == nullptr) {
    result = wire::Result::kNotServing;
  }
  if (result == wire::Result::kOk) return true;
  answers_.Refuse(request.connection, header.type, header.tag, result,
                  result == wire::Result::kUnavailable ? wire::Reason::kStarting
                                                       : wire::Reason::kNone);
  return false;
}

void Replica::AnnounceForReads() {
  if (BackupRole* backup = this->backup()) backup->Announce();
}

WHALE_INLINE void Replica::Serve(const Get& get) {
  if (!get.is_bundle) {
    ++runtime_->counters.gets;
    ++reads_;
  }
  BackupRole* backup = this->backup();
  PrimaryRole* primary = this->primary();
  if (backup != nullptr && RoleWorks()) {
    backup->Serve(get);
  } else if (primary != nullptr) {
    primary->Serve(get);
    if (primary->has_unsent()) SetDue();  // a time record
  } else {
    // The role has ended since the request was admitted.
    answers_.Refuse(get.connection, wire::RequestType::kGet, get.tag,
                    wire::Result::kUnavailable, wire::Reason::kStarting);
  }
}

void Replica::Serve(ListKeys list) {
  if (sorted_keys() == nullptr) SetDue();  // turns build the sorted copy
  ++runtime_->counters.lists;
  ++reads_;
  PrimaryRole* primary = this->primary();
  if (primary != nullptr && phase_ == Phase::kActive) {
    primary->Serve(std::move(list));
    if (primary->has_unsent()) SetDue();  // a time record
    return;
  }
  // The role has ended since the request was admitted.
  answers_.Refuse(list.connection, wire::RequestType::kList, list.tag,
                  wire::Result::kUnavailable, wire::Reason::kStarting);
}

// --------------------------------------------------------------------- peers

void Replica::OnPeerMessage(ServerId from, std::span<const std::byte> message) {
  SetDue();
  if (message.size() < sizeof(wire::PeerHeader)) {
    BreakWith(from, "sent a message that is too short");
    return;
  }
  const wire::PeerHeader header = HeaderOf(message);
  if (header.type == wire::PeerMessageType::kWantRecord ||
      header.type == wire::PeerMessageType::kRecordPart) {
    if (phase_ != Phase::kSealed) return;
    if (fetch_.has_gaps()) {
      if (fetch_.OnMessage(from, message)) FinishFetch();
    } else if (repair_.OnMessage(from, message)) {
      FinishRepair();
    }
    return;
  }
  if (sealed_source_ && phase_ == Phase::kSealed &&
      Epoch(header.epoch) == sealed_source_->epoch() &&
      sealed_source_->OnMessage(from, message)) {
    return;
  }
  const uint64_t epoch = RoleWorks() ? role()->epoch().value() : 0;
  if (header.epoch == epoch && epoch != 0) {
    const bool is_understood = header.type == wire::PeerMessageType::kEpochCells
                                   ? peer_leases_.OnMessage(from, message)
                                   : role()->OnMessage(from, message);
    if (is_understood) return;
    BreakWith(from, absl::StrCat("sent message ", static_cast<int>(header.type),
                                 " that makes no sense here"));
  } else if (header.epoch > epoch && !IsRepeated(header.type)) {
    early_.Keep(from, Epoch(header.epoch), message);
  }
}

void Replica::BreakWith(ServerId member, std::string_view why) {
  ++runtime_->counters.bad_messages;
  if (!in_flight_.BreakWith(member)) return;
  ++news_.generation;
  runtime_->Warn(absl::StrCat(
      "shard ", shard_.value(), ": server ", member.value(), " ",
      std::string(why),
      "; the epoch ends. If this repeats: use the same release, and pools of "
      "the same geometry, on all servers"));
}

void Replica::OnImmediate() {
  // A primary is not woken this way, and a chain does not name its shard.
  if (!RoleWorks() || primary() != nullptr) return;
  SetDue();
  role()->OnWake();
}

WHALE_INLINE void Replica::OnCompletion(const WorkCookie& cookie,
                                        const fabric::Event& event) {
  SetDue();
  if (cookie.kind == WorkKind::kRefill) {
    refill_.OnCompletion(event);
  } else if (cookie.kind == WorkKind::kPeerLease) {
    peer_leases_.OnCompletion(cookie, event);
  } else if (RoleWorks() && cookie.epoch_low == static_cast<uint32_t>(
                                                    role()->epoch().value())) {
    role()->OnCompletion(cookie, event);
  }
}

void Replica::OnConnectionLost(fabric::ConnectionId connection) {
  SetDue();
  if (in_flight_.OnConnectionLost(connection)) ++news_.generation;
  if (Role* role = this->role()) role->OnConnectionLost(connection);
  refill_.OnConnectionLost(connection);
  peer_leases_.OnConnectionLost(connection);
}

void Replica::CollectBroken(std::vector<ServerId>* broken) const {
  if (phase_ == Phase::kActive) in_flight_.CollectBroken(broken);
}

// ------------------------------------------------------------------ the turn

void Replica::Commit() {
  PrimaryRole* primary = this->primary();
  if (primary != nullptr && phase_ == Phase::kActive) primary->Commit();
}

bool Replica::Turn() {
  Reconcile();
  if (primary() == nullptr) offers_.Turn(wanted_);
  const bool sorts =
      state_.sorted != nullptr &&
      TurnSortedCopy(parts_, /*may_be_primary=*/
                     backup() == nullptr && learner() == nullptr &&
                         phase_ != Phase::kReleased);
  Role* role = this->role();
  const bool goes_on = phase_ == Phase::kActive || phase_ == Phase::kLearning ||
                       Planted("fenced-serves");
  if (role == nullptr || !goes_on) {
    // A change may wait a lease before it seals. A put that was learned only
    // then would set the shard's clock back by all that time.
    if (backup() != nullptr && wanted_.step() == proto::STEP_STOP &&
        !Planted("stopped-learns-late")) {
      backup()->AnnounceFinally();
    }
    if (phase_ == Phase::kSealed) {
      repair_.Turn(wanted_);
      FetchHoles();
    }
    return sorts;
  }
  gate_.Turn();
  bool busy = role->Turn() || sorts;
  if (state_.drop.is_due()) [[unlikely]] {
    busy |= state_.drop.Turn();
    if (!state_.drop.is_due()) ++news_.generation;
  }
  durable_.SaveFloors(state_, runtime_->now_ns);
  return CleanIfDue() || busy;
}

Agenda::Next Replica::NextTurn() const {
  int64_t deadline_ns = offers_.NextDeadlineNs(wanted_);
  const Role* role = this->role();
  if (role != nullptr &&
      (phase_ == Phase::kActive || phase_ == Phase::kLearning)) {
    deadline_ns =
        std::min({deadline_ns, role->NextDeadlineNs(), gate_.NextDeadlineNs()});
    return {std::min(deadline_ns, role->NextLookNs()), deadline_ns};
  }
  if (phase_ == Phase::kSealed) {
    deadline_ns = std::min(
        {deadline_ns, repair_.NextDeadlineNs(), fetch_.NextDeadlineNs()});
  }
  // A change waits for connections. They are tried again by the peers, and have
  // no event here.
  const bool rests = (phase_ == Phase::kAbsent || phase_ == Phase::kReleased) &&
                     wanted_.step() != proto::STEP_LEARN;
  return {rests ? deadline_ns : 0, deadline_ns};
}

void Replica::Shutdown() {
  if (phase_ != Phase::kActive) return;
  SetDue();
  EndEpochs(durable_.ended_epoch());
  if (BackupRole* backup = this->backup()) backup->AnnounceFinally();
  FinishStop();
  EndRole();
  durable_.SaveWhole(state_);
}

}  // namespace whale::node
