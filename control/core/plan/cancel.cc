#include "control/core/plan/cancel.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/check.h"
#include "common/status_macros.h"
#include "control/core/state/plan_revision.h"
#include "control/core/state/server_list.h"
#include "control/core/state/shard_plan.h"
#include "control/core/state/workers.h"
#include "proto/refusal.h"

namespace whale::control {
namespace {

// Returns an empty string if the shard can stay on its earlier servers.
std::string WhyMoveContinues(const proto::StoredShard& shard) {
  for (const uint32_t server : shard.placed_before()) {
    if (Contains(shard.placed(), server) || Contains(shard.members(), server)) {
      continue;
    }
    return absl::StrCat("shard ", shard.shard(),
                        " keeps moving, because server ", server,
                        " has no current replica of it any more");
  }
  return "";
}

// For a shard whose move continues as a repair. A server that has never started
// repairs nothing, so its place goes back even to a server that has failed.
ServerList PlacesWithoutUnstarted(const proto::StoredState& state,
                                  const proto::StoredShard& shard) {
  WHALE_CHECK(shard.placed_before_size() == shard.placed_size());
  ServerList places = shard.placed();
  for (int i = 0; i < places.size(); ++i) {
    const uint32_t before = shard.placed_before(i);
    if (!HasEverCome(state, places[i]) && HasEverCome(state, before) &&
        !Contains(places, before)) {
      places[i] = before;
    }
  }
  return places;
}

// Adds the servers that get a replica back to `returned`.
void MoveBack(const ServerList& before, proto::StoredShard* shard,
              std::set<uint32_t>* returned) {
  WHALE_CHECK(before.size() == shard->placed_size());
  for (uint32_t& server : *shard->mutable_fixed_chain()) {
    const auto place = std::ranges::find(shard->placed(), server);
    if (place == shard->placed().end()) continue;
    server = before[static_cast<int>(place - shard->placed().begin())];
  }
  for (const uint32_t server : before) {
    if (!Contains(shard->placed(), server)) returned->insert(server);
  }
  *shard->mutable_placed() = before;
}

// Names a plan that another call takes back, if one is under way.
std::string OtherPlanText(const proto::StoredState& state) {
  if (state.has_split()) {
    return "a split is under way, which `whale admin split --cancel` ends";
  }
  for (const proto::StoredShard& shard : state.shards()) {
    if (std::ranges::any_of(shard.placed(), [&](uint32_t server) {
          return IsAddedByGrowth(shard, server);
        })) {
      return "the shards are getting more replicas, which `whale admin "
             "set-replicas` with the earlier number takes back";
    }
  }
  return "";
}

// Their drain or removal was the cause of the moves, and ends with them.
void KeepInService(const std::set<uint32_t>& servers, proto::StoredState* state,
                   std::vector<std::string>* lines) {
  for (proto::StoredServer& server : *state->mutable_servers()) {
    if (!servers.contains(server.server_id()) ||
        server.plan() == proto::SERVER_IN_SERVICE) {
      continue;
    }
    server.set_plan(proto::SERVER_IN_SERVICE);
    lines->push_back(
        absl::StrCat("server ", server.server_id(), " stays in service"));
  }
}

// The id of such a server may be a typing error. If it stayed, later plans
// would count on it, and wait for it without end.
void RemoveUnstarted(proto::StoredState* state,
                     std::vector<std::string>* lines) {
  const auto stays = [&](uint32_t id) {
    return HasEverCome(*state, id) || IsNeeded(*state, id);
  };
  for (proto::StoredServer& server : *state->mutable_servers()) {
    // A host cannot run with only some of its workers.
    const uint32_t id = server.server_id();
    const uint32_t host = WorkersOf(*state) == 1 ? id : HostOfWorker(id);
    if (std::ranges::any_of(ServersNamed(*state, host), stays)) continue;
    server.set_plan(proto::SERVER_REMOVING);
    lines->push_back(absl::StrCat(
        "server ", id, " has never started, and leaves the cluster"));
  }
}

}  // namespace

absl::StatusOr<std::string> PlanCancel(const proto::CancelPlanRequest&,
                                       proto::StoredState* state) {
  std::vector<std::string> lines;
  std::vector<std::string> continuing;
  std::set<uint32_t> returned;
  for (proto::StoredShard& shard : *state->mutable_shards()) {
    if (shard.placed_before().empty()) {
      if (AwaitsPlaced(shard) && !shard.outgoing().empty()) {
        continuing.push_back(absl::StrCat(
            "shard ", shard.shard(),
            " keeps moving, because an upgrade or another change has left no "
            "record of its earlier servers; use `whale admin move-shard`"));
      }
      continue;
    }
    const ServerList places = WhyMoveContinues(shard).empty()
                                  ? shard.placed_before()
                                  : PlacesWithoutUnstarted(*state, shard);
    if (!std::ranges::equal(places, shard.placed())) {
      MoveBack(places, &shard, &returned);
      lines.push_back(absl::StrCat("shard ", shard.shard(),
                                   " stays on servers ",
                                   absl::StrJoin(shard.placed(), ", ")));
    }
    if (std::string why = WhyMoveContinues(shard); !why.empty()) {
      continuing.push_back(std::move(why));
    }
  }
  KeepInService(returned, state, &lines);
  RemoveUnstarted(state, &lines);
  if (std::string other = OtherPlanText(*state); !other.empty()) {
    continuing.push_back(std::move(other));
  }
  if (lines.empty() && continuing.empty()) {
    return proto::Refuse(proto::REFUSAL_NOTHING_TO_CANCEL,
                         "no replica is moving; a move that has finished is "
                         "undone by the opposite request");
  }
  if (lines.empty()) {
    return proto::Refuse(proto::REFUSAL_CANNOT_CANCEL,
                         absl::StrJoin(continuing, "; "));
  }
  lines.insert(lines.end(), continuing.begin(), continuing.end());
  return absl::StrJoin(lines, "\n");
}

}  // namespace whale::control
