// Measures how many bytes the primaries send to their backups during a phase.
//
// The counts come from the servers' /metrics, so they include the warm-up, the
// records that cleaning copies, and the writes of other clients. They omit the
// headers of the network.
//
// Thread-safety: none.
#ifndef WHALE_BENCH_YCSB_PRIMARY_METER_H_
#define WHALE_BENCH_YCSB_PRIMARY_METER_H_

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "bench/ycsb/runner.h"
#include "proto/control.pb.h"

namespace whale::bench::ycsb {

class PrimaryMeter {
 public:
  // Reads the counters for the first time.
  explicit PrimaryMeter(const proto::ClusterMap& map);

  // Returns the traffic since then. Returns nothing if a server's HTTP port
  // cannot be reached from here, or if a server has lost its counts.
  std::optional<PrimaryTraffic> Finish() const;

 private:
  std::optional<std::vector<PrimaryTraffic>> Read() const;

  std::map<std::string, size_t> pages_;  // the number of servers at each URL
  double chain_share_ = 0;  // of the bytes on all chains, what primaries send
  std::optional<std::vector<PrimaryTraffic>> before_;
};

}  // namespace whale::bench::ycsb

#endif  // WHALE_BENCH_YCSB_PRIMARY_METER_H_
