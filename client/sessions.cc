// The session of each shard: opened before the first write there, kept alive,
// and replaced where it is lost.
#include <utility>
#include <vector>

#include "client/core_impl.h"

namespace whale::client {
namespace {

// The lease of a session is looked after this often, and an idle shard's
// session kept alive when a third of it has passed.
constexpr int64_t kChecksPerLease = 12;
constexpr int64_t kIdlePartOfLease = 3;
// After this a shard's session is opened again, if writes still wait for it.
constexpr int64_t kOpenTimeoutNs = 5'000'000'000;

}  // namespace

int64_t Core::Impl::KeepAlivePauseNs() const {
  return session_lease_ns_ / kChecksPerLease;
}

// Numbers for the writes that wait, as far as session and window allow.
void Core::Impl::PumpTurn(Shard* shard) {
  if (ticket_.pass().ticket.role == wire::Role::kReader) RefuseWrites(shard);
  while (PendingOperation* operation = shard->turn.front()) {
    if (shard->session_state != Shard::Session::kOpen) {
      OpenSession(shard);
      return;
    }
    if (shard->window.full() ||
        shard->writes_in_flight >= options_.max_in_flight) {
      return;
    }
    shard->turn.PopFront();
    operation->session = shard->session;
    operation->number = shard->window.Take();
    ++shard->writes_in_flight;
    ToLink(operation);
  }
}

void Core::Impl::OpenSession(Shard* shard) {
  if (shard->session_state == Shard::Session::kOpening) return;
  if (!ticket_.exists() || await_ticket_until_ns_ != INT64_MAX) return;
  const bool is_new = shard->session_state == Shard::Session::kNone;
  if (is_new) {
    // Unique: numbers come again only after 2^24 sessions.
    shard->session =
        wire::SessionOf(ticket_.pass().ticket.holder, ++shard->sessions_used);
    shard->window.Reset();
  }
  shard->session_state = Shard::Session::kOpening;
  shard->opening = SendInternal(
      shard,
      is_new ? wire::RequestType::kOpenSession : wire::RequestType::kKeepAlive,
      NowNs() + kOpenTimeoutNs);
}

// The client has not stepped for long. Its sessions and its ticket may have
// ended, and no event tells of a server whose machine was restarted. A write
// that met both could not be retried. So writes that were never sent wait until
// the primary has confirmed the session.
void Core::Impl::DoubtSessions() {
  std::vector<PendingOperation*> unsent;
  for (PendingOperation* operation = deadlines_.back(); operation != nullptr;
       operation = deadlines_.Previous(operation)) {
    if (operation->number != 0 && operation->attempt == nullptr &&
        !operation->in_doubt) {
      unsent.push_back(operation);
    }
  }
  for (const auto& shard : shards_) {
    if (shard->session_state != Shard::Session::kOpen) continue;
    shard->session_state = Shard::Session::kUnsure;
  }
  // The newest first, each to the front: the order stays.
  for (PendingOperation* operation : unsent) {
    Unplace(operation);
    operation->stage = Stage::kTurn;
    operation->shard->turn.InsertAfter(nullptr, operation);
    ReleaseNumber(operation);
  }
}

// The shard needs a session that it has not had yet.
void Core::Impl::DropSession(Shard* shard) {
  shard->session = 0;
  shard->session_state = Shard::Session::kNone;
}

// The server has executed nothing of this request now, but may have done so
// earlier, before the session ended.
void Core::Impl::OnUnknownSession(PendingOperation* operation) {
  Shard* shard = operation->shard;
  if (operation->number == 0) {
    OnInvalid(operation);
    return;
  }
  if (shard->session == operation->session &&
      shard->session_state == Shard::Session::kOpen) {
    DropSession(shard);
  }
  if (operation->in_doubt) {
    FinishInDoubt(operation);
    return;
  }
  ReleaseNumber(operation);
  Place(operation);
}

void Core::Impl::ReleaseNumber(PendingOperation* operation) {
  Shard* shard = operation->shard;
  const uint64_t number = std::exchange(operation->number, 0);
  const uint64_t session = std::exchange(operation->session, 0);
  --shard->writes_in_flight;
  if (session == shard->session) shard->window.Settle(number);
  if (!shard->turn.empty()) PumpTurn(shard);
}

PendingOperation* Core::Impl::SendInternal(Shard* shard, wire::RequestType type,
                                           int64_t deadline_ns) {
  PendingOperation* operation = NewOperation();
  operation->is_internal = true;
  operation->type = type;
  operation->shard = shard;
  operation->session = shard->session;
  StartDeadline(operation, deadline_ns);
  Place(operation);
  return operation;
}

void Core::Impl::OnInternalAnswer(PendingOperation* operation,
                                  wire::Result result) {
  Shard* shard = operation->shard;
  const uint64_t session = operation->session;
  const bool opening = shard->opening == operation;
  const bool unknown = result == wire::Result::kUnknownSession;
  if (opening && result != wire::Result::kOk && !unknown &&
      session == shard->session && !shard->turn.empty()) {
    WantMap();
    BackOff(operation);
    return;
  }
  EndInternal(operation);
  if (session != shard->session) return;
  if (unknown) {
    DropSession(shard);
  } else if (opening) {
    shard->session_state = result == wire::Result::kOk ? Shard::Session::kOpen
                                                       : Shard::Session::kNone;
  }
  PumpTurn(shard);
}

void Core::Impl::EndInternal(PendingOperation* operation) {
  Shard* shard = operation->shard;
  if (shard->opening == operation) shard->opening = nullptr;
  Unplace(operation);
  DeadlineList::Remove(operation);
  Recycle(operation);
}

void Core::Impl::ExpireInternal(PendingOperation* operation) {
  Shard* shard = operation->shard;
  const bool opening =
      shard->opening == operation && operation->session == shard->session;
  const Failure failure = operation->failure;
  EndInternal(operation);
  if (!opening) return;
  shard->session_state = Shard::Session::kNone;
  PumpTurn(shard);
  // Until it has met an obstacle of its own.
  if (shard->opening != nullptr) shard->opening->failure = failure;
}

// The shard's session cannot be opened, however often it is tried.
void Core::Impl::FailTurn(Shard* shard, const absl::Status& why) {
  while (PendingOperation* operation = shard->turn.front()) {
    Finish(operation, why);
  }
}

void Core::Impl::SendKeepAlives() {
  if (now_ns_ < keep_alive_at_ns_) return;
  keep_alive_at_ns_ = now_ns_ + KeepAlivePauseNs();
  for (const auto& shard : shards_) {
    if (shard->session_state != Shard::Session::kOpen &&
        shard->session_state != Shard::Session::kUnsure) {
      continue;
    }
    if (now_ns_ - shard->session_used_ns <
        session_lease_ns_ / kIdlePartOfLease) {
      continue;
    }
    shard->session_used_ns = now_ns_;
    SendInternal(shard.get(), wire::RequestType::kKeepAlive,
                 now_ns_ + session_lease_ns_ / kIdlePartOfLease);
  }
}

}  // namespace whale::client
