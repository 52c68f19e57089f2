#include "control/core/token_keeper.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "control/core/view/ticket_keys.h"

namespace whale::control {
namespace {

// An idle client looks for a new key every 10.5 s (client/sdk/refresher.cc).
constexpr int64_t kTimeToRenewNs = 12'000'000'000;
// A shard that has found no floor by then is down, and must not keep the holder
// of a new token away from the other shards.
constexpr int64_t kTimeToFindFloorsNs = 1'000'000'000;

}  // namespace

void TokenKeeper::Accept(AcceptedTokens tokens) {
  tokens_ = std::move(tokens);
  has_news_ = true;
}

void TokenKeeper::Turn(const ClusterView& cluster,
                       const std::vector<ShardMachine>& shards,
                       TicketIssuer* issuer, StateWriter* state) {
  if (tokens_ && std::exchange(has_news_, false) &&
      RecordTokens(*tokens_, state)) {
    generation_began_ns_ = cluster.now_ns;
  }
  for (const ShardMachine& shard : shards) {
    FindFloors(shard.View(cluster), state);
  }
  const bool key_is_old = issuer->UpdateKeys(
      cluster.stored, cluster.registry, KeyLifeNs(cluster), cluster.now_ns);
  if (!key_is_old || !state->is_settled()) return;
  // The removal of a server's token may be a mistake, so only an operator's
  // request cuts that server off.
  if (tokens_ && tokens_->a_server_uses_another) return;
  if (HasRevokedKey(cluster.stored)) {
    // A request that waits for a number may have come with the removed token.
    if (issuer->NeedsNumbers()) return;
    AddTicketKeyEarly(cluster.options.key_seed, state->Edit());
  } else {
    AddTicketKey(cluster.options.key_seed, state->Edit());
  }
  has_added_key_ = true;
}

int64_t TokenKeeper::KeyLifeNs(const ClusterView& cluster) const {
  const proto::StoredState& stored = cluster.stored;
  if (!HasRevokedKey(stored)) return cluster.options.key_life_ns;
  // A new leader does not know how long the newest key has signed, and a
  // revocation must not wait twice for that. A client that still has a ticket
  // of the key before must then reconnect, but it keeps its number.
  if (!has_added_key_ &&
      stored.ticket_keys().rbegin()->number() <= stored.last_revoked_key()) {
    return 0;
  }
  return std::min(cluster.options.key_life_ns, kTimeToRenewNs);
}

absl::StatusOr<uint32_t> TokenKeeper::GenerationFor(
    uint64_t fingerprint, const ClusterView& cluster) const {
  if (fingerprint == kNoToken) return 0;
  const std::optional<uint32_t> generation =
      GenerationOf(cluster.wanted, fingerprint);
  // A client may list keys at once, and then watch from where the listing
  // began. A floor that is found in between would be above that position.
  const bool waits_for_floors =
      generation && generation_began_ns_ &&
      cluster.now_ns - *generation_began_ns_ < kTimeToFindFloorsNs &&
      !HasAllFloors(cluster.stored, *generation);
  if (generation && !waits_for_floors) return *generation;
  return absl::UnavailableError("the token has only just been added");
}

std::string WhyRevocationWaits(const ClusterView& cluster) {
  if (!HasRevokedKey(cluster.stored)) return "";
  std::set<uint32_t> away =
      MembersWithoutNewestKey(cluster.stored, cluster.registry);
  std::erase_if(away, [&](uint32_t id) { return cluster.IsPresent(id); });
  if (away.empty()) return "";
  return absl::StrCat(
      "clients with a removed token keep their access, because server",
      away.size() == 1 ? " " : "s ", absl::StrJoin(away, ", "),
      " cannot get the next ticket key; the revocation continues when every "
      "member of a shard reaches the coordinator again");
}

}  // namespace whale::control
