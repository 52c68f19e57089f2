// A cluster, its workload and its faults, drawn from a seed.
//
// Any seed may have any feature. More than half keep the shipped defaults. The
// draw has generators of its own, so a change of timing leaves it as it is.
#ifndef WHALE_SIM_SCENARIO_H_
#define WHALE_SIM_SCENARIO_H_

#include <cstdint>
#include <string>

#include "sim/cluster.h"
#include "sim/failover/paused_hosts.h"
#include "sim/faults.h"
#include "sim/pool_faults.h"
#include "sim/workload.h"

namespace whale::sim {

// Features that flags of whale_sim can add to every seed.
struct Extras {
  bool transfers = false;  // see bank.h
  bool splits = false;     // see splitter.h
  bool scans = false;      // see scanner.h
  // WRITEs land out of order, and the firmware is slow. Only by the flag, since
  // the manual asks for ordered placement.
  bool hostile_nics = false;
  // Disks stall by turns, and commits wait for a majority of them. Only by the
  // flag, since it is not the default.
  bool majority_syncs = false;
  // Primaries get random advice in place of the pacer's. Only by the flag.
  bool random_advice = false;
  bool bulk_writes = false;  // see bulk_writer.h; only by the flag
};

struct ScenarioOptions {
  ClusterSetup cluster;
  WorkloadOptions workload;
  FaultOptions faults;
  PoolFaultOptions pool_faults;
  Extras extras;
  int64_t safety_ns = 3 * kSecond;
  bool replaces_store = false;   // see store_faults.h
  bool with_operator = false;    // moves replicas meanwhile
  bool with_lister = false;      // a client lists all keys
  bool with_follower = false;    // a client reads all changes
  uint64_t updates = 0;          // of clients that count and append
  bool long_answers = false;     // they come in bursts, and fill slots
  uint64_t earlier_changes = 0;  // of the shard, before all that
  bool fills_pools = false;      // puts are refused until keys are deleted
  bool fails_links = false;      // see link_faults.h
  bool checks_progress = false;  // of writes, while a link has failed
  bool copies_clients = false;   // see failover/client_copies.h
  bool jumps_clocks = false;     // see clock_faults.h
  bool false_alarms = false;     // see failover/false_alarms.h
  bool pauses_hosts = false;     // see failover/paused_hosts.h
  bool reorders_chains = false;  // see links/reorderer.h
  bool stops_servers = false;    // see stop_faults.h
  bool tears_writes = false;     // at the end; see pool_faults.h
  bool has_old_pools = false;    // at the end; see disks/old_pools.h
  bool recovers_at_end = false;  // see failover/absent_member.h
  bool upgrades = false;         // see upgrades.h
  bool has_host_routes = false;  // primary::HostRoute has records to route
  bool has_long_values = false;  // many, and a client that only reads
  bool changes_delays = false;   // see network/routes.h
  uint32_t resizes_from = 0;     // the lowest number of resizer.h; 0: it is off
  int second_faults = 0;         // episodes; see network/second_faults.h
  uint64_t ballast_bytes = 0;    // that are written before them
  // Of `pauses_hosts`.
  HostAim first_aim = HostAim::kServer;
};

ScenarioOptions DrawScenario(uint64_t seed, const Extras& forced = {});
// One line.
std::string Describe(const ScenarioOptions& options);

}  // namespace whale::sim

#endif  // WHALE_SIM_SCENARIO_H_
