#include "fabric/verbs/mock/transfer.h"

#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <optional>

namespace whale::fabric::verbs::mock {
namespace {

constexpr uint32_t kPollsUntilLateFlush = 50;
constexpr uint16_t kFullMember = 0x8000;

// Nothing: the request must wait for the peer.
using Result = std::optional<ibv_wc_status>;

Device& DeviceOf(const Pair& pair) { return TheNetwork().devices[pair.device]; }

void Complete(uint32_t index, const ibv_wc& completion) {
  CompletionQueue& queue = TheNetwork().completion_queues[index];
  if (queue.entries.full()) {
    ibv_async_event overrun = {};
    overrun.event_type = IBV_EVENT_CQ_ERR;
    overrun.element.cq = queue.object;
    Report(TheNetwork().devices[queue.device], overrun);
    return;
  }
  queue.entries.Push(completion);
  queue.needs_look.store(true, std::memory_order_release);
  if (queue.is_armed) RingDoorbell(queue.doorbell);
  queue.is_armed = false;
}

ibv_wc CompletionOf(const Pair& pair, uint64_t id, ibv_wc_status status) {
  ibv_wc completion = {};
  completion.wr_id = id;
  completion.status = status;
  completion.qp_num = pair.number;
  return completion;
}

void FlushReceives(Pair& pair) {
  while (pair.receives.size > 0) {
    Complete(pair.receive_completions,
             CompletionOf(pair, pair.receives.Pop().id, IBV_WC_WR_FLUSH_ERR));
  }
}

void ReportOfPair(const Pair& pair, ibv_event_type type) {
  ibv_async_event event = {};
  event.event_type = type;
  event.element.qp = pair.object;
  Report(DeviceOf(pair), event);
}

Pair* FindPeer(const Pair& pair) {
  auto& pairs = TheNetwork().pairs;
  Pair& peer = pairs[pair.attributes.dest_qp_num % pairs.size()];
  return peer.number == pair.attributes.dest_qp_num && IsAlive(peer.process)
             ? &peer
             : nullptr;
}

// Returns true if packets of `from` arrive at the port of `to`.
bool Reaches(const Pair& from, const Pair& to) {
  const Profile& sender = DeviceOf(from).profile;
  const Profile& receiver = DeviceOf(to).profile;
  const ibv_ah_attr& path = from.attributes.ah_attr;
  const ibv_gid gid = GidOf(receiver);
  if (DeviceOf(to).has_failed || !sender.is_active || !receiver.is_active ||
      (path.is_global != 0 &&
       std::memcmp(path.grh.dgid.raw, gid.raw, sizeof(gid.raw)) != 0)) {
    return false;
  }
  if (!sender.is_infiniband) return sender.subnet == receiver.subnet;
  const uint16_t own = sender.partition_keys[from.attributes.pkey_index];
  const uint16_t other = receiver.partition_keys[to.attributes.pkey_index];
  return path.dlid == receiver.lid &&
         (path.is_global != 0 || !receiver.needs_grh) &&
         ((own ^ other) & ~kFullMember) == 0 &&
         ((own | other) & kFullMember) != 0;
}

bool Permits(uint32_t domain, const ibv_sge& range, unsigned access) {
  if (range.length == 0) return true;
  // NOLINTNEXTLINE(clang-analyzer-core.FixedAddressDereference): mapped there
  const auto& regions = TheNetwork().regions;
  const Region& region = regions[range.lkey % regions.size()];
  const RegionInfo& info = region.info;
  const uint64_t offset = range.addr - info.address;
  return region.process != 0 && info.key == range.lkey &&
         info.domain == domain && (info.access & access) == access &&
         offset <= info.length_bytes &&
         range.length <= info.length_bytes - offset;
}

// One request, between two connected queue pairs.
class Transfer {
 public:
  Transfer(Pair& pair, Pair& peer, const Send& send)
      : pair_(pair), peer_(peer), send_(send), request_(send.request) {}

