// The client of whale/whale.h: the C++ SDK's, and the results that wait for
// whale_take().
#ifndef WHALE_CLIENT_C_CLIENT_H_
#define WHALE_CLIENT_C_CLIENT_H_

#include <map>
#include <memory>
#include <optional>

#include "absl/functional/any_invocable.h"
#include "absl/time/time.h"
#include "client/c/lanes.h"
#include "client/c/request.h"
#include "client/c/result.h"
#include "client/shared/forks.h"
#include "client/shared/sharing.h"
#include "whale/client.h"

namespace whale::c {

using client::HasInheritedClients;
using client::OpenClient;

}  // namespace whale::c

// Thread-safety: as whale::Client, or as whale::SharedClient if it is shared.
// Then another thread may close it while a call waits, so a call uses nothing
// of it after its wait.
struct whale_client {
  whale_client() = default;
  ~whale_client();
  whale_client(const whale_client&) = delete;
  whale_client& operator=(const whale_client&) = delete;

  void Use(std::unique_ptr<whale::Client> connected, bool is_shared);

  // Runs an operation to its end.
  void Run(const whale::c::Request& request, whale::c::Result* result);
  // These start an operation. Its result goes to its callback, or waits for
  // whale_take().
  void Start(const whale::c::Request& request,
             std::unique_ptr<whale::c::Result> result);
  void Start(absl::AnyInvocable<void(whale::Client::WaitDone)> start,
             std::unique_ptr<whale::c::Result> result);

  // As whale_cancel(). If the client is shared, it is only for tasks.
  void Cancel(const void* context);

  // Makes a blocking call of the SDK by `run(client)`; or, if the client is
  // shared, by its asynchronous form `start(client, done)`.
  template <typename Reply, typename Blocking, typename Asynchronous>
  Reply Await(Blocking run, Asynchronous start) {
    if (sharing == nullptr) return run(driven);
    return sharing->Await<Reply>(start);
  }
  // The same for a call that does not wait.
  template <typename Reply, typename Function>
  Reply Call(Function function) {
    if (sharing == nullptr) return function(driven);
    return sharing->Call<Reply>(function);
  }

  std::optional<whale::c::OpenClient> open{std::in_place};
  absl::Duration timeout;
  // Of `sdk` or `sharing`. The second is only for tasks.
  whale::Client* driven = nullptr;
  // The unfinished writes of many keys, by their context. Only for tasks.
  std::multimap<const void*, whale::client::BulkWrite*> bulk_writes;

  // If it is not shared.
  whale_cluster_info cluster = {};  // of the last whale_cluster()
  whale::c::Results results;
  // Polls that are running, one in a callback of another. A callback may close
  // the client, which then ends with the outermost poll.
  int polls = 0;
  bool is_closed = false;
  std::unique_ptr<whale::Client> sdk;

  // If it is shared.
  std::unique_ptr<whale::client::Sharing> sharing;
  std::optional<whale::c::Lanes> lanes;
};

#endif  // WHALE_CLIENT_C_CLIENT_H_
