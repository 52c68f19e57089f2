// Lets the clients of one process share a request for the next map.
//
// After a failover, all of them want it at once. gRPC polls from one thread per
// process, which hundreds of calls starve until they time out and come again.
//
// Thread-safety: all functions from any thread.
#ifndef WHALE_CLIENT_SDK_MAP_POOL_H_
#define WHALE_CLIENT_SDK_MAP_POOL_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "absl/status/statusor.h"
#include "proto/control.pb.h"

namespace whale::client {

class MapPool {
 public:
  using Reply = absl::StatusOr<proto::ClusterMap>;
  // Runs under the pool's lock.
  using Done = std::function<void(const Reply&)>;

  // `name` is equal for clients with the same coordinators and credentials.
  static std::shared_ptr<MapPool> Of(const std::string& name);

  // Waits for a map other than `known_version`. Returns true if the caller has
  // to ask for it, and then to call Finish.
  bool Join(const void* client, uint64_t known_version, Done done);
  void Finish(uint64_t known_version, const Reply& reply);
  // Afterwards no callback of the client runs.
  void Leave(const void* client);

 private:
  std::mutex mutex_;
  std::map<uint64_t, std::map<const void*, Done>>
      waiting_;  // guarded by mutex_
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_SDK_MAP_POOL_H_
