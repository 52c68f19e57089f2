// The gateway's own line to the coordinator, on a thread of its own.
//
// Once a second, the monitor asks whether the tokens in use are still valid and
// whether the cluster is still the same one. It also reports the gateway's
// counters for the status, and tells the sentinel when another gateway is gone.
// It keeps the facts about eviction up to date. A coordinator that does not
// answer changes nothing.
//
// Thread-safety: all functions from any thread. Ownership: the facts outlive
// the monitor.
#ifndef WHALE_GATEWAY_SERVER_MONITOR_H_
#define WHALE_GATEWAY_SERVER_MONITOR_H_

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "control/rpc/security.h"
#include "gateway/state/facts.h"
#include "proto/control.pb.h"
#include "whale/client.h"

namespace whale::gateway {

class Monitor {
 public:
  // `address`: on which the gateway listens.
  Monitor(ClientOptions cluster,
          std::shared_ptr<control::TokenSource> token_source,
          std::string address, Facts* facts);
  ~Monitor() { Leave(); }

  // Ends the thread, and tells the coordinator that the gateway leaves. Only
  // the owner calls it.
  void Leave();

  // The coordinator has just accepted this token. Empty: the gateway's own.
  void Watch(const std::string& token);
  // Returns false if the coordinator must be asked about the token.
  bool IsValid(const std::string& token) const;
  // Another cluster serves at the coordinators' address, for example after a
  // restore, or this one was put back to a snapshot. Clients of the store
  // cannot follow it.
  bool is_cluster_replaced() const { return is_cluster_replaced_; }

 private:
  struct Caller;

  control::ClientSecurity SecurityWith(const std::string& token) const;
  void Run();
  // Returns false if the coordinator does not answer.
  bool CheckToken(Caller* caller);
  void Report(Caller* caller, bool is_leaving);
  void RenewIdAfterOutage(Caller* caller);
  void ReadStatusIfNeeded(Caller* caller);
  void LookForLostGateways(const proto::ClusterStatus& status);

  const ClientOptions cluster_;
  const std::shared_ptr<control::TokenSource> token_source_;  // may be null
  const std::string address_;
  Facts* const facts_;
  std::atomic<bool> is_cluster_replaced_ = false;
  // Owned by the thread.
  uint64_t id_;
  uint64_t outages_ = 0;  // of the readiness, when `id_` was chosen
  std::map<uint64_t, std::string> others_;  // addresses of live gateways, by id
  proto::ClusterMap known_;                 // the newest map
  std::chrono::steady_clock::time_point count_evictions_at_;
  std::optional<std::string> report_token_;  // of the last report

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<std::shared_ptr<Caller>> callers_;  // guarded by mutex_
  bool is_due_ = false;                           // guarded by mutex_
  bool is_stopping_ = false;                      // guarded by mutex_
  std::thread thread_;                            // last: it uses the rest
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_SERVER_MONITOR_H_
