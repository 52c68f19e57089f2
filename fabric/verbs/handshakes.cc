#include "fabric/verbs/handshakes.h"

#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "common/check.h"
#include "common/clock.h"
#include "common/status_macros.h"
#include "fabric/connection_table.h"
#include "fabric/verbs/buffer_layout.h"

namespace whale::fabric::verbs {
namespace {

void SetUpQueues(const QueuePairConfig& config, Connection& c) {
  const size_t receives = c.stream == nullptr ? config.receive_requests : 0;
  c.ring.Reset(c.buffers.data());
  c.receives.Reset(
      c.buffers.span().subspan(kReceiveBuffersAt, receives * kMaxMessageBytes),
      c.buffer_handle->lkey, c.slot, c.generation);
  c.sent.Reset(config.send_requests);
  c.list.requests.resize(config.send_requests);
  c.list.pieces.resize(config.send_requests);
  c.list.bodies.resize(config.send_requests);
}

// An end that waits for the first probe outlasts its sender, which knows better
// what went wrong.
int64_t PatienceNs(const Connection& c, const VerbsOptions& options) {
  const bool outlasts = c.state == State::kAccepted && c.awaits_probe;
  return options.handshake_us * 1000 * (outlasts ? 2 : 1);
}

}  // namespace

Handshakes::Handshakes(const VerbsOptions* options, Exchange* exchange,
                       std::optional<Connector>* connector, Redials* redials,
                       Wakeups* wakeups, Nic* nic, CompletionStash* cq,
                       Events* events, Connections* connections,
                       Completions* completed)
    : options_(options),
      exchange_(exchange),
      connector_(connector),
      redials_(redials),
      wakeups_(wakeups),
      nic_(nic),
      cq_(cq),
      events_(events),
      connections_(connections),
      completed_(completed) {}

void Handshakes::TakeSetup() {
  wakeups_->BeginSetup();
  for (Connector::Job& job : (*connector_)->TakeFinished()) {
    OnJobDone(std::move(job));
  }
  Exchange::Event event;
  while (exchange_->Take(&event)) {
    if (event.kind == Exchange::Kind::kCalled) {
      OnCalled(event);
      continue;
    }
    if (const Caller* caller = callers_.Find(event.call)) {
      OnCallerEvent(*caller, event);
      callers_.Remove(event.call);
      continue;
    }
    Connection* const found = connections_->FindByCall(event.call);
    if (found == nullptr) continue;  // ended here
    Connection& c = *found;
    if (event.kind == Exchange::Kind::kMessage) {
      OnSetup(c, event.text);
    } else {
      connections_->ForgetCall(c);
      EndCall(c, absl::StrCat("verbs: ", c.name, ": ", event.text));
    }
  }
}

void Handshakes::OnCalled(const Exchange::Event& event) {
  // All calls of one host count as one origin: "ipv4:10.0.0.1:4711".
  callers_.Add({.number = event.call,
                .origin = event.text.substr(0, event.text.rfind(':')),
                .since_ns = BootClock().NowNs(),
                .line = {.name = event.text}},
               [this](const Caller& caller) {
                 Refuse(caller.number,
                        "too many call without saying who they are");
               });
}

void Handshakes::OnCallerEvent(const Caller& caller,
                               const Exchange::Event& event) {
  if (event.kind != Exchange::Kind::kMessage) return;  // it has ended
  const absl::StatusOr<ReceivedSetup> received = DecodeSetup(event.text);
  if (!received.ok()) {
    Refuse(caller.number, std::string(received.status().message()));
  } else if (received->message.kind != SetupKind::kHello) {
    Refuse(caller.number, "that is no hello");
  } else if (connections_->table().requests() == kMostRequests) {
    Refuse(caller.number, "too many connect at once; try again");
  } else {
    OnHello(caller, *received);
  }
}

void Handshakes::Refuse(uint64_t call, std::string_view reason) {
  SetupMessage reject;
  reject.kind = SetupKind::kReject;
  exchange_->Send(call, EncodeSetup(reject, reason.substr(0, kMaxHelloBytes)));
  exchange_->End(call);
}

void Handshakes::OnHello(const Caller& caller, const ReceivedSetup& received) {
  Connection& c = connections_->NewConnection(/*has_place=*/false);
  c.state = State::kRequested;
  c.is_client = options_->serves_clients;
  connections_->BindCall(c, caller.number);
  c.name = caller.line.name;
  c.peer = received.message;
  c.peer_hello = received.text;
  events_->PushQueued(EventKind::kConnectRequest, c.id).payload =
      std::make_unique<std::string>(received.text);
}

void Handshakes::OnSetup(Connection& c, const std::string& bytes) {
  const absl::StatusOr<ReceivedSetup> received = DecodeSetup(bytes);
  if (!received.ok()) {
    completed_->Die(c, Outcome::kRemoteError,
                    absl::StrCat(std::string(received.status().message()), " (",
                                 c.name, ")"));
    return;
  }
  const SetupKind kind = received->message.kind;
  if (c.state == State::kDialing && kind == SetupKind::kAccept) {
    OnAccept(c, *received);
  } else if (c.state == State::kDialing && kind == SetupKind::kAcceptSender) {
    c.append_bytes = received->message.credits * kStreamStepBytes;
    OnAccept(c, *received);
  } else if (c.is_dialed && kind == SetupKind::kReject) {
    OnReject(c, *received);
  } else if (kind == SetupKind::kReady && !c.awaits_probe) {
    // It may be known from a message on the queue pair already.
    if (c.state == State::kAccepted) connections_->Opened(c);
  } else {
    completed_->Die(
        c, Outcome::kRemoteError,
        absl::StrCat("verbs: ", c.name, " does not keep to the protocol"));
  }
}

void Handshakes::OnAccept(Connection& c, const ReceivedSetup& received) {
  c.peer = received.message;
  c.peer_hello = received.text;
  const absl::Status status = ConnectToPeer(c);
  if (!status.ok()) completed_->FailSetup(c, status);
}

void Handshakes::OnReject(Connection& c, const ReceivedSetup& received) {
  const std::string text =
      absl::StrCat("verbs: ", c.name, " refused: ", received.text);
  // The peer had made a queue pair before it failed.
  if (received.message.queue_pair != 0) {
    redials_->OnCostlyFailure(c.name, absl::UnavailableError(text),
                              BootClock().NowNs());
  }
  EndCall(c, text);
}

void Handshakes::SayHello(Connection& c) {
  c.state = State::kDialing;
  c.begun_ns = BootClock().NowNs();
  connections_->BindCall(c, exchange_->Call(c.name));
  exchange_->Send(
      c.call,
      EncodeSetup(completed_->MakeSetup(SetupKind::kHello, c), c.own_hello));
}

absl::Status Handshakes::ConnectToPeer(Connection& c) {
  const std::vector<Partition>& partitions =
      nic_->adapter()->choice().partitions;
  if (const auto shared = MatchPartition(partitions, c.peer.partition_key)) {
    c.partition = *shared;
  } else if (c.is_dialed) {
    return absl::FailedPreconditionError(absl::StrCat(
        "verbs: ", c.name, " uses the P_Key ",
        PartitionsText({Partition{.key = c.peer.partition_key}}),
        ", and this port has ", PartitionsText(partitions),
        "; both need one partition with a full member: name it (--verbs "
        "pkey=...), or ask the subnet's administrator"));
  }
  c.credits = c.stream == nullptr && c.append_bytes == 0 ? c.peer.credits : 0;
  // A stream carries no messages.
  c.awaits_probe = c.stream == nullptr && c.append_bytes == 0;
  c.flush = ChooseFlush(nic_->adapter()->flush(),
                        DecodeFlushCapabilities(c.peer.flush_capabilities));
  if (c.flush.impossible) {
    return absl::FailedPreconditionError(
        "verbs: the peer insists on native flush, which not both adapters, "
        "libibverbs and its memory have; let it choose (--verbs flush=auto)");
  }
  if (c.flush.unsafe && options_->inform) {
    options_->inform(
        absl::StrCat("verbs: UNSAFE by the peer's override: flush method ",
                     std::string(FlushMethodName(c.flush.method)), " towards ",
                     c.name, " does not make durable what is acknowledged"));
  }
  c.state = State::kConnecting;
  (*connector_)
      ->Start(GidOf(c.peer),
              {.connection = c.id,
               .equipment = std::move(EquipmentOf(c)),
               .run = [config = nic_->adapter()->ConfigFor(c.is_client),
                       options = *options_, peer = c.peer,
                       partition = c.partition, sequence = c.packet_sequence](
                          Equipment* equipment) -> absl::Status {
                 WHALE_RETURN_IF_ERROR(Equip(config, equipment));
                 return ConnectQueuePair(equipment->pair.get(), config, options,
                                         peer, partition, sequence);
               }});
  return absl::OkStatus();
}

// A connection that has ended meanwhile has not told its peer to begin, so the
// peer has posted nothing. Its queue pair goes with the job.
void Handshakes::OnJobDone(Connector::Job job) {
  if (Connection* retired = connections_->FindRetiring(job.connection)) {
    return connections_->OnRetired(*retired);
  }
  Connection* const c = connections_->Find(job.connection);
  if (c == nullptr || c->state == State::kDead) return;
  EquipmentOf(*c) = std::move(job.equipment);
  if (!job.result.ok()) {
    completed_->FailSetup(*c, job.result);
  } else if (c->state == State::kEquipping) {
    SayHello(*c);
  } else {
    OnPairConnected(*c);
  }
}

void Handshakes::OnPairConnected(Connection& c) {
  SetUpQueues(nic_->adapter()->ConfigFor(c.is_client), c);
  const int error = c.stream == nullptr ? c.receives.Post(c.pair.get()) : 0;
  if (error != 0) {
    completed_->FailSetup(c, VerbsError("post receive buffers", error));
  } else if (!c.is_dialed) {
    c.state = State::kAccepted;
    exchange_->Send(
        c.call,
        EncodeSetup(completed_->MakeSetup(SetupKind::kAccept, c), c.own_hello));
  } else if (c.awaits_probe) {
    completed_->SendPathProbe(c);
  } else {
    exchange_->Send(
        c.call, EncodeSetup(completed_->MakeSetup(SetupKind::kReady, c), ""));
    connections_->Opened(c);
  }
}

void Handshakes::EndCall(Connection& c, const std::string& detail) {
  if (c.state == State::kDialing) {
    redials_->KeepSpare(std::move(EquipmentOf(c)), BootClock().NowNs());
  }
  completed_->Die(c, Outcome::kRemoteError, detail);
}

// A peer that has called must say hello, one that was called must answer. How
// long our own side takes over a request is its affair.
void Handshakes::LimitHandshakes(int64_t now_ns) {
  callers_.GiveUpBefore(
      now_ns - options_->handshake_us * 1000,
      [this](const Caller& caller) { Refuse(caller.number, "no hello came"); });
  for (auto& c : connections_->table().slots()) {
    if (c == nullptr || c->state == State::kOpen || c->state == State::kDead ||
        c->state == State::kRequested ||
        now_ns - c->begun_ns < PatienceNs(*c, *options_)) {
      continue;
    }
    if (c->state == State::kProbing) {
      // It is not the path's fault if this process has not polled.
      cq_->DrainCompletions();
      completed_->HandleStashed(*c);
      if (c->state != State::kProbing) continue;
      completed_->FailPathProbe(*c, c->sent.empty()
                                        ? "arrived, but none came back"
                                        : "was not acknowledged");
      continue;
    }
    EndCall(*c, absl::StrCat("verbs: ", c->name, " did not answer within ",
                             options_->handshake_us / 1000, " ms"));
  }
}

void Handshakes::AwaitRetired() {
  WHALE_CHECK(connections_->retiring() > 0);
  (*connector_)->Await(kRetiringLane);
  for (Connector::Job& job : (*connector_)->TakeFinished()) {
    OnJobDone(std::move(job));
  }
}

// The caller counts the places of clients that have left as free, and a server
// that is refused for them would be reported as unreachable.
bool Handshakes::HasFreePlace() {
  while (connections_->table().places_taken() >= options_->max_connections &&
         connections_->retiring() > 0) {
    AwaitRetired();
  }
  return connections_->table().places_taken() < options_->max_connections;
}

}  // namespace whale::fabric::verbs
