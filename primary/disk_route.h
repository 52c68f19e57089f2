// Decides whether a primary on a disk relays its records to spare a sync
// (protocol, section 5, "Routes").
//
// Metadata waits for the primary's disk, and then for the backup's. A relayed
// record has none, so all disks sync at once. But it takes more hops, and waits
// for the slowest link of the chain. Each switch drains the relayed range, so
// the choice is for all rounds of a period.
//
// Thread-safety: none.
#ifndef WHALE_PRIMARY_DISK_ROUTE_H_
#define WHALE_PRIMARY_DISK_ROUTE_H_

#include <cstdint>

namespace whale::primary {

class DiskRoute {
 public:
  // Times count from its start.
  struct Round {
    bool has_large_record = false;
    bool is_relayed = false;
    int64_t own_ns = 0;     // until this server's disk had it
    int64_t mirror_ns = 0;  // until the last mirror's had it
    int64_t commit_ns = 0;
  };
  struct Chain {
    int further_hops = 0;  // of a relayed record
    int64_t round_trip_ns = 0;
  };

  bool relays(int64_t now_ns) const { return now_ns < relays_until_ns_; }
  void OnCommitted(const Round& round, const Chain& chain, int64_t now_ns);

 private:
  struct Period {
    int rounds = 0;
    int64_t direct_ns = 0;
    int64_t relayed_ns = 0;
    bool slows_some = false;
  };

  void Judge(int64_t now_ns);

  Period period_;
  int64_t relays_until_ns_ = INT64_MIN;
  int64_t pause_ns_ = 0;
  int64_t paused_until_ns_ = INT64_MIN;
};

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_DISK_ROUTE_H_
