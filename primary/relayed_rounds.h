// The size of the rounds in which a primary delivers relayed records.
//
// Each hop forwards a round only once it has all of it, so long rounds leave
// links idle. Each round costs a cell, frames and packets at every hop, so
// short rounds waste them.
#ifndef WHALE_PRIMARY_RELAYED_ROUNDS_H_
#define WHALE_PRIMARY_RELAYED_ROUNDS_H_

#include <algorithm>
#include <cstdint>

#include "common/ids.h"
#include "common/units.h"

namespace whale::primary {

class RelayedRounds {
 public:
  // `end`: of the records that can be sent.
  RelayedRounds(int hops, Lsn committed, Lsn end)
      : hops_(static_cast<uint64_t>(hops)), committed_(committed), end_(end) {}

  uint64_t max_bytes() const {
    return std::max(kShortRoundBytes, (end_ - committed_) / (2 * hops_));
  }
  // Returns true if the records from `begin` on should wait for more. They wait
  // only until the earlier round has committed.
  bool Gathers(Lsn begin) const {
    return committed_ < begin && end_ < begin + kShortRoundBytes / hops_;
  }

 private:
  static constexpr uint64_t kShortRoundBytes = 8 * kKiB;

  uint64_t hops_;
  Lsn committed_;
  Lsn end_;
};

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_RELAYED_ROUNDS_H_
