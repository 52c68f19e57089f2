#include "control/core/health/member_health.h"

#include <algorithm>

#include "common/rare_branch.h"
#include "control/core/activation.h"

namespace whale::control {
namespace {

const std::string& StoredPool(const proto::StoredState& stored,
                              uint32_t server) {
  for (const proto::StoredServer& entry : stored.servers()) {
    if (entry.server_id() == server) return entry.pool_uuid();
  }
  static const std::string kNone;
  return kNone;
}

// Returns true if this process did not do in time what it was told, and has not
// done it since.
bool IsIdle(const ShardView& view, const ServerState& server) {
  const auto idle = view.state.health.idle.find(server.id());
  if (idle == view.state.health.idle.end() ||
      idle->second.incarnation != server.incarnation()) {
    return false;
  }
  const proto::ShardReport* report = view.ReportOf(server.id());
  if (report != nullptr && report->ended_epoch() >= idle->second.epoch) {
    return false;
  }
  // The server may have done by now what held up the activation. Then it may
  // have a lease, and no change keeps it from having the next one.
  if (!view.is_reserved() && HasDoneItsPart(view, server.id())) {
    RareBranch<"activate: idle member has gone on">();
    return false;
  }
  return true;
}

// By what the coordinator sees itself.
Cause OwnCause(const ShardView& view, uint32_t server) {
  const ClusterView& cluster = view.cluster;
  const Cause absence =
      cluster.registry.Absence(server, cluster.silence_ns, cluster.now_ns);
  if (absence != Cause::kNone) return absence;
  if (HasNewPool(view, server)) return Cause::kOtherPool;
  return IsIdle(view, *cluster.registry.Find(server)) ? Cause::kIdle
                                                      : Cause::kNone;
}

}  // namespace

MemberHealth HealthOf(const ShardView& view, uint32_t server) {
  const HealthState& state = view.state.health;
  MemberHealth health;
  health.cause = OwnCause(view, server);
  health.may_exclude = !health.is_fit() && LeaseIsOver(view, server);
  health.may_join_at_ns = std::max({PausedUntilNs(state.change_pauses, server),
                                    PausedUntilNs(state.damage_pauses, server),
                                    PausedUntilNs(state.link_pauses, server)});
  return health;
}

bool HasNewPool(const ShardView& view, uint32_t server) {
  const ServerState* state = view.cluster.registry.Find(server);
  return state != nullptr &&
         state->report.pool_uuid() != StoredPool(view.cluster.stored, server);
}

bool LeaseIsOver(const ShardView& view, uint32_t server) {
  const ClusterView& cluster = view.cluster;
  if (cluster.now_ns < cluster.leases.FreeAtNs(view.shard, {server})) {
    return false;
  }
  return cluster.registry.Find(server) != nullptr ||
         cluster.now_ns - cluster.leases.leading_since_ns() >=
             cluster.options.register_grace_ns;
}

}  // namespace whale::control
