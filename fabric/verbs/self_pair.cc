#include "fabric/verbs/self_pair.h"

#include <cerrno>

#include "common/clock.h"
#include "common/status_macros.h"
#include "fabric/shared_memory.h"
#include "fabric/verbs/setup_message.h"

namespace whale::fabric::verbs {
namespace {

constexpr int64_t kSelfPairPatienceNs = 2'000'000'000;

}  // namespace

absl::StatusOr<SelfPair> SelfPair::Connect(ibv_context* context,
                                           QueuePairConfig config,
                                           const VerbsOptions& options) {
  SelfPair self;
  self.completions_.reset(
      ibv_create_cq(context, static_cast<int>(2 * config.send_requests),
                    nullptr, nullptr, 0));
  if (self.completions_ == nullptr)
    return VerbsError("completion queue", errno);
  config.completions = self.completions_.get();
  WHALE_ASSIGN_OR_RETURN(self.sender_, MakeQueuePair(config));
  WHALE_ASSIGN_OR_RETURN(self.owner_, MakeQueuePair(config));
  const Partition partition = config.choice.first_partition();
  const auto connect = [&](ibv_qp* pair, const ibv_qp& peer) {
    return ConnectQueuePair(pair, config, options,
                            SetupOf(peer, config, partition), partition, 0);
  };
  WHALE_RETURN_IF_ERROR(connect(self.owner_.get(), *self.sender_));
  WHALE_RETURN_IF_ERROR(connect(self.sender_.get(), *self.owner_));
  return self;
}

absl::StatusOr<ibv_wc_status> SelfPair::Do(ibv_wr_opcode opcode,
                                           const ibv_sge& local,
                                           const std::byte* remote,
                                           uint32_t remote_key) {
  ibv_sge piece = local;
  ibv_send_wr request = {};
  request.sg_list = &piece;
  request.num_sge = 1;
  request.opcode = opcode;
  request.send_flags = IBV_SEND_SIGNALED;
  request.wr.rdma.remote_addr = reinterpret_cast<uint64_t>(remote);
  request.wr.rdma.rkey = remote_key;
  ibv_send_wr* bad = nullptr;
  const int error = ibv_post_send(sender_.get(), &request, &bad);
  if (error != 0) return VerbsError("post", error);
  const int64_t until_ns = BootClock().NowNs() + kSelfPairPatienceNs;
  ibv_wc done = {};
  int count = 0;
  while ((count = ibv_poll_cq(completions_.get(), 1, &done)) == 0) {
    if (BootClock().NowNs() > until_ns) return VerbsError("request", ETIMEDOUT);
  }
  if (count < 0) return VerbsError("poll", EIO);
  return done.status;
}

absl::Status CheckThatRightsHold(ibv_context* context,
                                 const QueuePairConfig& config,
                                 const VerbsOptions& options) {
  constexpr uint32_t kBytes = 64;
  WHALE_ASSIGN_OR_RETURN(const SharedMemory memory,
                         SharedMemory::CreatePrivate(4096));
  const MemoryHandle region(ibv_reg_mr(config.domain, memory.data(), 2 * kBytes,
                                       IBV_ACCESS_LOCAL_WRITE |
                                           IBV_ACCESS_REMOTE_READ |
                                           IBV_ACCESS_REMOTE_WRITE));
  if (region == nullptr) return VerbsError("memory", errno);
  const ibv_sge local = {.addr = reinterpret_cast<uint64_t>(memory.data()),
                         .length = kBytes,
                         .lkey = region->lkey};
  for (const ibv_wr_opcode opcode : {IBV_WR_RDMA_READ, IBV_WR_RDMA_WRITE}) {
    // A refusal breaks the pair.
    WHALE_ASSIGN_OR_RETURN(SelfPair self,
                           SelfPair::Connect(context, config, options));
    WHALE_ASSIGN_OR_RETURN(
        const ibv_wc_status status,
        self.Do(opcode, local, memory.data() + kBytes, region->rkey));
    if (status != IBV_WC_SUCCESS) continue;
    return absl::FailedPreconditionError(
        "verbs: this NIC serves one-sided requests on queue pairs without "
        "rights, so with client-domain=shared only a 32-bit key would keep "
        "clients from the pool; leave that setting out, or use --fabric "
        "verbs+tcp");
  }
  return absl::OkStatus();
}

}  // namespace whale::fabric::verbs
