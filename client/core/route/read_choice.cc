#include "client/core/route/read_choice.h"

#include <algorithm>
#include <utility>

#include "common/check.h"
#include "common/inline.h"

namespace whale::client {
namespace {

bool IsAvailable(Link* member, int64_t now_ns, ReadChoice* choice) {
  if (now_ns < member->avoided_until_ns) return false;
  if (member->state == Link::State::kIdle && now_ns >= member->retry_at_ns &&
      !member->address.empty()) {
    choice->wanted = member;
  }
  return member->state == Link::State::kReady;
}

bool IsNearer(const Link& link, const Link& other) {
  return other.round_trip_ns - link.round_trip_ns >
         std::max(ReplyTimes::kMaxDetourNs, other.round_trip_ns / 4);
}

// If clients stayed until the queue took as long as the way to another zone,
// those of one zone would have the rate of one server. Where the others reply
// late, too, the cause is the client or the kind of read.
bool IsOverloaded(const Link& near, const Shard& shard,
                  const TransferPace& far_pace, int64_t now_ns) {
  const int64_t detour_ns = shard.primary->round_trip_ns - near.round_trip_ns;
  // The transfer of a large value looks like a queue. If it takes about as long
  // from other zones, the bottleneck is the client's own link. If it is much
  // quicker from there, the bottleneck is the link of the near server.
  if (const auto large = near.pace.CompareWith(far_pace, now_ns)) {
    if (large->own_ns <= large->far_ns * 3 / 2) return false;
    if (large->has_half_the_rate &&
        large->own_ns > 2 * large->far_ns + detour_ns)
      return true;
  }
  const int64_t excess_ns = near.wait.SteadyNs(now_ns) -
                            std::max(ReplyTimes::kMaxDetourNs, detour_ns / 6);
  const auto is_quicker = [&](const Link* other) {
    return other == &near || other->wait.RecentNs(now_ns) < excess_ns;
  };
  return excess_ns > 0 && is_quicker(shard.primary) && is_quicker(shard.home);
}

[[gnu::noinline]] ReadChoice ChooseNear(const Shard& shard, bool other_kernel,
                                        const TransferPace& far_pace,
                                        int64_t now_ns) {
  ReadChoice choice;
  Link* best = shard.primary;
  const auto compare = [&](Link* member) {
    // Its confirmation would take at least as long as a get at the primary.
    if (other_kernel && shard.ConfirmsAllReads(member)) return;
    // Only a connection tells how far a server is.
    if (IsAvailable(member, now_ns, &choice) && IsNearer(*member, *best))
      best = member;
  };
  // The home wins a tie, so that clients spread over the replicas of a zone.
  compare(shard.home);
  std::ranges::for_each(shard.members, compare);
  if (best == shard.primary || IsOverloaded(*best, shard, far_pace, now_ns))
    return choice;
  return {ReadChoice::Route::kNear, best, choice.wanted};
}

// The primary would confirm the read with all other members. So a get at the
// nearest of them takes no longer, and needs a third of the messages.
[[gnu::noinline]] ReadChoice ChooseOtherKernel(const Shard& shard,
                                               int64_t now_ns) {
  ReadChoice choice;
  Link* best = nullptr;
  const auto compare = [&](Link* member) {
    if (!shard.ConfirmsAllReads(member) &&
        IsAvailable(member, now_ns, &choice) &&
        (best == nullptr || IsNearer(*member, *best))) {
      best = member;
    }
  };
  compare(shard.home);
  // Another connection is worth its cost only if it might be clearly nearer.
  const bool is_settled =
      best != nullptr ? !IsFar(best) : choice.wanted != nullptr;
  if (!is_settled) std::ranges::for_each(shard.members, compare);
  if (best == nullptr) return choice;
  return {ReadChoice::Route::kOtherKernel, best, choice.wanted};
}

// The replica that owes the client least. A client that waits for each reply is
// owed nothing, and so asks them in turn.
[[gnu::noinline]] ReadChoice ChooseSpread(const Shard& shard, int64_t now_ns) {
  const auto rank = [](const Link* link) {
    return std::pair(link->queue.used(), link->spread.last_turn());
  };
  ReadChoice choice;
  Link* best = shard.primary;
  for (Link* const member : shard.members) {
    if (rank(member) < rank(best) && IsAvailable(member, now_ns, &choice))
      best = member;
  }
  if (best == shard.primary) return choice;
  return {ReadChoice::Route::kSpread, best, choice.wanted};
}

}  // namespace

bool IsInAnotherZone(const Link& link, const Shard& shard) {
  return std::ranges::any_of(shard.members, [&link](const Link* member) {
    return member->state == Link::State::kReady && IsNearer(*member, link);
  });
}

WHALE_INLINE ReadChoice ChooseReader(const Shard& shard, ReadRoutes routes,
                                     const TransferPace& far_pace,
                                     int64_t now_ns) {
  ReadChoice choice;
  // After a silence there may be no time to connect to the primary.
  if (!shard.active || shard.primary == nullptr ||
      shard.primary->state != Link::State::kReady) {
    return choice;
  }
  // Only fabrics without the other two routes have this one.
  if (routes.spread) return ChooseSpread(shard, now_ns);
  WHALE_DCHECK(shard.home != nullptr);
  if (routes.other_kernel && shard.ConfirmsAllReads(shard.primary))
    return ChooseOtherKernel(shard, now_ns);
  if (routes.near) {
    choice = ChooseNear(shard, routes.other_kernel, far_pace, now_ns);
    if (choice.backup != nullptr) return choice;
  }
  if (routes.home && shard.home != shard.primary &&
      IsAvailable(shard.home, now_ns, &choice) &&
      shard.home->round_trip_ns <=
          shard.primary->round_trip_ns + ReplyTimes::kMaxDetourNs) {
    return {ReadChoice::Route::kHome, shard.home, choice.wanted};
  }
  return choice;
}

}  // namespace whale::client