  Result Run() {
    switch (request_.opcode) {
      case IBV_WR_RDMA_WRITE:
      case IBV_WR_RDMA_WRITE_WITH_IMM:
        return Write();
      case IBV_WR_RDMA_READ:
        return Read();
      case IBV_WR_SEND:
      case IBV_WR_SEND_WITH_IMM:
        return Message();
      default:
        return IBV_WC_LOC_QP_OP_ERR;
    }
  }

  // Places the bytes of a WRITE. Returns false if it must fail in its turn.
  bool LandEarly() const {
    const uint64_t to = request_.wr.rdma.remote_addr;
    return ((request_.send_flags & IBV_SEND_INLINE) != 0 ||
            Permits(pair_.domain, send_.piece, 0)) &&
           MayUse(to, request_.wr.rdma.rkey, IBV_ACCESS_REMOTE_WRITE) &&
           CopyToPeer(to);
  }

 private:
  Result Write() {
    if (send_.has_landed) return IBV_WC_SUCCESS;
    const bool notifies = request_.opcode == IBV_WR_RDMA_WRITE_WITH_IMM;
    const uint64_t to = request_.wr.rdma.remote_addr;
    if (!MayUse(to, request_.wr.rdma.rkey, IBV_ACCESS_REMOTE_WRITE)) {
      return Refuse(IBV_WC_REM_ACCESS_ERR);
    }
    if (notifies && !HasReceive()) return std::nullopt;
    if (!CopyToPeer(to)) return IBV_WC_RETRY_EXC_ERR;
    if (notifies) Deliver(TakeReceive().id, IBV_WC_RECV_RDMA_WITH_IMM);
    return IBV_WC_SUCCESS;
  }

  Result Read() {
    const uint64_t from = request_.wr.rdma.remote_addr;
    if (!MayUse(from, request_.wr.rdma.rkey, IBV_ACCESS_REMOTE_READ)) {
      return Refuse(IBV_WC_REM_ACCESS_ERR);
    }
    return CopyFromPeer(from) ? IBV_WC_SUCCESS : IBV_WC_RETRY_EXC_ERR;
  }

  Result Message() {
    if (!HasReceive()) return std::nullopt;
    const Receive receive = TakeReceive();
    const uint32_t domain =
        shared() != nullptr ? shared()->domain : peer_.domain;
    if (receive.piece.length < send_.piece.length ||
        !Permits(domain, receive.piece, IBV_ACCESS_LOCAL_WRITE)) {
      Complete(peer_.receive_completions,
               CompletionOf(peer_, receive.id, IBV_WC_LOC_PROT_ERR));
      return Refuse(IBV_WC_REM_OP_ERR);
    }
    if (!CopyToPeer(receive.piece.addr)) return IBV_WC_RETRY_EXC_ERR;
    Deliver(receive.id, IBV_WC_RECV);
    return IBV_WC_SUCCESS;
  }

  // Both the peer's queue pair and its region must grant the right.
  bool MayUse(uint64_t address, uint32_t key, unsigned access) const {
    return (peer_.attributes.qp_access_flags & access) != 0 &&
           Permits(peer_.domain,
                   {.addr = address, .length = send_.piece.length, .lkey = key},
                   access);
  }

  ibv_wc_status Refuse(ibv_wc_status status) {
    Break(peer_);
    ReportOfPair(peer_, IBV_EVENT_QP_ACCESS_ERR);
    return status;
  }

  bool CopyToPeer(uint64_t to) const {
    const bool is_inline = (request_.send_flags & IBV_SEND_INLINE) != 0;
    return CopyBytes(peer_.process, to, is_inline ? getpid() : pair_.process,
                     is_inline
                         ? reinterpret_cast<uint64_t>(send_.inlined.data())
                         : send_.piece.addr,
                     send_.piece.length);
  }
  bool CopyFromPeer(uint64_t from) const {
    return CopyBytes(pair_.process, send_.piece.addr, peer_.process, from,
                     send_.piece.length);
  }

