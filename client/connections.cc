// Connections to servers: one each, opened with the first operation that needs
// it and again after a loss, as long as operations wait for it.
#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/core_impl.h"
#include "common/check.h"
#include "common/matched_texts.h"
#include "proto/long_messages.h"

namespace whale::client {
namespace {

constexpr int64_t kConnectTimeoutNs = 2'000'000'000;
constexpr int64_t kReconnectBaseNs = 1'000'000;
constexpr int64_t kReconnectMostNs = 500'000'000;
// After a refusal, pauses begin at 128 ms.
constexpr uint32_t kFailuresOfRefusal = 7;
// A connection without answers for this long is given up when its credits or
// buffers are all held by operations that have long expired.
constexpr int64_t kSilenceNs = 2'000'000'000;
// How soon to try again when the fabric had no room for a message.
constexpr int64_t kSendRetryNs = 20'000;
// More is never useful to one client, whatever a server offers.
constexpr uint32_t kMaxCredits = 1024;

// What is wrong with the answer to our hello; empty: nothing.
std::string HelloFault(const wire::Hello& hello, const Link& link,
                       const std::string& cluster_uuid) {
  if (hello.magic != wire::kHelloMagic) return "it is not a Whale server";
  if (hello.version != link.asked.version) {
    return absl::StrCat("it answers by version ", hello.version, ", not by ",
                        link.asked.version, " as asked");
  }
  if (std::memcmp(hello.cluster_uuid, cluster_uuid.data(),
                  sizeof(hello.cluster_uuid)) != 0) {
    return "it belongs to another cluster";
  }
  if (hello.purpose != wire::Purpose::kClient ||
      hello.from_server != link.server) {
    return absl::StrCat("it answers as server ", hello.from_server);
  }
  if (link.incarnation != 0 && hello.from_incarnation != link.incarnation) {
    return "it was restarted; its new address is not in the map yet";
  }
  if (!tickets::IsProvedAnswer(link.secret, link.asked, hello)) {
    return "it does not prove that it is a server of this cluster";
  }
  if (hello.credits == 0) return "it grants no credits";
  return "";
}

bool IsDeadOrFull(const std::string& connect_error) {
  return absl::StrContains(connect_error, "Connection refused") ||
         absl::StrContains(connect_error, kConnectionsInUse);
}

bool HasGrants(const Link& link) {
  if (link.has_sent_pieces) return true;
  for (Attempt* a = link.attempts.front(); a; a = link.attempts.Next(a)) {
    if (a->range != nullptr) return true;
  }
  return false;
}

}  // namespace

void Core::Impl::Connect(Link* link) {
  link->asked = MakeHello(*link);
  link->secret = ticket_.pass().secret;
  link->shown_key = ticket_.pass().ticket.key;
  link->connection =
      fabric_->Connect(link->target.For(link->address),
                       std::as_bytes(std::span(&link->asked, 1)));
  link->state = Link::State::kConnecting;
  link->retry_at_ns = now_ns_ + kConnectTimeoutNs;
  links_by_connection_[link->connection.value] = link;
}

// If the server's kernel has accepted, the request waits in a queue. A new one
// would go to its end, so that in a crowd nobody ever got in. TCP's fabric has
// its own, longer limit.
void Core::Impl::OnConnectLate(Link* link) {
  if (fabric_->name() == "tcp" && fabric_->RoundTripNs(link->connection) > 0) {
    link->retry_at_ns = now_ns_ + kConnectTimeoutNs;
    link->error = "it has not answered the connection request yet";
    WantMap();
  } else {
    LoseLink(link, "it does not answer the connection request");
  }
}

Link* Core::Impl::LinkOf(fabric::ConnectionId connection) {
  if (last_heard_ == nullptr || last_heard_->state == Link::State::kIdle ||
      last_heard_->connection.value != connection.value) {
    const auto found = links_by_connection_.find(connection.value);
    last_heard_ = found == links_by_connection_.end() ? nullptr : found->second;
  }
  return last_heard_;
}

bool Core::Impl::AwaitsOthers() const {
  return std::ranges::any_of(links_, [this](const auto& link) {
    return link.get() != last_heard_ && !link->attempts.empty();
  });
}

void Core::Impl::OnEvent(const fabric::Event& event) {
  if (event.kind == fabric::EventKind::kConnectRequest) {
    fabric_->Reject(event.connection, "this is a client");
    return;
  }
  Link* link = LinkOf(event.connection);
  if (link == nullptr) return;  // given up before
  switch (event.kind) {
    case fabric::EventKind::kReceived:
      OnReply(link, event);
      break;
    case fabric::EventKind::kConnected:
      OnConnected(link, event);
      break;
    case fabric::EventKind::kConnectFailed:
    case fabric::EventKind::kDisconnected:
      LoseLink(link,
               event.detail == nullptr ? "connection lost"
                                       : std::string(event.detail),
               /*alive=*/false);
      if (event.kind == fabric::EventKind::kConnectFailed &&
          event.outcome == fabric::Outcome::kRemoteAccess) {
        FailQueue(link, absl::PermissionDeniedError(
                            absl::StrCat("no connection to server ",
                                         link->server, ": ", link->error)));
      }
      break;
    case fabric::EventKind::kReceivedImm:
    case fabric::EventKind::kCompleted:
    case fabric::EventKind::kConnectRequest:
      break;  // not for a client
  }
}

void Core::Impl::OnConnected(Link* link, const fabric::Event& event) {
  wire::Hello hello = {};
  if (event.length_bytes >= sizeof(hello)) {
    std::memcpy(&hello, event.data, sizeof(hello));
  }
  std::string fault = HelloFault(hello, *link, map_.cluster_uuid());
  if (!fault.empty() || link->state != Link::State::kConnecting) {
    LoseLink(link, fault.empty() ? "it connected twice" : std::move(fault));
    return;
  }
  link->state = Link::State::kReady;
  link->queue.SetCredits(std::min(hello.credits, kMaxCredits));
  link->features = hello.features;
  if ((hello.features & wire::kTakesLongMessages) != 0) {
    fabric_->AllowLongMessages(link->connection);
  }
  if (reads_at_home_) {
    link->round_trip_ns = fabric_->RoundTripNs(link->connection);
  }
}

// Ends the connection, so that the peer can touch no buffer any more.
// `alive`: the fabric has not reported its end.
void Core::Impl::EndConnection(Link* link, bool alive) {
  if (link->state != Link::State::kIdle) {
    links_by_connection_.erase(link->connection.value);
    if (HasGrants(*link)) {
      const bool fenced =
          fabric_->Revoke(link->connection) == fabric::Revocation::kFenced;
      if (!fenced) CondemnGrants(link);
    } else if (alive) {
      fabric_->Close(link->connection);
    }
  }
  link->state = Link::State::kIdle;
  link->connection = {};
  link->send_queue_full = link->has_sent_pieces = false;
  ReleaseAttempts(link);
}

void Core::Impl::CondemnGrants(Link* link) {
  for (Attempt* a = link->attempts.front(); a; a = link->attempts.Next(a)) {
    if (a->range != nullptr) buffer_.Condemn(a->range);
  }
}

void Core::Impl::ReleaseAttempts(Link* link) {
  while (Attempt* attempt = link->attempts.front()) {
    if (attempt->operation != nullptr) DetachAttempt(attempt->operation);
    ReleaseAttempt(attempt);
  }
  WHALE_CHECK(link->queue.used() == 0);
  link->lists = 0;
  link->queue.PushFront(link->held_scans);
  // A server ends a client's earlier connection before it serves the next.
  link->abandoned = {};
  link->queue.PushFront(link->held_writes);
}

void Core::Impl::LoseLink(Link* link, std::string error, bool alive) {
  if (link->state == Link::State::kConnecting) {
    link->target.OnFailed(link->target.by_name, error);
  }
  // Those that were sent go first, in the order they were sent.
  std::vector<PendingOperation*> homeless;
  for (Attempt* a = link->attempts.front(); a; a = link->attempts.Next(a)) {
    if (a->operation != nullptr) homeless.push_back(a->operation);
  }
  // A server that is dead, full or overloaded fails all its clients at once.
  // They must neither hammer it, nor ask for a ticket each time.
  if (link->state == Link::State::kConnecting) {
    if (IsDeadOrFull(error)) {
      link->failures = std::max(link->failures, kFailuresOfRefusal);
    } else if (!alive || now_ns_ < link->retry_at_ns) {
      ticket_.WantAnother();
    }
  }
  EndConnection(link, alive);
  while (PendingOperation* operation = link->queue.All().PopFront()) {
    homeless.push_back(operation);
  }
  link->error = std::move(error);
  link->retry_at_ns =
      now_ns_ + Jittered(kReconnectBaseNs, kReconnectMostNs, link->failures);
  ++link->failures;
  WantMap();
  for (PendingOperation* operation : homeless) {
    operation->stage = Stage::kFree;
    operation->failure.obstacle = Obstacle::kConnectionLost;
    operation->failure.server = link->server;
    Place(operation);
  }
}

// For reasons that waiting does not cure.
void Core::Impl::FailQueue(Link* link, const absl::Status& why) {
  while (PendingOperation* operation = link->queue.All().front()) {
    if (operation->is_internal) {
      Shard* shard = operation->shard;
      const bool opening = shard->opening == operation;
      EndInternal(operation);
      if (!opening) continue;
      shard->session_state = Shard::Session::kNone;
      FailTurn(shard, why);
    } else if (operation->in_doubt) {
      FinishInDoubt(operation);
    } else {
      Finish(operation, why);
    }
  }
}

// A server that is stopped keeps its connection but answers nothing: once only
// requests that nobody waits for hold what others need, start afresh.
void Core::Impl::DropSilentLink(Link* link) {
  const Attempt* oldest = link->attempts.front();
  if (oldest == nullptr) return;
  bool hoards = oldest->operation == nullptr && link->queue.IsStarved();
  for (const Attempt* a = oldest;
       a != nullptr && now_ns_ - a->sent_ns >= kSilenceNs && !hoards;
       a = link->attempts.Next(a)) {
    hoards = a->operation == nullptr &&
             (!link->held_writes.empty() ||
              (a->range != nullptr && buffer_waits_.may_have_waiters()));
  }
  if (hoards && now_ns_ - oldest->sent_ns >= kSilenceNs) {
    LoseLink(link, "it has stopped answering");
  }
}

int64_t Core::Impl::LinkDeadlineNs(const Link& link) const {
  if (link.state == Link::State::kConnecting) {
    return std::max(link.retry_at_ns, check_at_ns_);
  }
  if (link.queue.empty()) return INT64_MAX;
  if (link.state == Link::State::kIdle) {
    return ticket_.exists() ? link.retry_at_ns : INT64_MAX;
  }
  if (!link.queue.MayAdvance()) return INT64_MAX;
  return link.send_queue_full ? now_ns_ + kSendRetryNs : now_ns_;
}

}  // namespace whale::client
