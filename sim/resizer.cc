#include "sim/resizer.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "control/core/state/policy.h"

namespace whale::sim {

bool LowerPolicyFor(uint32_t replicas, Cluster* cluster) {
  return cluster->coordinator().Ask([replicas](proto::StoredState* state) {
    proto::SetPolicyRequest request;
    request.add_fields("mirrors");
    request.mutable_policy()->set_mirrors(
        std::min(state->policy().mirrors(), replicas - 1));
    // Only then, since it is also the consent to a lone survivor.
    if (replicas < 3 && state->policy().min_replicas() > 1) {
      request.add_fields("min_replicas");
      request.mutable_policy()->set_min_replicas(1);
    }
    return control::PlanPolicy(request, state);
  });
}

void Resizer::Start(uint32_t min_replicas) {
  const auto pause_ns = static_cast<int64_t>(random_.Below(400 * kMillisecond));
  cluster_->world().After(pause_ns, [this, min_replicas] {
    if (is_stopped_) return;
    Resize(min_replicas + static_cast<uint32_t>(random_.Below(
                              cluster_->server_count() - min_replicas + 1)));
    Start(min_replicas);
  });
}

void Resizer::Resize(uint32_t replicas) {
  const proto::StoredState* stored = cluster_->store().state();
  if (stored == nullptr || replicas == stored->replicas()) return;
  min_copies_ = std::min({min_copies_, stored->policy().mirrors() + 1,
                          stored->policy().min_replicas()});
  proto::SetReplicasRequest request;
  request.set_replicas(replicas);
  if (replicas < stored->replicas()) {
    if (random_.Chance(0.5))
      request.add_drop(
          1 + static_cast<uint32_t>(random_.Below(cluster_->server_count())));
    if (replicas < 3) min_copies_ = 1;
    LowerPolicyFor(replicas, cluster_);
  }
  const absl::Status status = cluster_->coordinator().SetReplicas(request);
  cluster_->world().Trace(absl::StrCat("operator: set-replicas ",
                                       request.ShortDebugString(), ": ",
                                       status.ToString()));
  if (!status.ok()) return;
  ++resizes_;
  // Complete replicas and --drop count more than zones.
  if (cluster_->setup().zones == 0) return;
  cluster_->coordinator().Balance();
}

}  // namespace whale::sim
