#include "fabric/verbs/adapter.h"

#include <fcntl.h>
#include <sys/resource.h>

#include <algorithm>
#include <cerrno>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "common/status_macros.h"
#include "fabric/verbs/device.h"
#include "fabric/verbs/native_flush.h"
#include "fabric/verbs/notices.h"
#include "fabric/verbs/on_demand.h"

namespace whale::fabric::verbs {
namespace {

constexpr uint32_t kReadDepthWanted = 16;
constexpr uint32_t kMostConnections = 1 << 14;  // a slot has 15 bits
// Acknowledging takes a lock: many at once.
constexpr uint32_t kEventsPerAcknowledgment = 64;

ContextHandle OpenByName(const std::string& name) {
  int count = 0;
  ibv_device** devices = ibv_get_device_list(&count);
  if (devices == nullptr) return nullptr;
  const absl::Cleanup free_list = [&] { ibv_free_device_list(devices); };
  for (int i = 0; i < count; ++i) {
    if (name == ibv_get_device_name(devices[i])) {
      return ContextHandle(ibv_open_device(devices[i]));
    }
  }
  return nullptr;
}

absl::Status MakeNonBlocking(int fd) {
  const int flags = fcntl(fd, F_GETFL);
  if (flags < 0 || fcntl(fd, F_SETFL, flags | O_NONBLOCK) != 0) {
    return VerbsError("fcntl of a device's descriptor", errno);
  }
  return absl::OkStatus();
}

// Queues and registered memory count against it. If that fails, they say so.
void RaiseLockedMemoryLimit() {
  rlimit limit{};
  if (getrlimit(RLIMIT_MEMLOCK, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  setrlimit(RLIMIT_MEMLOCK, &limit);
}

// An inline message saves the NIC a read over PCIe. No query tells a device's
// limit, so this tries. With 220 bytes, a request of mlx5 takes 256.
absl::StatusOr<uint32_t> FindInlineBytes(QueuePairConfig config) {
  for (const uint32_t bytes : {220, 160, 128, 96}) {
    config.inline_bytes = bytes;
    if (MakeQueuePair(config).ok()) return bytes;
  }
  // Cells are always posted inline, so no connection would work with less.
  config.inline_bytes = kMaxInlineBytes;
  WHALE_RETURN_IF_ERROR(MakeQueuePair(config).status());
  return config.inline_bytes;
}

}  // namespace

absl::StatusOr<std::unique_ptr<Adapter>> Adapter::Open(
    const VerbsOptions* options) {
  RaiseLockedMemoryLimit();
  std::unique_ptr<Adapter> adapter(new Adapter(options));
  WHALE_RETURN_IF_ERROR(adapter->OpenDevice());
  WHALE_RETURN_IF_ERROR(adapter->MakeDomain(
      adapter->flush_.native ? FlushAccessFlags(options->flush.durable) : 0,
      &adapter->servers_));
  if (options->serves_clients && options->separate_client_domain) {
    WHALE_RETURN_IF_ERROR(adapter->MakeDomain(0, &adapter->clients_));
  }
  WHALE_RETURN_IF_ERROR(adapter->MakeQueues());
  return adapter;
}

Adapter::~Adapter() {
  if (unacknowledged_ > 0) ibv_ack_cq_events(completions(), unacknowledged_);
}

absl::Status Adapter::OpenDevice() {
  WHALE_ASSIGN_OR_RETURN(const std::vector<Port> ports, ListPorts());
  WHALE_ASSIGN_OR_RETURN(config_.choice, ChoosePort(ports, *options_));
  first_choice_ = config_.choice;
  const std::string doubt = DoubtAbout(config_.choice, ports, *options_);
  if (!doubt.empty() && options_->inform) options_->inform("verbs: " + doubt);
  const Port& port = config_.choice.port;
  context_ = OpenByName(port.device);
  if (context_ == nullptr) {
    return VerbsError(absl::StrCat("open device ", port.device), errno);
  }
  if (options_->mtu_bytes > port.mtu_bytes) {
    return absl::InvalidArgumentError(absl::StrCat(
        "verbs: mtu=", options_->mtu_bytes, ", but ", port.device, " port ",
        port.number, " has ", port.mtu_bytes,
        "; raise that of its network interface, or leave mtu out"));
  }
  config_.mtu_bytes =
      options_->mtu_bytes != 0 ? options_->mtu_bytes : port.mtu_bytes;
  flush_.native = CanFlush(context());
  flush_.needs = options_->flush;
  return MakeNonBlocking(context_->async_fd);
}

absl::Status Adapter::MakeDomain(uint64_t flush_access, Domain* domain) {
  domain->handle.reset(ibv_alloc_pd(context()));
  if (domain->handle == nullptr) return VerbsError("protection domain", errno);
  domain->regions = std::make_unique<Regions>(
      RegionsConfig{.domain = domain->handle.get(),
                    .piece_bytes = options_->registration_piece_bytes,
                    .flush_access = flush_access,
                    .tell_from_bytes = options_->registration_tell_bytes,
                    .try_on_demand = [this] { return CheckOnDemandPaging(); },
                    .inform = options_->inform});
  return absl::OkStatus();
}

// All that may ever be in the completion queue must fit: after an error every
// request has a completion. What the device has too little for limits the
// number of connections.
absl::Status Adapter::MakeQueues() {
  ibv_device_attr device = {};
  const int error = ibv_query_device(context(), &device);
  if (error != 0) return VerbsError("query the device", error);
  const uint32_t sends = options_->send_queue_depth + kMessagesAtOnce +
                         kNoticesAtOnce + kFlushesAtOnce;
  const uint32_t receives = options_->credits + kBuffersWithoutCredit;
  if (std::max(sends, receives) > static_cast<uint32_t>(device.max_qp_wr)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "verbs: a connection needs ", sends, " send and ", receives,
        " receive requests; the device takes ", device.max_qp_wr,
        " of each; use a smaller depth or fewer credits"));
  }
  max_connections_ =
      std::min({options_->max_connections, kMostConnections,
                static_cast<uint32_t>(device.max_cqe) / (sends + receives),
                static_cast<uint32_t>(device.max_qp)});
  if (max_connections_ == 0) {
    return absl::ResourceExhaustedError(
        "verbs: the device's queues are too small for one connection; use "
        "fewer credits or a smaller depth");
  }
  channel_.reset(ibv_create_comp_channel(context()));
  if (channel_ == nullptr) return VerbsError("completion channel", errno);
  WHALE_RETURN_IF_ERROR(MakeNonBlocking(channel_->fd));
  const uint32_t entries = max_connections_ * (sends + receives);
  const uint32_t vector =
      options_->completion_vector %
      static_cast<uint32_t>(std::max(context_->num_comp_vectors, 1));
  completions_.reset(ibv_create_cq(context(), static_cast<int>(entries),
                                   nullptr, channel_.get(),
                                   static_cast<int>(vector)));
  if (completions_ == nullptr) {
    return VerbsError(absl::StrCat("completion queue of ", entries), errno);
  }
  config_.domain = servers_.handle.get();
  config_.completions = completions();
  config_.send_requests = sends;
  config_.receive_requests = receives;
  config_.read_depth = std::min<uint32_t>(
      {kReadDepthWanted, static_cast<uint32_t>(device.max_qp_rd_atom),
       static_cast<uint32_t>(device.max_qp_init_rd_atom)});
  config_.native_flush = flush_.native;
  config_.peer_rights = IBV_ACCESS_REMOTE_WRITE | IBV_ACCESS_REMOTE_READ;
  if (flush_.native) {
    config_.peer_rights |= static_cast<unsigned>(FlushAccessFlags(true));
  }
  WHALE_ASSIGN_OR_RETURN(config_.inline_bytes, FindInlineBytes(config_));
  return absl::OkStatus();
}

void Adapter::TakeCompletionEvents() {
  ibv_cq* queue = nullptr;
  void* user = nullptr;
  while (ibv_get_cq_event(channel_.get(), &queue, &user) == 0) {
    if (++unacknowledged_ == kEventsPerAcknowledgment) {
      ibv_ack_cq_events(completions(), unacknowledged_);
      unacknowledged_ = 0;
    }
  }
}

std::string Adapter::path() const {
  return DescribeChoice(config_.choice, config_.mtu_bytes);
}

const Adapter::Domain& Adapter::DomainFor(bool is_client) const {
  return is_client && clients_.handle != nullptr ? clients_ : servers_;
}

QueuePairConfig Adapter::ConfigFor(bool is_client) const {
  QueuePairConfig config = config_;
  config.domain = DomainFor(is_client).handle.get();
  if (is_client) config.peer_rights = 0;
  return config;
}

const Regions& Adapter::RegionsFor(bool is_client) const {
  return *DomainFor(is_client).regions;
}

absl::Status Adapter::Register(RegionId id, const Memory& memory,
                               const Access& access) {
  if (clients_.handle == nullptr || access.clients == ClientUse::kNone) {
    return RegisterForServers(id, memory, access);
  }
  if (access.clients == ClientUse::kOnly) {
    return clients_.regions->Register(id, memory, IBV_ACCESS_LOCAL_WRITE);
  }
  WHALE_RETURN_IF_ERROR(RegisterForServers(id, memory, access));
  const absl::Status status = clients_.regions->Register(id, memory, 0);
  if (status.ok()) return status;
  servers_.regions->Deregister(id);
  return {status.code(),
          absl::StrCat(status.message(),
                       ". The pool counts twice, because clients have a "
                       "protection domain of their own; with --verbs "
                       "client-domain=shared it counts once")};
}

absl::Status Adapter::RegisterForServers(RegionId id, const Memory& memory,
                                         const Access& access) {
  int flags = access.is_read_only ? 0 : IBV_ACCESS_LOCAL_WRITE;
  if (access.remote_read) flags |= IBV_ACCESS_REMOTE_READ;
  if (access.remote_write) flags |= IBV_ACCESS_REMOTE_WRITE;
  WHALE_RETURN_IF_ERROR(
      servers_.regions->Register(id, memory, flags, access.is_volatile));
  // What cannot be flushed natively must not be promised so: connections that
  // are made from now on choose without.
  if (servers_.regions->flush_refused()) flush_.native = false;
  return absl::OkStatus();
}

void Adapter::Deregister(RegionId id) {
  servers_.regions->Deregister(id);
  if (clients_.regions != nullptr) clients_.regions->Deregister(id);
}

absl::Status Adapter::CheckOnDemandPaging() const {
  return TryOnDemandPaging(context(), config_, *options_);
}

absl::Status Adapter::RefreshPort() {
  for (const Port& port : PortsOf(context())) {
    if (port.number != config_.choice.port.number) continue;
    const auto now = FollowPort(port, config_.choice, *options_);
    if (now.ok()) {
      config_.choice = *now;
    } else if (IsRenumbered(port, first_choice_)) {
      return absl::UnavailableError(
          absl::StrCat(now.status().message(), ", and has another one"));
    }
    return now.status();
  }
  return absl::UnavailableError(
      absl::StrCat("verbs: ", path(), ": the port cannot be queried any more"));
}

}  // namespace whale::fabric::verbs
