// Chooses the replica for a linearizable read whose caller has named none.
//
// A get takes the first of these four routes that applies.
//
// 1. A near replica (TCP only). A replica is near if its round trip is shorter
//    than the primary's by at least a quarter, and by at least 0.25 ms. If a
//    key is being written at that moment, the near replica refuses the get.
//
// 2. The home replica (TCP only). A client that mostly reads sends all its gets
//    to one replica, its home, so that they share network packets. The home is
//    a server on the client's own machine if there is one, and otherwise any
//    replica that is no farther away than the primary. The client skips this
//    route while it has over 128 KiB in flight (read_habits.h), or while the
//    home takes more than twice as long to reply as the primary
//    (reply_times.h). If the home confirms every read, leads no shard and saves
//    no trip over the network, the client uses it only while the primary
//    reports that it is saturated. Reads at one replica share confirmations.
//
// 3. All replicas (shared memory and RDMA only). A primary reports that it is
//    saturated when it has a core to itself and has served 32 gets without
//    becoming idle. The client then spreads its next 1,024 gets for that
//    primary, if their values have at most about 4 KiB. Each get goes to the
//    replica with the fewest requests outstanding, and replicas with equally
//    many take turns. For a while, the client avoids a replica that is slower
//    than the saturated primary, or that shares its core with other busy
//    threads (spread.h).
//
// 4. The primary. The client also repeats a get there if another replica
//    refuses it, or is silent for too long (home_reads.h).
//
// If a near replica is overloaded, its queue uses up the advantage of the
// shorter distance. The client then sends some of its reads by routes 2 and 4.
// It considers the replica overloaded if the queueing delay of reads exceeds a
// threshold at that replica alone. The threshold is a sixth of the difference
// between the round trips to the primary and to the near replica, or 0.25 ms if
// that is more.
//
// A large value can be slow merely because the client's own link is slow. So
// when replies of 8 KiB or more seem to queue, the client fetches a few from
// another zone to compare, about once in 10 s (transfer_pace.h). If the near
// replica takes more than twice as long as the distant one for the same size,
// the client reads elsewhere for a few seconds. If it takes at most one and a
// half times as long, the client keeps using the near replica.
//
// Where all replicas confirm each read, as in VMs, the near one is still the
// quickest: its round trip to the farthest member is at most the client's round
// trip to the primary plus the primary's to that member.
//
// Where replicas give vouchers, one on the client's own machine must still
// confirm each read. Over TCP, a busy client therefore treats it as neither
// near nor its home, and if it is the primary, reads at the nearest other
// replica. It does so while its values have at most 32 KiB on average, or 1 KiB
// if the other replicas are in other zones. For larger values, the confirmation
// is cheaper than the transfer.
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
