#include "fabric/verbs/completions.h"

#include <endian.h>

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <memory>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/clock.h"
#include "fabric/verbs/work_id.h"

namespace whale::fabric::verbs {
namespace {

Outcome OutcomeOf(ibv_wc_status status) {
  switch (status) {
    case IBV_WC_SUCCESS:
      return Outcome::kOk;
    case IBV_WC_WR_FLUSH_ERR:
      return Outcome::kCanceled;
    case IBV_WC_REM_ACCESS_ERR:
      return Outcome::kRemoteAccess;
    case IBV_WC_LOC_LEN_ERR:
    case IBV_WC_LOC_QP_OP_ERR:
    case IBV_WC_LOC_PROT_ERR:
    case IBV_WC_LOC_ACCESS_ERR:
    case IBV_WC_MW_BIND_ERR:
      return Outcome::kLocalError;
    default:
      return Outcome::kRemoteError;
  }
}

}  // namespace

Completions::Completions(const VerbsOptions* options, Exchange* exchange,
                         VerbsFabric::Counters* counters, Redials* redials,
                         Nic* nic, CompletionStash* cq, Events* events,
                         Connections* connections, WorkPlanner* planner,
                         Debts* debts)
    : options_(options),
      exchange_(exchange),
      counters_(counters),
      redials_(redials),
      nic_(nic),
      cq_(cq),
      events_(events),
      connections_(connections),
      planner_(planner),
      debts_(debts) {}

void Completions::Handle(const ibv_wc& wc, Events::Output* out) {
  if (IsReceive(wc.wr_id)) {
    OnReceive(wc, out);
  } else {
    OnSendDone(wc, out);
  }
}

void Completions::HandleStashed(Connection& c) {
  const std::vector<ibv_wc> taken = cq_->TakeIf(
      [&](const ibv_wc& wc) { return connections_->OwnerOf(wc) == &c; });
  for (const ibv_wc& wc : taken) Handle(wc, nullptr);
}

void Completions::OnReceive(const ibv_wc& wc, Events::Output* out) {
  Connection* const c = connections_->OwnerOf(wc);
  // Flushed: a failed send, the device or the exchange says why.
  if (c == nullptr || wc.status != IBV_WC_SUCCESS) return;
  if (c->has_broken_rules) return;
  if (c->awaits_probe) return OnPathProbe(*c, wc);
  ++counters_->receives;
  // The peer is ready if it sends; its word may come later.
  if (c->state != State::kOpen) connections_->Opened(*c);
  if (!OnNotice(*c, wc, out)) {
    c->has_broken_rules = true;
    Die(*c, Outcome::kRemoteError,
        absl::StrCat("verbs: ", c->name,
                     " sent what breaks the rules of messages and credits"));
  }
}

bool Completions::OnNotice(Connection& c, const ibv_wc& wc,
                           Events::Output* out) {
  const uint32_t buffer = BufferOf(wc.wr_id);
  const uint32_t immediate = be32toh(wc.imm_data);
  Event event;
  event.connection = c.id;
  const bool is_write =
      (wc.wc_flags & IBV_WC_WITH_IMM) != 0 && (immediate & kWriteMark) != 0;
  const bool spends_credit =
      is_write || ((wc.wc_flags & IBV_WC_WITH_IMM) != 0 &&
                   NoticeKindOf(immediate) == NoticeKind::kMessage);
  const uint32_t told =
      c.told_in_batch == cq_->batch() ? c.told_before : c.told;
  if (spends_credit && c.taken + c.held - told >= options_->credits) {
    return false;  // the peer has not been told of so much room
  }
  if (is_write) {
    ++c.held;
    debts_->ReleaseBuffer(c, buffer, /*counts=*/true);
    event.kind = EventKind::kReceivedImm;
    event.immediate = immediate & ~kWriteMark;
    event.length_bytes = wc.byte_len;
    events_->Push(event, out);
    return true;
  }
  const uint32_t credits = c.credits;
  if ((wc.wc_flags & IBV_WC_WITH_IMM) == 0 ||
      !Debts::TakeCredits(c, TakenOf(immediate))) {
    return false;
  }
  const std::byte* const data = c.receives.Buffer(buffer);
  const NoticeKind kind = NoticeKindOf(immediate);
  if (kind == NoticeKind::kMessage) {
    event.kind = EventKind::kReceived;
    event.data = data;
    event.length_bytes = wc.byte_len;
    ++c.held;
    events_->Push(event, out, buffer);
    return true;
  }
  // What needs no credit must bring something new, so that it has a bound, too.
  bool fine = true;
  if (kind == NoticeKind::kCredits) {
    fine = c.credits != credits;
  } else if (kind == NoticeKind::kFlushRequest) {
    fine = debts_->OnFlushRequest(c, data, wc.byte_len);
  } else if (kind == NoticeKind::kFlushAnswer) {
    fine = Debts::OnFlushAnswer(c, data, wc.byte_len);
    if (fine) ReleaseDone(c, out);
  }
  debts_->ReleaseBuffer(c, buffer, /*counts=*/false);
  return fine;
}

void Completions::OnSendDone(const ibv_wc& wc, Events::Output* out) {
  Connection* const c = connections_->OwnerOf(wc);
  if (c == nullptr) return;
  const uint32_t number = SequenceOf(wc.wr_id);
  if (wc.status == IBV_WC_SUCCESS) {
    if (c->sent.CompleteUpTo(number)) ReleaseDone(*c, out);
    if (c->state == State::kProbing && !c->is_dialed) connections_->Opened(*c);
    return;
  }
  if (c->state == State::kProbing && wc.status == IBV_WC_RETRY_EXC_ERR) {
    return FailPathProbe(*c, "was not acknowledged");
  }
  if (c->failed) return;  // flushed behind the first that failed
  c->failed = true;
  // All before it have succeeded.
  if (c->sent.CompleteUpTo(number - 1)) ReleaseDone(*c, out);
  const SentWork& work = c->sent.At(number);
  const Outcome outcome =
      work.refused ? Outcome::kLocalError : OutcomeOf(wc.status);
  c->failure = outcome == Outcome::kCanceled ? Outcome::kRemoteError : outcome;
  // Does nothing if this was found on the way out.
  Die(*c, c->failure,
      absl::StrCat("verbs: ", c->name, ": ",
                   std::string(OpcodeName(work.opcode)), ": ",
                   ibv_wc_status_str(wc.status)));
}

// Reports what is done, in the order posted. A flush by the receiver is done
// when it has answered, and holds up what is behind it.
void Completions::ReleaseDone(Connection& c, Events::Output* out) {
  while (c.sent.oldest_is_completed()) {
    const SentWork work = c.sent.oldest();
    if (work.awaits_peer &&
        static_cast<int32_t>(c.flushes_done - work.mark) < 0) {
      return;
    }
    if (work.refused) {
      c.failed = true;
      c.failure = Outcome::kLocalError;
      Die(c, Outcome::kLocalError,
          absl::StrCat("verbs: a request to ", c.name,
                       " broke the rules: local memory not registered, "
                       "length, or alignment"));
      return;
    }
    c.sent.PopOldest();
    switch (work.kind) {
      case SentWork::Kind::kMessage:
        --c.messages_in_flight;
        c.ring.FreeUntil(work.mark);
        continue;
      case SentWork::Kind::kNotice:
        --c.notices_in_flight;
        continue;
      case SentWork::Kind::kRequest:
        break;
    }
    --c.used_slots;
    if (!work.signaled) continue;
    Event event;
    event.kind = EventKind::kCompleted;
    event.opcode = work.opcode;
    event.connection = c.id;
    event.cookie = work.cookie;
    events_->Push(event, out);
  }
}

void Completions::RingDoorbell(Connection& c) {
  const int error = planner_->Submit(c);
  if (error != 0) {
    Die(c, Outcome::kLocalError,
        absl::StrCat("verbs: post towards ", c.name, ": ",
                     std::strerror(error)));
  }
}

void Completions::Die(Connection& c, Outcome first, const std::string& detail) {
  if (c.state == State::kDead || c.dying) return;
  c.dying = true;
  if (c.pair != nullptr) {
    // What has arrived comes before the end.
    if (!Connections::CanRetire(c)) BreakQueuePair(c.pair.get());
    cq_->DrainCompletions();
    HandleStashed(c);
    FailRequests(c, c.failed ? c.failure : first);
  }
  connections_->NoteMissedProbe(c);
  const bool has_failed_to_connect = c.is_dialed && c.state != State::kOpen;
  connections_->Detach(c, /*may_retire=*/true);
  events_
      ->PushQueued(has_failed_to_connect ? EventKind::kConnectFailed
                                         : EventKind::kDisconnected,
                   c.id)
      .payload = std::make_unique<std::string>(detail);
}

void Completions::FailRequests(Connection& c, Outcome first) {
  for (; !c.sent.empty(); c.sent.PopOldest()) {
    const SentWork& work = c.sent.oldest();
    if (work.kind != SentWork::Kind::kRequest) continue;
    Event event;
    event.kind = EventKind::kCompleted;
    event.outcome = first;
    event.opcode = work.opcode;
    event.connection = c.id;
    event.cookie = work.cookie;
    events_->Push(event, /*out=*/nullptr);
    first = Outcome::kCanceled;
  }
}

void Completions::FailSetup(Connection& c, const absl::Status& why) {
  const std::string text(why.message());
  if (c.is_dialed) {
    redials_->OnCostlyFailure(c.name, why, BootClock().NowNs());
  } else {
    exchange_->Send(c.call, EncodeSetup(MakeSetup(SetupKind::kReject, c),
                                        text.substr(0, kMaxHelloBytes)));
  }
  Die(c, Outcome::kRemoteError, text);
}

SetupMessage Completions::MakeSetup(SetupKind kind, const Connection& c) const {
  SetupMessage message;
  message.kind = kind;
  if (c.pair == nullptr) return message;
  message =
      SetupOf(*c.pair, nic_->adapter()->ConfigFor(c.is_client), c.partition);
  message.kind = kind;
  message.packet_sequence = c.packet_sequence;
  message.credits = static_cast<uint16_t>(options_->credits);
  message.flush_capabilities =
      static_cast<uint16_t>(EncodeFlushCapabilities(nic_->adapter()->flush()) |
                            SetupMessage::kMarksWrites);
  if (c.stream != nullptr && kind == SetupKind::kAccept) {
    message.kind = SetupKind::kAcceptSender;
    message.credits = static_cast<uint16_t>(c.stream->slots().slot_bytes() /
                                            kStreamStepBytes);
  }
  return message;
}

uint32_t Completions::PathMtuBytes(const Connection& c) const {
  return std::min(nic_->adapter()->mtu_bytes(), c.peer.mtu_bytes);
}

// The handshake travels over TCP, so it says nothing about RDMA packets. The
// caller therefore sends one packet of the full path MTU, and the called end
// replies with another. The caller opens when the reply arrives, and the called
// end when the reply is acknowledged.
void Completions::SendPathProbe(Connection& c) {
  c.state = State::kProbing;
  c.begun_ns = BootClock().NowNs();
  WorkPlanner::MarkSignaled(
      c, planner_->AppendSend(c, SentWork::Kind::kNotice, NoticeKind::kCredits,
                              c.buffers.data(), PathMtuBytes(c)));
  ++c.notices_in_flight;
  RingDoorbell(c);
}

void Completions::OnPathProbe(Connection& c, const ibv_wc& wc) {
  c.awaits_probe = false;
  if (c.dying) {
    // The called end may have opened, and sent messages before it closed.
    if (c.is_dialed) connections_->Opened(c);
    return;
  }
  c.receives.Release(BufferOf(wc.wr_id));
  if (const int error = c.receives.Post(c.pair.get()); error != 0) {
    FailSetup(c, VerbsError("post receive buffers", error));
  } else if (c.is_dialed) {
    connections_->Opened(c);
  } else {
    SendPathProbe(c);
  }
}

void Completions::FailPathProbe(Connection& c, const std::string& what) {
  if (c.dying) return;
  FailSetup(c, absl::UnavailableError(absl::StrCat(
                   "verbs: TCP reaches it, RDMA does not: a packet of ",
                   PathMtuBytes(c), " bytes from ",
                   GidText(nic_->adapter()->choice().gid.raw), " to ",
                   GidText(GidOf(c.peer)), " ", what,
                   "; check the switches' MTU and traffic classes (--verbs "
                   "mtu, traffic-class)")));
}

}  // namespace whale::fabric::verbs
