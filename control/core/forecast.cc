#include "control/core/forecast.h"

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "common/status_macros.h"
#include "common/unit_text.h"
#include "control/core/capacity.h"
#include "control/core/capacity_text.h"
#include "control/core/plans.h"
#include "control/core/server_list.h"

namespace whale::control {
namespace {

uint64_t TotalBytes(const proto::Capacity& capacity) {
  return capacity.live_bytes() + capacity.free_bytes();
}

absl::StatusOr<proto::StoredState> PlanOfForecast(
    const proto::ForecastRequest& request, const ClusterView& cluster) {
  proto::StoredState plan = cluster.wanted;
  const auto with_server = [&](auto planner, uint32_t id) {
    proto::ServerRequest server;
    server.set_server_id(id);
    return planner(server, &plan).status();
  };
  if (request.has_add_server()) {
    WHALE_RETURN_IF_ERROR(with_server(PlanAddServer, request.add_server()));
  } else if (request.has_drain()) {
    WHALE_RETURN_IF_ERROR(with_server(PlanDrain, request.drain()));
  } else if (request.has_remove_server()) {
    WHALE_RETURN_IF_ERROR(
        with_server(PlanRemoveServer, request.remove_server()));
  } else {
    return absl::InvalidArgumentError(
        "the forecast names no request that this coordinator knows");
  }
  WHALE_RETURN_IF_ERROR(CheckPlanFits(cluster.wanted, plan, cluster.registry));
  return plan;
}

// What earlier requests have still to copy does not count.
void CountCopies(const ClusterView& cluster, const proto::StoredState& plan,
                 proto::ForecastReply* reply) {
  const proto::StoredState& now = cluster.wanted;
  for (const PlannedReplica& replica :
       PredictReplicas(now, plan, cluster.registry)) {
    const auto shard = static_cast<int>(replica.shard);
    if (!replica.is_new ||
        (shard < now.shards_size() &&
         Contains(now.shards(shard).placed(), replica.server))) {
      continue;
    }
    reply->set_copied_replicas(reply->copied_replicas() + 1);
    reply->set_copied_bytes(reply->copied_bytes() + replica.live_bytes);
  }
}

std::string ForecastText(const proto::ForecastReply& reply) {
  const std::string before = HumanBytes(TotalBytes(reply.before()));
  const std::string after = HumanBytes(TotalBytes(reply.after()));
  std::string text = absl::StrCat(
      "capacity: ",
      before == after ? absl::StrCat("stays at ", before)
                      : absl::StrCat(before, " now, ", after, " afterwards"),
      ": ", CapacityText(reply.after()), "\nlimit: ", reply.after().limit());
  if (reply.copied_replicas() > 0) {
    absl::StrAppend(&text, "\nto copy: ", HumanBytes(reply.copied_bytes()),
                    " in ", reply.copied_replicas(),
                    reply.copied_replicas() == 1 ? " replica" : " replicas");
  }
  const std::string assumption = AssumptionText(reply.after());
  if (!assumption.empty()) absl::StrAppend(&text, "\n", assumption);
  return text;
}

}  // namespace

absl::StatusOr<proto::ForecastReply> ForecastOf(
    const proto::ForecastRequest& request, const ClusterView& cluster) {
  const proto::StoredState& now = cluster.wanted;
  WHALE_ASSIGN_OR_RETURN(const proto::StoredState plan,
                         PlanOfForecast(request, cluster));
  const auto before = PredictCapacity(now, now, cluster.registry);
  const auto after = PredictCapacity(now, plan, cluster.registry);
  if (!before || !after) {
    return absl::FailedPreconditionError(
        "no server has reported its pool yet; start the servers, and try "
        "again");
  }
  proto::ForecastReply reply;
  *reply.mutable_before() = *before;
  *reply.mutable_after() = *after;
  CountCopies(cluster, plan, &reply);
  reply.set_message(ForecastText(reply));
  return reply;
}

}  // namespace whale::control
