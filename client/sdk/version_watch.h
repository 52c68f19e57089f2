// Waits, on a thread of its own, until the cluster's version is raised.
//
// A raise changes no epoch, so no reply of a server makes a client fetch the
// new map. Only clients of a cluster that can still be raised need a watch.
//
// Thread-safety: `on_raised` runs on the watch's thread, and not after the
// destructor has returned.
#ifndef WHALE_CLIENT_SDK_VERSION_WATCH_H_
#define WHALE_CLIENT_SDK_VERSION_WATCH_H_

#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "control/rpc/cluster_client.h"
#include "proto/control.pb.h"

namespace whale::client {

class VersionWatch {
 public:
  // Calls `on_raised` with each map that has a higher cluster version than the
  // one before, until that is the newest which this release speaks.
  VersionWatch(const std::vector<std::string>& coordinators,
               const control::ClientSecurity& security,
               const proto::ClusterMap& known,
               absl::AnyInvocable<void(proto::ClusterMap)> on_raised);
  ~VersionWatch();

 private:
  void Run(uint32_t cluster_version, uint64_t map_version);
  // Returns false if the watch is ending.
  bool Pause();

  control::ClusterClient coordinator_;
  absl::AnyInvocable<void(proto::ClusterMap)> on_raised_;
  std::mutex mutex_;
  std::condition_variable ending_;
  bool is_ending_ = false;  // guarded by mutex_
  std::thread thread_;      // last: it uses the rest
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_SDK_VERSION_WATCH_H_
