#include "control/core/view/known_tokens.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/check.h"
#include "proto/log_floors.h"
#include "proto/wire.h"

namespace whale::control {
namespace {

// Every directive repeats them.
constexpr int kMaxFloors = 16;

bool IsAccepted(const proto::StoredToken& token,
                const AcceptedTokens& accepted) {
  const auto found = accepted.roles.find(token.fingerprint());
  return found != accepted.roles.end() && found->second == token.role();
}

// A floor is dropped when its last token has gone and that token's tickets have
// ended, because a ticket without a floor may read the whole log.
void DropUnusedFloors(proto::StoredState* state) {
  if (state->ticket_keys(0).number() <= state->last_revoked_key()) return;
  std::set<uint32_t> used;
  for (const proto::StoredToken& token : state->tokens()) {
    used.insert(token.generation());
  }
  const auto is_unused = [&used](const proto::LogFloor& floor) {
    const auto next = used.lower_bound(floor.first_generation());
    return next == used.end() || *next > floor.last_generation();
  };
  for (proto::StoredShard& shard : *state->mutable_shards()) {
    auto& floors = *shard.mutable_floors();
    floors.erase(std::remove_if(floors.begin(), floors.end(), is_unused),
                 floors.end());
  }
}

void AddPendingFloor(uint32_t generation, proto::StoredShard* shard) {
  proto::LogFloor& floor = *shard->add_floors();
  floor.set_first_generation(generation);
  floor.set_last_generation(generation);
  floor.set_is_pending(true);
  floor.set_epoch(shard->epoch());
  if (shard->floors_size() <= kMaxFloors) return;
  // The oldest tokens get the next floor, which is higher and therefore safe.
  shard->mutable_floors(1)->set_first_generation(
      shard->floors(0).first_generation());
  shard->mutable_floors()->DeleteSubrange(0, 1);
}

// Returns an LSN after all writes that the shard had when `floor` was added.
std::optional<uint64_t> LsnFor(const proto::LogFloor& floor,
                               const ShardView& view) {
  const proto::StoredState& wanted = view.cluster.wanted;
  // The child of a split still receives its parent's older writes.
  if (wanted.has_split() && wanted.split().child() == view.shard &&
      wanted.split().step() != proto::SPLIT_DROP) {
    return std::nullopt;
  }
  if (view.wanted().epoch() > floor.epoch()) return view.wanted().start();
  if (!view.serves()) return std::nullopt;
  // A report may have been under way for long. But one that repeats the
  // generation was made after the tokens came.
  const uint32_t primary = view.stored().members(0);
  const proto::ShardReport* report = view.ReportOf(primary);
  if (report == nullptr || report->phase() != proto::SHARD_ACTIVE ||
      report->epoch() != view.stored().epoch() ||
      view.cluster.registry.Find(primary)->report.token_generation() !=
          wanted.token_generation()) {
    return std::nullopt;
  }
  return report->committed();
}

}  // namespace

bool RecordTokens(const AcceptedTokens& accepted, StateWriter* state) {
  const proto::StoredState& wanted = state->wanted();
  WHALE_CHECK(!wanted.ticket_keys().empty());
  const bool revokes = !std::ranges::all_of(
      wanted.tokens(),
      [&](const auto& token) { return IsAccepted(token, accepted); });
  if (!revokes && std::ssize(accepted.roles) == wanted.tokens_size()) {
    return false;
  }
  proto::StoredState* next = state->Edit();
  if (revokes) {
    next->set_last_revoked_key(next->ticket_keys().rbegin()->number());
  }
  // The first list has the tokens that the cluster began with.
  const bool newcomers_get_floors =
      !next->tokens().empty() || next->token_generation() != 0;
  const uint32_t generation =
      std::min(next->token_generation() + 1, wire::kMaxTokenGeneration);
  std::map<uint64_t, uint32_t> generations = {{kNoToken, 0}};
  for (const proto::StoredToken& token : next->tokens()) {
    generations.emplace(token.fingerprint(), token.generation());
  }
  bool begins_generation = false;
  next->clear_tokens();
  for (const auto& [fingerprint, role] : accepted.roles) {
    const auto [known, is_new] =
        generations.emplace(fingerprint, newcomers_get_floors ? generation : 0);
    begins_generation |= is_new && newcomers_get_floors;
    proto::StoredToken& token = *next->add_tokens();
    token.set_fingerprint(fingerprint);
    token.set_role(role);
    token.set_generation(known->second);
  }
  if (!begins_generation) return false;
  next->set_token_generation(generation);
  DropUnusedFloors(next);
  for (proto::StoredShard& shard : *next->mutable_shards()) {
    AddPendingFloor(generation, &shard);
  }
  return true;
}

void ForgetTokens(proto::StoredState* state) {
  state->clear_tokens();
  state->set_token_generation(std::max(state->token_generation(), 1U));
}

void FindFloors(const ShardView& view, StateWriter* state) {
  for (int i = 0; i < view.wanted().floors_size(); ++i) {
    if (!view.wanted().floors(i).is_pending()) continue;
    const std::optional<uint64_t> lsn = LsnFor(view.wanted().floors(i), view);
    if (!lsn) continue;
    proto::LogFloor& floor = *state->Edit()
                                  ->mutable_shards(static_cast<int>(view.shard))
                                  ->mutable_floors(i);
    floor.clear_is_pending();
    floor.clear_epoch();
    floor.set_lsn(*lsn);
  }
}

std::optional<uint32_t> GenerationOf(const proto::StoredState& state,
                                     uint64_t fingerprint) {
  const auto found = std::ranges::find(state.tokens(), fingerprint,
                                       &proto::StoredToken::fingerprint);
  if (found == state.tokens().end()) return std::nullopt;
  return found->generation();
}

bool HasAllFloors(const proto::StoredState& state, uint32_t generation) {
  return generation <= state.token_generation() &&
         std::ranges::all_of(state.shards(), [generation](const auto& shard) {
           return proto::FloorOf(shard.floors(), generation).has_value();
         });
}

}  // namespace whale::control
