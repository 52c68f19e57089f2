// The hosts from which servers were refused lately. Such a server is missing in
// the status, which would otherwise advise to start it.
//
// Thread-safety: all functions from any thread.
#ifndef WHALE_CONTROL_COORDINATOR_REFUSED_SERVERS_H_
#define WHALE_CONTROL_COORDINATOR_REFUSED_SERVERS_H_

#include <chrono>
#include <map>
#include <mutex>
#include <string>

#include "proto/control.pb.h"

namespace whale::control {

class RefusedServers {
 public:
  // `peer`: the caller's address, as gRPC writes it.
  void OnRefused(const std::string& peer, std::string why);
  void OnAdmitted(const std::string& peer);
  // Adds `refused_server_hosts`, and a warning for each cause.
  void AddTo(proto::ClusterStatus* status) const;

 private:
  struct Refusal {
    std::string why;
    std::chrono::steady_clock::time_point shown_until;
  };

  mutable std::mutex mutex_;
  std::map<std::string, Refusal> by_host_;  // guarded by mutex_
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_COORDINATOR_REFUSED_SERVERS_H_
