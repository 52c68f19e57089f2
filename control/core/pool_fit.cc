#include "control/core/pool_fit.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "common/planted_bug.h"
#include "common/unit_text.h"
#include "control/core/balance.h"
#include "control/core/server_list.h"
#include "control/core/workers.h"
#include "logstore/pool_shares.h"
#include "logstore/record.h"
#include "proto/shard_counts.h"

namespace whale::control {
namespace {

// A shard that a split has made needs a slot for its area. All count alike, so
// that the fit depends only on the number of replicas.
uint32_t AreaSlotsOf(const proto::StoredState& state) {
  const auto shards = static_cast<uint32_t>(state.shards_size());
  return shards > CountsOf(state).first ? 1 : 0;
}

// Returns the value for StoredServer::pool_slots. An area keeps its slot when
// its replica has left.
uint32_t SlotsToStore(const proto::StoredState& state,
                      const proto::ServerReport& report) {
  const uint32_t id = report.server_id();
  const auto shards = static_cast<uint32_t>(state.shards_size());
  uint64_t slots = report.pool_segments();
  for (int i = static_cast<int>(report.shard_count());
       i < std::min(report.shards_size(), state.shards_size()); ++i) {
    const bool has_left = report.shards(i).ended_epoch() != 0 &&
                          !Contains(state.shards(i).placed(), id) &&
                          !Contains(state.shards(i).members(), id);
    if (has_left && slots > 1) --slots;
  }
  const uint64_t for_all = uint64_t{ShardsHeld(WorkersOf(state), id, shards)} *
                           (logstore::kMinShareSlots + AreaSlotsOf(state));
  // With so many shards, each has its own slots from the start.
  const bool is_fixed = shards > logstore::kShardMarks;
  return slots >= for_all || is_fixed ? 0 : static_cast<uint32_t>(slots);
}

bool AwaitsReplica(const proto::StoredState& state, uint32_t server) {
  return std::any_of(state.shards().begin(), state.shards().end(),
                     [server](const proto::StoredShard& shard) {
                       return Contains(shard.placed(), server) &&
                              !Contains(shard.members(), server);
                     });
}

}  // namespace

PoolFit::PoolFit(const proto::StoredState& state)
    : segment_bytes_(state.segment_bytes()), area_slots_(AreaSlotsOf(state)) {
  if (Planted("pool-size-ignored")) return;
  for (const proto::StoredServer& server : state.servers()) {
    if (server.pool_slots() == 0) continue;
    Pool& pool = small_[server.server_id()];
    pool.slots = server.pool_slots();
    for (const proto::StoredShard& shard : state.shards()) {
      if (Contains(shard.placed(), server.server_id())) {
        ++pool.planned;
      } else if (Contains(shard.members(), server.server_id())) {
        ++pool.leaving;
      }
    }
  }
}

Fit PoolFit::FitOf(const Pool& pool, uint32_t replicas) const {
  const auto has = [&](uint32_t slots_each) {
    return pool.slots >= replicas * (slots_each + area_slots_);
  };
  if (has(logstore::kMinShareSlots)) return Fit::kAmple;
  return has(logstore::kMinReplicaSlots) ? Fit::kTight : Fit::kNone;
}

Fit PoolFit::Of(uint32_t server, uint32_t more) const {
  const auto pool = small_.find(server);
  if (pool == small_.end()) return Fit::kAmple;
  return FitOf(pool->second, pool->second.planned + more);
}

bool PoolFit::CanReceive(uint32_t server,
                         const proto::StoredShard& shard) const {
  const auto pool = small_.find(server);
  return pool == small_.end() || Contains(shard.members(), server) ||
         Of(server, pool->second.leaving + 1) != Fit::kNone;
}

absl::Status PoolFit::Check(uint32_t server) const {
  const auto found = small_.find(server);
  if (found == small_.end()) return absl::OkStatus();
  const Pool& pool = found->second;
  const uint32_t replicas = pool.planned + pool.leaving;
  if (FitOf(pool, replicas) != Fit::kNone) return absl::OkStatus();
  const uint32_t needed = replicas * (logstore::kMinReplicaSlots + area_slots_);
  return absl::FailedPreconditionError(absl::StrCat(
      "the pool of server ", server, " is ",
      HumanBytes((needed - pool.slots) * segment_bytes_), " too small for ",
      replicas, " replicas. First restart it with a larger --pool-bytes, ",
      pool.leaving > 0 ? "wait until its other moves are done, " : "",
      "or add a server"));
}

void PoolFit::OnMove(const proto::StoredShard& shard, uint32_t from,
                     uint32_t to) {
  if (const auto pool = small_.find(from); pool != small_.end()) {
    --pool->second.planned;
    if (Contains(shard.members(), from)) ++pool->second.leaving;
  }
  if (const auto pool = small_.find(to); pool != small_.end()) {
    ++pool->second.planned;
    if (Contains(shard.members(), to)) --pool->second.leaving;
  }
}

void TakePoolSlots(const Registry& registry, StateWriter* state) {
  const proto::StoredState& wanted = state->wanted();
  for (int i = 0; i < wanted.servers_size(); ++i) {
    const uint32_t id = wanted.servers(i).server_id();
    const ServerState* const server = registry.Find(id);
    if (server == nullptr) continue;
    const uint32_t before = wanted.servers(i).pool_slots();
    const uint32_t slots = SlotsToStore(wanted, server->report);
    if (slots == before) continue;
    state->Edit()->mutable_servers(i)->set_pool_slots(slots);
    // A tight pool may be the operator's choice, if its size was known.
    const Fit accepted = before == 0 ? Fit::kAmple : Fit::kTight;
    if (PoolFit(wanted).Of(id) > accepted && AwaitsReplica(wanted, id)) {
      BalanceIfPossible(state->Edit());
    }
  }
}

}  // namespace whale::control
