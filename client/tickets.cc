// The client's ticket: asked for at once, renewed early, shown on connections
// that are open, and replaced when it has ended.
#include <algorithm>
#include <cstring>
#include <optional>

#include "client/core_impl.h"
#include "client/operator_mode.h"
#include "common/planted_bug.h"
#include "proto/long_messages.h"
#include "proto/operator_hello.h"

namespace whale::client {
namespace {

// Between an answer and the next question for a ticket.
constexpr int64_t kTicketPauseNs = 20'000'000;

}  // namespace

void Core::Impl::OnTicket(const proto::TicketReply& reply) {
  now_ns_ = clock_->NowNs();
  const std::optional<tickets::Pass> pass = tickets::PassOf(reply);
  if (!pass || reply.session_lease_us() == 0) {
    coordinator_error_ = absl::InternalError(
        "the coordinator sent a malformed ticket; use matching releases");
    return;
  }
  const wire::Ticket before = ticket_.pass().ticket;
  ticket_.Replace(*pass, static_cast<int64_t>(reply.renew_after_us()) * 1000,
                  now_ns_);
  session_lease_ns_ = static_cast<int64_t>(reply.session_lease_us()) * 1000;
  keep_alive_at_ns_ = std::min(keep_alive_at_ns_, now_ns_ + KeepAlivePauseNs());
  if (before.holder != ticket_.pass().ticket.holder ||
      before.role != ticket_.pass().ticket.role) {
    BecomeAnother();
  }
  if (before.key != ticket_.pass().ticket.key) {
    // A server that refused the old ticket may take this one.
    for (const auto& link : links_) {
      if (link->state == Link::State::kIdle) link->retry_at_ns = 0;
    }
  }
  // A connection that was lost above is no reason to ask again.
  ticket_.WantNoOther();
  ticket_.PauseRequestsUntil(now_ns_ + kTicketPauseNs);
  StopAwaitingTicket();
}

// An overdue renewal may bring another number, while a server still takes the
// old ticket for a moment. Writes sent in between could not be retried, so they
// have waited.
void Core::Impl::StopAwaitingTicket() {
  await_ticket_until_ns_ = INT64_MAX;
  for (const auto& shard : shards_) PumpTurn(shard.get());
}

// Connections and sessions are those of the former number or role.
void Core::Impl::BecomeAnother() {
  for (const auto& shard : shards_) DropSession(shard.get());
  for (const auto& link : links_) {
    if (link->state == Link::State::kIdle) continue;
    LoseLink(link.get(), "this client has another ticket now");
  }
}

wire::Hello Core::Impl::MakeHello(const Link& link) {
  wire::Hello hello = {};
  hello.magic = wire::kHelloMagic;
  hello.version = static_cast<uint16_t>(
      std::min(options_.versions.newest, map_.cluster_version()));
  hello.purpose = wire::Purpose::kClient;
  // Also at version 11, because the connection outlasts an upgrade.
  if (options_.versions.Has(kVersion12)) hello.features = wire::kKnowsTypes;
  if (has_costly_packets_ && !Planted("long-messages-unused")) {
    hello.features |= wire::kTakesLongMessages;
  }
  if (is_operator_process) hello.features |= wire::kIsOperator;
  std::memcpy(hello.cluster_uuid, map_.cluster_uuid().data(),
              sizeof(hello.cluster_uuid));
  hello.to_server = link.server;
  hello.to_incarnation = link.incarnation;
  hello.nonce = ++nonce_;
  tickets::Prove(ticket_.pass(), &hello);
  return hello;
}

void Core::Impl::ShowTickets() {
  for (const auto& link : links_) {
    if (link->state == Link::State::kReady &&
        link->shown_key != ticket_.pass().ticket.key &&
        link->queue.has_credit()) {
      ShowTicket(link.get());
    }
  }
}

// Nobody waits for the answer: without it, the server closes the connection
// when the old ticket ends.
void Core::Impl::ShowTicket(Link* link) {
  const wire::Hello hello = MakeHello(*link);
  wire::Request request = {};
  request.type = wire::RequestType::kShowTicket;
  request.value_bytes = sizeof(hello);
  std::byte* out =
      fabric_->BeginMessage(link->connection, sizeof(request) + sizeof(hello));
  if (out == nullptr) return;
  Attempt* attempt = NewAttempt();
  attempt->link = link;
  attempt->type = request.type;
  attempt->sent_ns = now_ns_;
  request.tag = TagOf(*attempt);
  std::memcpy(out, &request, sizeof(request));
  std::memcpy(out + sizeof(request), &hello, sizeof(hello));
  fabric_->EndMessage(link->connection, sizeof(request) + sizeof(hello));
  unflushed_ = true;
  attempt->shard = 0;  // any will do: the reply waits for no shard
  link->queue.Spend(attempt->shard);
  link->attempts.PushBack(attempt);
  link->shown_key = ticket_.pass().ticket.key;
}

// Writes of a client that may only read.
void Core::Impl::RefuseWrites(Shard* shard) {
  while (PendingOperation* operation = shard->turn.front()) {
    Finish(operation, absl::PermissionDeniedError(
                          "writing needs the role read-write, which this "
                          "client's token does not have"));
  }
}

}  // namespace whale::client
