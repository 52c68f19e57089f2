#include "node/base/moments.h"

#include <algorithm>

namespace whale::node {
namespace {

// Whole milliseconds; 0 if `to_ns` is earlier.
uint64_t MsBetween(int64_t from_ns, int64_t to_ns) {
  return static_cast<uint64_t>(std::max<int64_t>(to_ns - from_ns, 0)) /
         1'000'000;
}

// A clock that shows 0 is not known, and does not count.
uint64_t EarlierKnownMs(uint64_t known_ms, uint64_t other_ms) {
  return other_ms == 0 ? known_ms : std::min(known_ms, other_ms);
}

}  // namespace

void Moments::Read(Clock* clock) { reading_ = clock->ReadAll(); }

void Moments::OnTold(uint64_t told_ms, uint64_t min_wall_ms,
                     uint64_t max_wall_ms, Clock* clock) {
  if (told_ms == 0) return;
  Read(clock);
  min_told_ms_ = EarlierKnownMs(told_ms, min_wall_ms);
  // Of two hosts' clocks, one is right. A coordinator's clock that is ahead
  // would then only keep the next outage from counting.
  max_told_ms_ = max_wall_ms != 0 ? max_wall_ms : told_ms;
  told_at_ns_ = reading_.unslewed_ns;
  // A coordinator that has just begun may know only the clock of this host.
  knows_two_hosts_ |= max_wall_ms != 0;
  if (max_wall_ms != 0 || !knows_two_hosts_) heard_ms_ = min_told_ms_;
}

uint64_t Moments::WallMs(int64_t now_ns) const {
  // A machine without a battery boots in 1970.
  if (reading_.unix_ms <= kClusterTimeBeginsMs) return 0;
  return static_cast<uint64_t>(reading_.unix_ms - kClusterTimeBeginsMs) +
         MsBetween(reading_.now_ns, now_ns);
}

replica::Moment Moments::At(int64_t now_ns, const ClusterClock& server) const {
  now_ns = std::max(now_ns, reading_.now_ns);
  const int64_t machine_ns = reading_.unslewed_ns + (now_ns - reading_.now_ns);
  if (!server.is_set()) return {.machine_ns = machine_ns};
  const uint64_t server_ms = server.NowMs(now_ns);
  const uint64_t wall_ms = WallMs(now_ns);
  const uint64_t age_ms = MsBetween(told_at_ns_, machine_ns);
  return {.machine_ns = machine_ns,
          .server_ms = server_ms,
          .earliest_ms = EarlierKnownMs(min_told_ms_ + age_ms, wall_ms),
          // The server's clock may still be ahead after the wall clocks were
          // set back. Backups compare their latest time with the primary's, so
          // all releases in a shard must count the same clocks.
          .latest_ms = std::max({max_told_ms_ + age_ms, wall_ms, server_ms}),
          .heard_ms = heard_ms_};
}

}  // namespace whale::node
