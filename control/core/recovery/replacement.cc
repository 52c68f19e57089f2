#include "control/core/recovery/replacement.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "common/status_macros.h"
#include "control/core/health/suspicions.h"
#include "control/core/plan/evacuation.h"
#include "control/core/plan/plans.h"
#include "control/core/recovery/spare_server.h"
#include "control/core/state/shard_plan.h"

namespace whale::control {
namespace {

constexpr int64_t kReplaceEveryNs = 1'000'000'000;

// Returns true if all its shards continue without it, and have waited enough.
bool IsDueForReplacement(const ClusterView& cluster,
                         const proto::StoredServer& server) {
  const uint32_t id = server.server_id();
  const int64_t since_ns = cluster.suspicions.Of(id).failed_since_ns;
  if (since_ns == 0 || server.plan() != proto::SERVER_IN_SERVICE ||
      !HasEverCome(server)) {
    return false;
  }
  const auto failed_us =
      static_cast<uint64_t>(cluster.now_ns - since_ns) / 1000;
  bool holds_any = false;
  for (const proto::StoredShard& shard : cluster.wanted.shards()) {
    if (!Contains(shard.placed(), id)) continue;
    const uint64_t after_us = shard.policy().replace_after_us();
    if (after_us == 0 || failed_us < after_us ||
        Contains(shard.members(), id)) {
      return false;
    }
    holds_any = true;
  }
  return holds_any;
}

absl::StatusOr<std::string> PlanReplacement(const ClusterView& cluster,
                                            uint32_t id,
                                            proto::StoredState* state) {
  proto::ServerRequest request;
  request.set_server_id(id);
  WHALE_ASSIGN_OR_RETURN(std::string answer, PlanDrain(request, state));
  WHALE_RETURN_IF_ERROR(CompletePlan(cluster, state));
  for (int s = 0; s < state->shards_size(); ++s) {
    for (const uint32_t to : state->shards(s).placed()) {
      if (Contains(cluster.wanted.shards(s).placed(), to) ||
          cluster.suspicions.Of(to).failed_since_ns == 0) {
        continue;
      }
      return absl::FailedPreconditionError(
          absl::StrCat("server ", to,
                       " would get some, and has failed too; start it, or use "
                       "`whale admin replace-server`"));
    }
  }
  return answer;
}

// A shard that waits cannot exclude its absent members, so none would be due.
bool IsDueForSpare(const ShardView& view, const proto::MoveShardRequest& move) {
  const int64_t since_ns =
      view.cluster.suspicions.Of(move.from_server_id()).failed_since_ns;
  return since_ns != 0 &&
         static_cast<uint64_t>(view.now_ns() - since_ns) / 1000 >=
             view.stored().policy().replace_after_us();
}

}  // namespace

void Replacement::Turn(const ClusterView& cluster,
                       const std::vector<ShardMachine>& shards,
                       absl::FunctionRef<absl::Status(Plan)> carry_out) {
  if (cluster.now_ns < next_ns_) return;
  next_ns_ = cluster.now_ns + kReplaceEveryNs;
  warning_.clear();
  std::vector<proto::MoveShardRequest> moves;
  for (const ShardMachine& shard : shards) {
    const ShardView view = shard.View(cluster);
    // A kept pool never joins by itself, so waiting gains nothing.
    if (const auto move = MoveFromKeptPool(view)) {
      moves.push_back(*move);
      continue;
    }
    if (view.stored().policy().replace_after_us() == 0) continue;
    const auto move = MoveToSpare(view);
    if (move && IsDueForSpare(view, *move)) moves.push_back(*move);
  }
  for (const proto::MoveShardRequest& move : moves) {
    const absl::Status status = carry_out(
        [&](proto::StoredState* state) { return PlanMoveShard(move, state); });
    if (status.ok()) continue;
    warning_ =
        absl::StrCat("shard ", move.shard(),
                     " cannot move to a spare server: ", status.message());
  }
  for (const proto::StoredServer& server : cluster.wanted.servers()) {
    if (!IsDueForReplacement(cluster, server)) continue;
    const uint32_t id = server.server_id();
    const absl::Status status = carry_out([&](proto::StoredState* state) {
      return PlanReplacement(cluster, id, state);
    });
    if (status.ok()) return;  // the state is another one now
    warning_ =
        absl::StrCat("--replace-after cannot move the replicas of server ", id,
                     ": ", status.message());
  }
}

}  // namespace whale::control
