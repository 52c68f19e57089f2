// Finds out which members of etcd run, which of them this process reaches, and
// whether they accept writes. It writes nothing.
//
// etcd lists its members without their health, and their client ports are often
// on loopback. So those that no endpoint leads to are asked for their version,
// at their peer port if need be.
//
// Thread-safety: Probe from any thread. Ownership: `client` outlives it.
#ifndef WHALE_CONTROL_STORE_ETCD_MEMBERS_H_
#define WHALE_CONTROL_STORE_ETCD_MEMBERS_H_

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "control/store/etcd_client.h"
#include "control/store/http_client.h"
#include "proto/control.pb.h"

namespace whale::control {

class EtcdMembers {
 public:
  EtcdMembers(EtcdClient* client, TlsFiles tls)
      : client_(client), tls_(std::move(tls)) {}

  // Errors: as EtcdClient.
  absl::StatusOr<std::vector<proto::StoreMember>> Probe();

 private:
  struct Quota {
    int64_t bytes = 0;  // 0: not known
    absl::Time read_at = absl::InfinitePast();
  };
  std::string TroubleOf(const std::string& url,
                        const etcdserverpb::StatusResponse& status);
  // Before 3.6, only etcd's metrics have it.
  int64_t QuotaBytes(const std::string& url);

  EtcdClient* const client_;
  const TlsFiles tls_;
  HttpClient http_;
  std::mutex mutex_;
  std::map<std::string, Quota> quotas_;  // by URL; guarded by mutex_
};

// See StoredCoordinator.only_store_host.
std::string OnlyStoreHost(const EtcdAddress& address);

}  // namespace whale::control

#endif  // WHALE_CONTROL_STORE_ETCD_MEMBERS_H_
