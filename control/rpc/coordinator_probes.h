// Asks the coordinators that a server was given whether they run, and on which
// store. Only the status uses the result.
//
// Thread-safety: AddTo from any thread.
#ifndef WHALE_CONTROL_RPC_COORDINATOR_PROBES_H_
#define WHALE_CONTROL_RPC_COORDINATOR_PROBES_H_

#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "control/rpc/leader_search.h"
#include "control/rpc/repeater.h"
#include "proto/control.pb.h"

namespace whale::control {

class CoordinatorProbes {
 public:
  CoordinatorProbes(const std::vector<std::string>& addresses,
                    const ClientSecurity& security)
      : calls_(security) {
    for (const std::string& address :
         std::set(addresses.begin(), addresses.end())) {
      probes_.emplace_back().set_address(address);
    }
    if (probes_.size() > 1) repeater_.emplace(kPause, [this] { Probe(); });
  }
  ~CoordinatorProbes() { calls_.Cancel(); }

  void AddTo(proto::ServerReport* report) const {
    const std::lock_guard lock(mutex_);
    report->mutable_coordinators()->Add(probes_.begin(), probes_.end());
  }

 private:
  static constexpr absl::Duration kPause = absl::Seconds(2);

  void Probe() {
    std::vector<proto::CoordinatorProbe> probes = probes_;
    for (proto::CoordinatorProbe& probe : probes) {
      proto::LeaderReply reply;
      bool refuses_token = false;
      const bool replies =
          calls_.Replies(probe.address(), kPause, &reply, &refuses_token);
      if (replies) missed_.erase(probe.address());
      probe.set_is_silent(!replies && !missed_.insert(probe.address()).second);
      *probe.mutable_roster() = reply.roster();
      // One missed probe says nothing yet.
      if (!replies) continue;
      *probe.mutable_access() = reply.access();
      probe.set_refuses_token(refuses_token);
    }
    const std::lock_guard lock(mutex_);
    probes_.swap(probes);
  }

  LeaderCalls calls_;
  std::set<std::string> missed_;  // their last probe
  mutable std::mutex mutex_;
  // Only the repeater writes it, with mutex_.
  std::vector<proto::CoordinatorProbe> probes_;
  std::optional<Repeater> repeater_;  // last: uses all of the above
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_COORDINATOR_PROBES_H_
