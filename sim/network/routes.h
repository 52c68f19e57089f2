// A fault: the round trip to a server changes, to at most 300 ms.
//
// Thread-safety: none. Ownership: the cluster outlives it.
#ifndef WHALE_SIM_NETWORK_ROUTES_H_
#define WHALE_SIM_NETWORK_ROUTES_H_

#include <cstdint>

#include "absl/strings/str_cat.h"
#include "common/prng.h"
#include "common/rare_branch.h"
#include "sim/cluster.h"
#include "sim/pick.h"

namespace whale::sim {

class Routes {
 public:
  Routes(Cluster* cluster, uint64_t seed)
      : cluster_(cluster), random_(seed ^ 0x726f75746573) {}

  void Start() { Change(); }
  // The delays stay, because they are no reason for anything to fail.
  void Stop() { is_stopped_ = true; }
  void Shorten() {
    for (size_t i = 0; i < cluster_->server_count(); ++i) {
      cluster_->network().links().SetDistance(cluster_->server(i).node(), 0);
    }
  }

 private:
  void Change() {
    if (is_stopped_) return;
    const uint32_t node =
        cluster_->server(random_.Below(cluster_->server_count())).node();
    const auto ms = Pick<int64_t>(random_, {0, 0, 2, 25, 80, 150, 300});
    RareBranch<"fault: change-delays">();
    cluster_->world().Trace(absl::StrCat("fault: a round trip to server ", node,
                                         " takes ", ms, " ms"));
    cluster_->network().links().SetDistance(node, ms * kMillisecond / 2);
    cluster_->world().After(static_cast<int64_t>(random_.Below(10 * kSecond)),
                            [this] { Change(); });
  }

  Cluster* const cluster_;
  Prng random_;
  bool is_stopped_ = false;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_NETWORK_ROUTES_H_
