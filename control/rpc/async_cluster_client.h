// A ClusterClient whose calls do not wait.
//
// One thread asks for maps, which may take long, and another one makes all
// other calls. Callbacks run on these threads, in the order of the calls.
#ifndef WHALE_CONTROL_RPC_ASYNC_CLUSTER_CLIENT_H_
#define WHALE_CONTROL_RPC_ASYNC_CLUSTER_CLIENT_H_

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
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
  // Runs what it is given, one after the other.
  class Lane {
   public:
    Lane();
    void Add(absl::AnyInvocable<void()> call);
    // Runs what is left, and ends.
    void Finish();

   private:
    void Run();

    std::mutex mutex_;
    std::condition_variable added_;
    std::deque<absl::AnyInvocable<void()>> calls_;  // guarded by mutex_
    bool finishing_ = false;                        // guarded by mutex_
    std::thread thread_;
  };

  const std::unique_ptr<ClusterClient> client_;
  Lane maps_;
  Lane others_;
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_ASYNC_CLUSTER_CLIENT_H_
