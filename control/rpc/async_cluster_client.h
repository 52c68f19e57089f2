// A ClusterClient whose calls do not wait.
//
// One thread asks for maps, which may take long, and another one makes all
// other calls. Callbacks run on these threads, in the order of the calls. At
// the limit of threads, a call waits after all, and runs its callback itself.
#ifndef WHALE_CONTROL_RPC_ASYNC_CLUSTER_CLIENT_H_
#define WHALE_CONTROL_RPC_ASYNC_CLUSTER_CLIENT_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "common/job_thread.h"
#include "control/rpc/cluster_client.h"
#include "control/rpc/security.h"
#include "proto/control.pb.h"

namespace whale::control {

class AsyncClusterClient {
 public:
  explicit AsyncClusterClient(const std::vector<std::string>& coordinators,
                              const ClientSecurity& security = {});
  // Takes over the connections of `client`.
  explicit AsyncClusterClient(std::unique_ptr<ClusterClient> client);
  // Calls not yet finished are cancelled; their callbacks run before this
  // returns.
  ~AsyncClusterClient();

  void GetMap(uint64_t known_version, absl::Duration wait,
              absl::Duration timeout,
              absl::AnyInvocable<void(absl::StatusOr<proto::ClusterMap>)> done);
  void GetTicket(
      proto::GetTicketRequest request, absl::Duration timeout,
      absl::AnyInvocable<void(absl::StatusOr<proto::TicketReply>)> done);

 private:
  const std::unique_ptr<ClusterClient> client_;
  // Most clients make no call for a long time, and need no thread until then.
  JobThread maps_{JobThread::Start::kWithFirstJob};
  JobThread others_{JobThread::Start::kWithFirstJob};
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_ASYNC_CLUSTER_CLIENT_H_
