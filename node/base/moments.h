// Gives a server the moments by which its shards count TTLs: its machine's
// unslewed clock, and the range of all hosts' wall clocks
// (node/README.md, section 14).
//
// Reading all clocks costs too much for every turn. So a moment is estimated
// from the last reading, with an error below a millisecond.
//
// Thread-safety: none.
#ifndef WHALE_NODE_BASE_MOMENTS_H_
#define WHALE_NODE_BASE_MOMENTS_H_

#include <cstdint>

#include "common/clock.h"
#include "common/cluster_clock.h"
#include "replica/shard_clock.h"

namespace whale::node {

class Moments {
 public:
  void Read(Clock* clock);
  // Reads the clocks if the last reading is too old to estimate `now_ns`.
  void Refresh(Clock* clock, int64_t now_ns) {
    if (now_ns - reading_.now_ns > kMaxAgeNs) Read(clock);
  }
  // A directive has just come with the times of the coordinator and of the
  // servers. Each is 0 if it is not known.
  void OnTold(uint64_t told_ms, uint64_t min_wall_ms, uint64_t max_wall_ms,
              Clock* clock);

  // Returns the moment of `now_ns`, or that of the last reading if it is later.
  replica::Moment At(int64_t now_ns, const ClusterClock& server) const;
  // As ServerReport.wall_ms.
  uint64_t WallMs(int64_t now_ns) const;

 private:
  // In this time, a clock that slews by a twelfth gains less than 1 ms.
  static constexpr int64_t kMaxAgeNs = 10'000'000;

  ClockReading reading_;
  // The range of the last directive, and when that came by the unslewed clock.
  uint64_t min_told_ms_ = 0;
  uint64_t max_told_ms_ = 0;
  int64_t told_at_ns_ = 0;
  uint64_t heard_ms_ = 0;  // see replica::Moment
  bool knows_two_hosts_ = false;
};

}  // namespace whale::node

#endif  // WHALE_NODE_BASE_MOMENTS_H_
