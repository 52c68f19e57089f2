// The steps by which a connection gets its queue pair, and connects it.
#include <sys/random.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "common/check.h"
#include "common/clock.h"
#include "common/status_macros.h"
#include "fabric/verbs/buffer_layout.h"
#include "fabric/verbs/fabric_impl.h"

namespace whale::fabric::verbs {
namespace {

// Nobody may guess it: a packet with the right one is taken for the peer's.
uint32_t RandomPacketSequence() {
  uint32_t value = 0;
  const ssize_t got = getrandom(&value, sizeof(value), 0);
  WHALE_CHECK(got == sizeof(value));
  return value & 0xffffff;
}

Equipment& EquipmentOf(Connection& c) { return c; }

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

}  // namespace

absl::Status VerbsFabricImpl::Prepare(Connection& c) {
  WHALE_RETURN_IF_ERROR(Revive());
  WHALE_RETURN_IF_ERROR(no_address_);
  c.regions = &adapter_->RegionsFor(c.is_client);
  c.partition = adapter_->choice().first_partition();
  c.packet_sequence = RandomPacketSequence();
  if (c.stream == nullptr) return absl::OkStatus();
  // On this thread, because a stream must know of all its queue pairs.
  QueuePairConfig config = adapter_->ConfigFor(c.is_client);
  c.stream->Attach(&config);
  WHALE_RETURN_IF_ERROR(Equip(config, &c));
  c.stream->AddSender(c.pair->qp_num, c.id);
  return absl::OkStatus();
}

absl::Status VerbsFabricImpl::Dial(Connection& c) {
  WHALE_RETURN_IF_ERROR(redials_.CheckPause(c.name, c.begun_ns));
  WHALE_RETURN_IF_ERROR(Prepare(c));
  EquipmentOf(c) = redials_.TakeSpare();
  if (c.pair != nullptr) {
    SayHello(c);
    return absl::OkStatus();
  }
  c.state = State::kEquipping;
  connector_->Start({}, {.connection = c.id,
                         .run = [config = adapter_->ConfigFor(c.is_client)](
                                    Equipment* equipment) {
                           return Equip(config, equipment);
                         }});
  return absl::OkStatus();
}

void VerbsFabricImpl::SayHello(Connection& c) {
  c.state = State::kDialing;
  c.begun_ns = BootClock().NowNs();
  c.call = exchange_->Call(c.name);
  by_call_[c.call] = &c;
  exchange_->Send(c.call,
                  EncodeSetup(MakeSetup(SetupKind::kHello, c), c.own_hello));
}

absl::Status VerbsFabricImpl::ConnectToPeer(Connection& c) {
  const std::vector<Partition>& partitions = adapter_->choice().partitions;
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
  c.awaits_probe = c.stream == nullptr && c.append_bytes == 0 &&
                   (c.peer.flush_capabilities & SetupMessage::kProbesPath) != 0;
  c.flush = ChooseFlush(adapter_->flush(),
                        DecodeFlushCapabilities(c.peer.flush_capabilities));
  if (c.flush.impossible) {
    return absl::FailedPreconditionError(
        "verbs: the peer insists on native flush, which not both adapters, "
        "libibverbs and its memory have; let it choose (--verbs flush=auto)");
  }
  if (c.flush.unsafe && options_.inform) {
    options_.inform(
        absl::StrCat("verbs: UNSAFE by the peer's override: flush method ",
                     std::string(FlushMethodName(c.flush.method)), " towards ",
                     c.name, " does not make durable what is acknowledged"));
  }
  c.state = State::kConnecting;
  connector_->Start(
      GidOf(c.peer),
      {.connection = c.id,
       .equipment = std::move(EquipmentOf(c)),
       .run = [config = adapter_->ConfigFor(c.is_client), options = options_,
               peer = c.peer, partition = c.partition,
               sequence =
                   c.packet_sequence](Equipment* equipment) -> absl::Status {
         WHALE_RETURN_IF_ERROR(Equip(config, equipment));
         return ConnectQueuePair(equipment->pair.get(), config, options, peer,
                                 partition, sequence);
       }});
  return absl::OkStatus();
}

// A connection that has ended meanwhile has not told its peer to begin, so the
// peer has posted nothing. Its queue pair goes with the job.
void VerbsFabricImpl::OnJobDone(Connector::Job job) {
  if (Connection* retired = FindRetiring(job.connection)) {
    return OnRetired(*retired);
  }
  Connection* const c = Find(job.connection);
  if (c == nullptr || c->state == State::kDead) return;
  EquipmentOf(*c) = std::move(job.equipment);
  if (!job.result.ok()) {
    FailSetup(*c, job.result);
  } else if (c->state == State::kEquipping) {
    SayHello(*c);
  } else {
    OnPairConnected(*c);
  }
}

void VerbsFabricImpl::OnPairConnected(Connection& c) {
  SetUpQueues(adapter_->ConfigFor(c.is_client), c);
  const int error = c.stream == nullptr ? c.receives.Post(c.pair.get()) : 0;
  if (error != 0) {
    FailSetup(c, VerbsError("post receive buffers", error));
  } else if (!c.is_dialed) {
    c.state = State::kAccepted;
    exchange_->Send(c.call,
                    EncodeSetup(MakeSetup(SetupKind::kAccept, c), c.own_hello));
  } else if (c.awaits_probe) {
    SendPathProbe(c);
  } else {
    exchange_->Send(c.call, EncodeSetup(MakeSetup(SetupKind::kReady, c), ""));
    Opened(c);
  }
}

void VerbsFabricImpl::FailSetup(Connection& c, const absl::Status& why) {
  const std::string text(why.message());
  if (c.is_dialed) {
    redials_.OnCostlyFailure(c.name, why, BootClock().NowNs());
  } else {
    exchange_->Send(c.call, EncodeSetup(MakeSetup(SetupKind::kReject, c),
                                        text.substr(0, kMaxHelloBytes)));
  }
  Die(c, Outcome::kRemoteError, text);
}

void VerbsFabricImpl::EndCall(Connection& c, const std::string& detail) {
  if (c.state == State::kDialing) {
    redials_.KeepSpare(std::move(EquipmentOf(c)), BootClock().NowNs());
  }
  Die(c, Outcome::kRemoteError, detail);
}

}  // namespace whale::fabric::verbs
