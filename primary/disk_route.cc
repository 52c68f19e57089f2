#include "primary/disk_route.h"

#include <algorithm>
#include <utility>

#include "common/check.h"

namespace whale::primary {
namespace {

constexpr int kRoundsPerChoice = 16;
// A backup wakes, checks a record and forwards it.
constexpr int64_t kHopCpuNs = 100'000;
// An idle primary returns to the direct route.
constexpr int64_t kChoiceLastsNs = 1'000'000'000;
constexpr int64_t kMinDiskPauseNs = 1'000'000'000;
constexpr int64_t kMaxDiskPauseNs = 64'000'000'000;

}  // namespace

void DiskRoute::OnCommitted(const Round& round, const Chain& chain,
                            int64_t now_ns) {
  WHALE_DCHECK(chain.further_hops > 0);
  // The route that the round did not take is estimated, with disks like this
  // server's and links like the mirror's.
  const int64_t copied_ns = std::max(round.own_ns, round.mirror_ns);
  const int64_t by_metadata_ns =
      round.has_large_record ? 2 * round.own_ns + chain.round_trip_ns : 0;
  const int64_t direct_ns = std::max(copied_ns, by_metadata_ns);
  const int64_t relayed_ns =
      copied_ns + chain.further_hops * (chain.round_trip_ns / 2 + kHopCpuNs);
  period_.slows_some |= 10 * relayed_ns > 11 * direct_ns;
  period_.direct_ns +=
      round.is_relayed ? direct_ns : std::min(direct_ns, round.commit_ns);
  period_.relayed_ns += round.is_relayed ? round.commit_ns : relayed_ns;
  if (relays(now_ns)) relays_until_ns_ = now_ns + kChoiceLastsNs;
  // A slow link in the chain shows at once, and only here.
  const bool is_hopeless =
      round.is_relayed && period_.relayed_ns - period_.direct_ns > direct_ns;
  if (++period_.rounds == kRoundsPerChoice || is_hopeless) Judge(now_ns);
}

void DiskRoute::Judge(int64_t now_ns) {
  const Period period = std::exchange(period_, {});
  if (!relays(now_ns)) {
    if (!period.slows_some && now_ns >= paused_until_ns_ &&
        6 * period.relayed_ns < 5 * period.direct_ns) {
      relays_until_ns_ = now_ns + kChoiceLastsNs;
    }
  } else if (!period.slows_some && period.relayed_ns < period.direct_ns) {
    pause_ns_ /= 2;
  } else {
    relays_until_ns_ = now_ns;
    pause_ns_ = std::clamp(4 * pause_ns_, kMinDiskPauseNs, kMaxDiskPauseNs);
    paused_until_ns_ = now_ns + pause_ns_;
  }
}

}  // namespace whale::primary
