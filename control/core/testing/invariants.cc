#include "control/core/testing/invariants.h"

#include <algorithm>
#include <variant>

#include "common/check.h"
#include "control/core/state/server_list.h"
#include "control/core/state/stored_state.h"

namespace whale::control {
namespace {

void CheckServing(const proto::StoredShard& stored,
                  const Activation& activation) {
  WHALE_CHECK_MSG(activation.may_serve, "a serving shard is activated");
  for (const uint32_t member : stored.members()) {
    WHALE_CHECK_MSG(activation.processes.contains(member),
                    "a serving shard knows each member's process");
  }
}

void CheckChange(const proto::StoredShard& stored, const Change& change) {
  WHALE_CHECK_MSG(change.epoch() > stored.epoch(),
                  "a change leads to a later epoch");
  WHALE_CHECK_MSG(change.In<Change::Reserving>() ||
                      stored.reserved_epoch() == change.epoch(),
                  "nobody stops before the reservation is stored");
  for (const uint32_t server : change.survivors) {
    WHALE_CHECK_MSG(Contains(stored.members(), server),
                    "survivors are members");
    WHALE_CHECK_MSG(!Contains(change.joining, server), "no survivor joins");
  }
  for (const uint32_t server : change.leaving) {
    WHALE_CHECK_MSG(Contains(change.survivors, server), "only survivors leave");
  }
}

void CheckLoadable(proto::StoredState state) {
  // Simulated segments are smaller than real ones may be.
  state.set_segment_bytes(std::max(state.segment_bytes(), kMinSegmentBytes));
  const absl::Status written_state = CheckStoredState(state);
  WHALE_CHECK_MSG(written_state.ok(), written_state.ToString().c_str());
}

// An old store may have such a configuration, so only new ones count.
void CheckMinReplicas(const proto::StoredState& stored,
                      const proto::StoredState& written) {
  for (int s = 0; s < written.shards_size(); ++s) {
    const proto::StoredShard& shard = written.shards(s);
    if (s < stored.shards_size() && stored.shards(s).epoch() == shard.epoch())
      continue;
    WHALE_CHECK_MSG(shard.policy().min_replicas() <=
                        static_cast<uint32_t>(shard.members_size()),
                    "a configuration has min_replicas members");
  }
}

}  // namespace

void CheckShardInvariants(const proto::StoredShard& stored,
                          const ShardState& state) {
  if (std::holds_alternative<Serving>(state.phase)) {
    CheckServing(stored, state.activation);
  } else if (const auto* change = std::get_if<Change>(&state.phase)) {
    CheckChange(stored, *change);
  }
}

void CheckInvariants(const CoordinatorCore& core, const Effects& effects,
                     int64_t now_ns) {
  if (effects.store) {
    CheckLoadable(effects.store->state);
    CheckMinReplicas(core.state().exists()
                         ? core.state().stored()
                         : proto::StoredState::default_instance(),
                     effects.store->state);
  }
  core.VisitShards(now_ns, [](const ShardView& view) {
    CheckShardInvariants(view.stored(), view.state);
  });
}

}  // namespace whale::control
