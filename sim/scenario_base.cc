#include "sim/scenario_base.h"

#include <algorithm>

#include "sim/world.h"

namespace whale::sim {
namespace {

NetworkOptions DrawNetwork(Prng& random, bool power) {
  NetworkOptions network;
  network.min_delay_ns = kMicrosecond;
  network.max_delay_ns = Pick<int64_t>(random, {3, 10, 50, 300}) * kMicrosecond;
  network.slow_chance = Pick(random, {0.0, 0.0, 0.01, 0.1});
  network.slow_delay_ns = Pick<int64_t>(random, {1, 5, 20}) * kMillisecond;
  network.max_land_delay_ns =
      Pick<int64_t>(random, {1, 10, 100}) * kMicrosecond;
  network.slow_land_chance = Pick(random, {0.0, 0.02, 0.2});
  network.slow_land_delay_ns = Pick<int64_t>(random, {1, 5}) * kMillisecond;
  network.max_pieces = 1 + random.Below(8);
  network.shuffle_chance = Pick(random, {0.0, 0.3, 1.0});
  network.queue_depth = Pick<size_t>(random, {64, 128, 512});
  network.message_depth = Pick<size_t>(random, {16, 64, 256});
  network.receive_buffers = Pick<size_t>(random, {64, 512, 4096});
  network.retry_ns = Pick<int64_t>(random, {20, 100, 400}) * kMillisecond;
  network.flush_method =
      !power ? fabric::FlushMethod::kNone
             : Pick(random, {fabric::FlushMethod::kNativeFlush,
                             fabric::FlushMethod::kReadAfterWrite,
                             fabric::FlushMethod::kReceiverFlush});
  return network;
}

ClusterSetup DrawCluster(Prng& random) {
  ClusterSetup cluster;
  const bool power = random.Chance(0.6);
  cluster.survives = power ? pmem::Survives::kPower : pmem::Survives::kProcess;
  cluster.network = DrawNetwork(random, power);
  cluster.servers = Pick<uint32_t>(random, {1, 2, 3, 3, 3, 3, 3, 4});
  cluster.shards = 1 + random.Below(3);
  cluster.segment_bytes = Pick<uint64_t>(random, {32, 64, 128}) << 10;
  cluster.segment_slots = std::max<uint64_t>((2 << 20) / cluster.segment_bytes,
                                             kLeastSlots * cluster.shards);
  cluster.ring_slots = Pick<uint32_t>(random, {64, 256});
  cluster.mirrors = random.Below(cluster.servers);
  cluster.by_value_max_bytes = Pick<uint64_t>(random, {0, 0, 100, 256, 4096});
  cluster.window_bytes = Pick<uint64_t>(random, {64, 128, 1024}) << 10;
  cluster.lease_us = Pick<uint64_t>(random, {100, 200, 500}) * 1000;
  cluster.session_lease_ns =
      Pick<int64_t>(random, {300, 2000, 60000, 60000}) * kMillisecond;
  cluster.max_drift_ppm = Pick<int64_t>(random, {0, 100, 5000});
  cluster.control_loss = Pick(random, {0.0, 0.0, 0.05});
  cluster.control_delay_ns =
      Pick<int64_t>(random, {100, 1000, 20000}) * kMicrosecond;
  return cluster;
}

WorkloadOptions DrawWorkload(Prng& random, const ClusterSetup& cluster) {
  WorkloadOptions workload;
  workload.clients = 1 + random.Below(4);
  workload.keys = Pick<uint32_t>(random, {1, 2, 4, 8});
  workload.in_flight = Pick<uint32_t>(random, {1, 4, 12});
  workload.max_value_bytes =
      std::min<uint64_t>(Pick<uint64_t>(random, {60, 400, 3000, 12000}),
                         cluster.segment_bytes / 6);
  workload.max_key_bytes = Pick<uint64_t>(random, {1, 30, 200});
  workload.think_ns = Pick<int64_t>(random, {500, 3000, 10000}) * kMicrosecond;
  workload.max_timeout_ns = Pick<int64_t>(random, {400, 2000}) * kMillisecond;
  // Clients soon ask again if a server stands still.
  workload.max_get_timeout_ns =
      Pick<int64_t>(random, {30, 2000}) * kMillisecond;
  workload.gets = Pick<uint32_t>(random, {4, 10, 20});
  workload.max_written_bytes =
      cluster.segment_slots * cluster.segment_bytes / cluster.shards / 3;
  return workload;
}

FaultOptions DrawFaults(Prng& random, const ClusterSetup& cluster) {
  FaultOptions faults;
  for (bool& enabled : Drawn(faults)) enabled = random.Chance(0.3);
  for (Fault fault : {Fault::kLongCrash, Fault::kLongPause,
                      Fault::kNoCoordinator, Fault::kLosePool}) {
    faults.enabled[static_cast<size_t>(fault)] &= random.Chance(0.4);
  }
  if (cluster.survives != pmem::Survives::kPower) {
    faults.enabled[static_cast<size_t>(Fault::kPowerServer)] = false;
    faults.enabled[static_cast<size_t>(Fault::kPowerAll)] = false;
  }
  faults.mean_pause_ns = Pick<int64_t>(random, {100, 300, 800}) * kMillisecond;
  faults.max_down_ns = Pick<int64_t>(random, {5, 100, 600}) * kMillisecond;
  return faults;
}

// Much goes wrong in a short time, and values travel late: for what takes
// several failures on end, or a failure in the middle of something.
void Hammer(Prng& random, ScenarioOptions* options) {
  ClusterSetup& cluster = options->cluster;
  cluster.servers = 3;
  cluster.shards = 1;
  cluster.mirrors = random.Below(2);
  cluster.by_value_max_bytes = Pick<uint64_t>(random, {0, 100});
  cluster.lease_us = 100'000;
  cluster.control_loss = 0;
  cluster.control_delay_ns = 100 * kMicrosecond;
  WorkloadOptions& workload = options->workload;
  workload.clients = 3;
  workload.in_flight = 8;
  workload.keys = Pick<uint32_t>(random, {2, 6});
  workload.think_ns = 2 * kMillisecond;
  workload.max_written_bytes =
      cluster.segment_slots * cluster.segment_bytes / 3;
  workload.gets = 6;
  FaultOptions& faults = options->faults;
  faults.enabled.fill(false);
  const bool power = cluster.survives == pmem::Survives::kPower;
  faults.enabled[static_cast<size_t>(power ? Fault::kPowerServer
                                           : Fault::kCrashServer)] = true;
  for (Fault fault : {Fault::kCrashServer, Fault::kKillConnection,
                      Fault::kPowerAll, Fault::kCrashCoordinator}) {
    if (fault == Fault::kPowerAll && !power) continue;
    faults.enabled[static_cast<size_t>(fault)] |= random.Chance(0.5);
  }
  faults.mean_pause_ns = Pick<int64_t>(random, {30, 120}) * kMillisecond;
  faults.max_down_ns = Pick<int64_t>(random, {3, 30}) * kMillisecond;
}

// Servers are gone for longer than their leases: the others go on, and take
// them in again when they are back.
void LoseServers(Prng& random, ScenarioOptions* options) {
  ClusterSetup& cluster = options->cluster;
  cluster.servers = Pick<uint32_t>(random, {2, 3, 3, 3, 4});
  cluster.mirrors = random.Below(cluster.servers);
  cluster.lease_us = Pick<uint64_t>(random, {100, 300}) * 1000;
  cluster.control_delay_ns =
      Pick<int64_t>(random, {100, 1000, 20000}) * kMicrosecond;
  FaultOptions& faults = options->faults;
  for (bool& enabled : Drawn(faults)) enabled &= random.Chance(0.3);
  for (Fault fault : {Fault::kLongCrash, Fault::kLongPause,
                      Fault::kNoCoordinator, Fault::kLosePool}) {
    faults.enabled[static_cast<size_t>(fault)] = random.Chance(0.6);
  }
  faults.mean_pause_ns = Pick<int64_t>(random, {300, 800}) * kMillisecond;
  options->safety_ns = Pick<int64_t>(random, {4, 8}) * kSecond;
}

// A server is alone with the clients, again and again, and they read there what
// they write elsewhere: its lease must have ended before the others go on.
void IsolateServers(Prng& random, ScenarioOptions* options) {
  ClusterSetup& cluster = options->cluster;
  cluster.servers = 3;
  cluster.shards = 1;
  cluster.mirrors = random.Below(2);
  cluster.lease_us = Pick<uint64_t>(random, {100, 200}) * 1000;
  cluster.control_loss = 0;
  cluster.control_delay_ns = Pick<int64_t>(random, {100, 5000}) * kMicrosecond;
  cluster.network.retry_ns =
      Pick<int64_t>(random, {100, 400, 1000}) * kMillisecond;
  WorkloadOptions& workload = options->workload;
  workload.clients = 3;
  workload.readers = 1;
  // After it has stood still, a server takes only a few requests with the time
  // that it had read before.
  workload.in_flight = 3;
  workload.keys = 1 + random.Below(2);
  workload.think_ns = Pick<int64_t>(random, {1, 3}) * kMillisecond;
  workload.max_timeout_ns = Pick<int64_t>(random, {400, 2000}) * kMillisecond;
  // A client that gets no answer soon asks again.
  workload.max_get_timeout_ns = Pick<int64_t>(random, {30, 100}) * kMillisecond;
  workload.max_value_bytes = 200;
  // A write that nobody answers keeps its place for long.
  workload.gets = Pick<uint32_t>(random, {10, 60});
  // Room for writes to the end: what is stale shows only beside something new.
  cluster.segment_bytes = 32768;
  cluster.segment_slots = 512;
  workload.max_written_bytes = 5 << 20;
  FaultOptions& faults = options->faults;
  faults.enabled.fill(false);
  faults.enabled[static_cast<size_t>(Fault::kIsolateServer)] = true;
  faults.mean_pause_ns = Pick<int64_t>(random, {50, 200}) * kMillisecond;
  options->safety_ns = 4 * kSecond;
}

}  // namespace

ScenarioOptions DrawCommon(Prng& random) {
  ScenarioOptions options;
  options.cluster = DrawCluster(random);
  options.workload = DrawWorkload(random, options.cluster);
  options.faults = DrawFaults(random, options.cluster);
  options.safety_ns = Pick<int64_t>(random, {1, 2, 4}) * kSecond;
  const double kind = random.NextDouble();
  if (kind < 0.25) {
    Hammer(random, &options);
  } else if (kind < 0.6) {
    LoseServers(random, &options);
  } else if (kind > 0.85) {
    IsolateServers(random, &options);
  }
  return options;
}

ScenarioOptions DrawQuiet(Prng& random) {
  ScenarioOptions options;
  ClusterSetup& cluster = options.cluster;
  cluster.servers = 3 + random.Below(2);
  cluster.shards = 1 + random.Below(3);
  cluster.segment_bytes = 32 << 10;
  cluster.segment_slots = 32 * cluster.shards;
  cluster.mirrors = 1 + random.Below(2);
  cluster.lease_us = Pick<uint64_t>(random, {300, 500}) * 1000;
  cluster.network.retry_ns = Pick<int64_t>(random, {20, 400}) * kMillisecond;
  options.workload.clients = 2;
  options.workload.in_flight = 2;
  options.workload.think_ns = 20 * kMillisecond;
  options.safety_ns = 5 * kSecond;
  return options;
}

}  // namespace whale::sim
