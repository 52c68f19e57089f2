// Chooses the replica for a linearizable read whose caller has named none.
// client/README.md, "Routing of gets", states the rule.
//
// Any choice is safe: a backup that cannot serve the read refuses it.
//
// Thread-safety: pure functions.
#ifndef WHALE_CLIENT_CORE_ROUTE_READ_CHOICE_H_
#define WHALE_CLIENT_CORE_ROUTE_READ_CHOICE_H_

#include <cstdint>

#include "client/core/state/link.h"
#include "client/core/state/reply_times.h"
#include "client/core/state/shard.h"
#include "client/core/state/transfer_pace.h"

namespace whale::client {

// The routes that suit a read, besides the primary.
struct ReadRoutes {
  bool near = false;
  bool home = false;
  bool spread = false;
  // The value is so small that it may as well cross the network, if a member on
  // the client's kernel would have to confirm the read.
  bool other_kernel = false;
};

struct ReadChoice {
  enum class Route : uint8_t { kPrimary, kNear, kHome, kSpread, kOtherKernel };

  Route route = Route::kPrimary;
  Link* backup = nullptr;  // connected; null for kPrimary
  // A member that later reads might use, if it were connected.
  Link* wanted = nullptr;
};

// Returns true if another server could be clearly nearer.
inline bool IsFar(const Link* link) {
  return link != nullptr && link->round_trip_ns > ReplyTimes::kMaxDetourNs;
}

// Returns true if a connected member of the shard is clearly nearer.
bool IsInAnotherZone(const Link& link, const Shard& shard);

// `far_pace` is that of the servers in other zones.
ReadChoice ChooseReader(const Shard& shard, ReadRoutes routes,
                        const TransferPace& far_pace, int64_t now_ns);

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_ROUTE_READ_CHOICE_H_