  SharedQueue* shared() const {
    return peer_.shared_queue < 0
               ? nullptr
               : &TheNetwork().shared_queues[peer_.shared_queue];
  }
  bool HasReceive() const {
    return (shared() != nullptr ? shared()->receives.size
                                : peer_.receives.size) > 0;
  }
  Receive TakeReceive() {
    return shared() != nullptr ? shared()->receives.Pop()
                               : peer_.receives.Pop();
  }
  void Deliver(uint64_t id, ibv_wc_opcode opcode) const {
    ibv_wc completion = CompletionOf(peer_, id, IBV_WC_SUCCESS);
    completion.opcode = DeviceOf(peer_).profile.receive_opcode.value_or(opcode);
    completion.byte_len = send_.piece.length;
    if (request_.opcode != IBV_WR_SEND) {
      completion.wc_flags = IBV_WC_WITH_IMM;
      completion.imm_data = request_.imm_data;
    }
    Complete(peer_.receive_completions, completion);
  }

  Pair& pair_;
  Pair& peer_;
  const Send& send_;
  const ibv_send_wr& request_;
};

// The data travels one way, and an empty request or acknowledgement the other.
bool IsDropped(const Pair& pair, const Pair& peer, const Send& send) {
  const uint32_t bytes =
      std::min(send.piece.length, 128U << pair.attributes.path_mtu);
  const bool is_read = send.request.opcode == IBV_WR_RDMA_READ;
  return (is_read ? 0 : bytes) >= DeviceOf(peer).profile.drops_from_bytes ||
         (is_read ? bytes : 0) >= DeviceOf(pair).profile.drops_from_bytes;
}

Result RetryLater(Pair& pair) {
  const int64_t now_ns = NowNs();
  const int64_t timeout_ns = int64_t{4096} << pair.attributes.timeout;
  if (pair.dropped_since_ns == 0) pair.dropped_since_ns = now_ns;
  if (now_ns - pair.dropped_since_ns >=
      timeout_ns * (pair.attributes.retry_cnt + 1)) {
    return IBV_WC_RETRY_EXC_ERR;
  }
  CompletionQueue& queue =
      TheNetwork().completion_queues[pair.send_completions];
  if (queue.resend_at_ns == 0) queue.resend_at_ns = now_ns + timeout_ns;
  return std::nullopt;
}

bool Overlap(const Send& a, const Send& b) {
  const uint64_t at_a = a.request.wr.rdma.remote_addr;
  const uint64_t at_b = b.request.wr.rdma.remote_addr;
  return at_a < at_b + b.piece.length && at_b < at_a + a.piece.length;
}

// Lets later WRITEs pass `first`, the oldest send. Other requests and WRITEs to
// the same bytes keep their order. Returns true while `first` is late.
bool IsLate(Pair& pair, Pair& peer, Send& first) {
  Device& device = DeviceOf(pair);
  const Profile& profile = device.profile;
  if (profile.late_write_ms == 0 || first.has_landed ||
      first.request.opcode != IBV_WR_RDMA_WRITE) {
    return false;
  }
  bool is_passed = false;
  for (uint32_t i = 1; i < pair.sends.size; ++i) {
    Send& next = pair.sends[i];
    if (next.has_landed) continue;
    if (next.request.opcode != IBV_WR_RDMA_WRITE || Overlap(first, next) ||
        !Transfer(pair, peer, next).LandEarly()) {
      break;
    }
    next.has_landed = is_passed = true;
  }
  if (is_passed && first.late_until_ns == 0) {
    const bool is_lost =
        ++device.passed_writes % profile.late_write_period == 0;
    first.late_until_ns =
        NowNs() + (is_lost ? int64_t{profile.late_write_ms} * 1'000'000 : 0);
  }
  if (NowNs() >= first.late_until_ns) return false;
  CompletionQueue& queue =
      TheNetwork().completion_queues[pair.send_completions];
  if (queue.resend_at_ns == 0) queue.resend_at_ns = first.late_until_ns;
  return true;
}

Result Execute(Pair& pair, Send& send) {
  const ibv_wr_opcode opcode = send.request.opcode;
  const bool lands_here = opcode == IBV_WR_RDMA_READ;
  if ((lands_here || (send.request.send_flags & IBV_SEND_INLINE) == 0) &&
      !Permits(pair.domain, send.piece,
               lands_here ? IBV_ACCESS_LOCAL_WRITE : 0)) {
    return IBV_WC_LOC_PROT_ERR;
  }
  Pair* const peer = FindPeer(pair);
  if (peer == nullptr || peer->attributes.qp_state == IBV_QPS_ERR) {
    return IBV_WC_RETRY_EXC_ERR;
  }
  if (peer->attributes.qp_state < IBV_QPS_RTR) return std::nullopt;
  if (!Reaches(pair, *peer) || !Reaches(*peer, pair) ||
      peer->attributes.dest_qp_num != pair.number ||
      peer->attributes.rq_psn != pair.attributes.sq_psn) {
    return IBV_WC_RETRY_EXC_ERR;
  }
  if (IsDropped(pair, *peer, send)) return RetryLater(pair);
  pair.dropped_since_ns = 0;
  if (IsLate(pair, *peer, send)) return std::nullopt;
  return Transfer(pair, *peer, send).Run();
}

}  // namespace

void Transmit(Pair& pair) {
  if (pair.attributes.qp_state == IBV_QPS_ERR) Break(pair);
  while (pair.sends.size > 0 && !DeviceOf(pair).has_failed) {
    const Result result = Execute(pair, pair.sends[0]);
    if (!result) return;
    const ibv_send_wr request = pair.sends.Pop().request;
    const bool has_failed = *result != IBV_WC_SUCCESS;
    if (has_failed || (request.send_flags & IBV_SEND_SIGNALED) != 0) {
      Complete(pair.send_completions,
               CompletionOf(pair, request.wr_id, *result));
      pair.used_slots = pair.sends.size;
    }
    if (has_failed) Break(pair);
  }
}

void LetPeerTransmit(const Pair& pair) {
  Pair* const peer = FindPeer(pair);
  if (peer != nullptr && peer->sends.size > 0) Transmit(*peer);
}

void ResendDropped(uint32_t completion_queue) {
  TheNetwork().completion_queues[completion_queue].resend_at_ns = 0;
  for (Pair& pair : TheNetwork().pairs) {
    if (pair.process != 0 && pair.send_completions == completion_queue &&
        pair.sends.size > 0) {
      Transmit(pair);
    }
  }
}

void Break(Pair& pair) {
  const bool was_working = pair.attributes.qp_state != IBV_QPS_ERR;
  pair.attributes.qp_state = IBV_QPS_ERR;
  while (pair.sends.size > 0) {
    Complete(pair.send_completions,
             CompletionOf(pair, pair.sends.Pop().request.wr_id,
                          IBV_WC_WR_FLUSH_ERR));
  }
  if (!DeviceOf(pair).profile.flushes_late) {
    FlushReceives(pair);
    return;
  }
  if (was_working && pair.shared_queue >= 0) {
    // A message was just arriving.
    auto& shared = TheNetwork().shared_queues[pair.shared_queue].receives;
    if (shared.size > 0) pair.receives.Push(shared.Pop());
  }
  CompletionQueue& queue =
      TheNetwork().completion_queues[pair.receive_completions];
  queue.polls_until_flush = kPollsUntilLateFlush;
  queue.needs_look.store(true, std::memory_order_release);
}

void FlushLateReceives(uint32_t completion_queue) {
  for (Pair& pair : TheNetwork().pairs) {
    if (pair.process == 0 || pair.receive_completions != completion_queue ||
        pair.attributes.qp_state != IBV_QPS_ERR || pair.receives.size == 0) {
      continue;
    }
    FlushReceives(pair);
    if (pair.shared_queue >= 0) {
      ReportOfPair(pair, IBV_EVENT_QP_LAST_WQE_REACHED);
    }
  }
}

void FailDevice(Device& device) {
  device.has_failed = true;
  ibv_async_event event = {};
  event.event_type = IBV_EVENT_DEVICE_FATAL;
  Report(device, event);
}

}  // namespace whale::fabric::verbs::mock
