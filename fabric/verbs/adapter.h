// An open device, with all that the connections of one fabric share: the port,
// the completion queue, the protection domains and the registered memory.
//
// A server has two protection domains. The queue pairs of clients are in the
// second, where no memory has remote rights. WRITEs of large values read the
// log in place, so the pool is registered there once more: read-only, for the
// local end alone. No key lets a client read or write it.
//
// Thread-safety: none. Ownership: queue pairs are destroyed before this.
#ifndef WHALE_FABRIC_VERBS_ADAPTER_H_
#define WHALE_FABRIC_VERBS_ADAPTER_H_

#include <infiniband/verbs.h>

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "fabric/fabric.h"
#include "fabric/verbs/flush_choice.h"
#include "fabric/verbs/handles.h"
#include "fabric/verbs/queue_pair.h"
#include "fabric/verbs/regions.h"
#include "fabric/verbs/verbs_fabric.h"

namespace whale::fabric::verbs {

class Adapter {
 public:
  // `options` outlive the result. Errors: as CreateVerbsFabric.
  static absl::StatusOr<std::unique_ptr<Adapter>> Open(
      const VerbsOptions* options);
  ~Adapter();
  Adapter(const Adapter&) = delete;
  Adapter& operator=(const Adapter&) = delete;

  ibv_context* context() const { return context_.get(); }
  ibv_cq* completions() const { return completions_.get(); }
  // Readable when the completion queue was armed and has an entry.
  int completion_descriptor() const { return channel_->fd; }
  // Makes that descriptor unreadable again.
  void TakeCompletionEvents();

  const PortChoice& choice() const { return config_.choice; }
  uint32_t mtu_bytes() const { return config_.mtu_bytes; }
  // Of the longest inline request; at least kMaxInlineBytes.
  uint32_t inline_bytes() const { return config_.inline_bytes; }
  // "mlx5_0 port 1, RoCE v2, GID 3 (10.0.0.1), MTU 4096".
  std::string path() const;
  // At most as many as the options ask for.
  uint32_t max_connections() const { return max_connections_; }
  const FlushCapabilities& flush() const { return flush_; }

  QueuePairConfig ConfigFor(bool is_client) const;
  const Regions& RegionsFor(bool is_client) const;

  absl::Status Register(RegionId id, const Memory& memory,
                        const Access& access);
  void Deregister(RegionId id);
  // Errors: as TryOnDemandPaging.
  absl::Status CheckOnDemandPaging() const;

  // Reads the port's addresses and partitions again. Errors: kNotFound (they
  // may return), kUnavailable (the port is gone, or has another address).
  absl::Status RefreshPort();

 private:
  struct Domain {
    DomainHandle handle;
    std::unique_ptr<Regions> regions;
  };

  explicit Adapter(const VerbsOptions* options) : options_(options) {}

  absl::Status OpenDevice();
  absl::Status MakeDomain(uint64_t flush_access, Domain* domain);
  absl::Status MakeQueues();
  absl::Status RegisterForServers(RegionId id, const Memory& memory,
                                  const Access& access);
  const Domain& DomainFor(bool is_client) const;

  const VerbsOptions* const options_;
  // In the order in which the device's objects depend on each other.
  ContextHandle context_;
  Domain servers_;
  Domain clients_;  // without a handle if they share that of the servers
  ChannelHandle channel_;
  CompletionQueueHandle completions_;
  uint32_t unacknowledged_ = 0;  // events of the channel

  QueuePairConfig config_;  // for servers
  PortChoice first_choice_;
  FlushCapabilities flush_;
  uint32_t max_connections_ = 0;
};

}  // namespace whale::fabric::verbs

#endif  // WHALE_FABRIC_VERBS_ADAPTER_H_
