#include "control/core/members/stand_ins.h"

#include "control/core/health/fitness.h"
#include "control/core/logs/kept_logs.h"
#include "control/core/state/server_list.h"
#include "control/core/view/facts.h"

namespace whale::control {

std::vector<uint32_t> Learners(const ShardView& view) {
  const proto::StoredShard& stored = view.stored();
  std::vector<uint32_t> learners;
  for (const uint32_t server : stored.placed()) {
    if (!view.IsMember(server)) learners.push_back(server);
  }
  if (learners.empty()) return learners;
  const auto has_own_log = [&view](uint32_t server) {
    return FateOfLog(view, server) != LogFate::kOrdinary;
  };
  std::erase_if(learners, has_own_log);
  int missing = stored.placed_size() - stored.members_size();
  for (const uint32_t server : stored.outgoing()) {
    if (missing <= 0) break;
    if (view.IsMember(server) || view.IsPlaced(server) ||
        IsStopping(view.cluster, server) || !IsNonMemberFit(view, server) ||
        has_own_log(server)) {
      continue;
    }
    learners.push_back(server);
    --missing;
  }
  return learners;
}

bool IsLearner(const ShardView& view, uint32_t server) {
  if (view.IsMember(server)) return false;
  if (view.IsPlaced(server)) {
    return FateOfLog(view, server) == LogFate::kOrdinary;
  }
  return Contains(view.stored().outgoing(), server) &&
         Contains(Learners(view), server);
}

}  // namespace whale::control
