// Random faults that lead to suspicion, rightly or not, under a checked load.
// WHALE_SUSPICION_SEEDS runs more seeds.
#include <gtest/gtest.h>

#include <cstdint>
#include <cstdlib>

#include "sim/checkers/exactly_once.h"
#include "sim/checkers/linearizability.h"
#include "sim/failover/health_fixture.h"
#include "sim/workload.h"

namespace whale::sim::suspicion_seeds_test {
namespace {

class SuspicionSeedsTest : public HealthTest {
 protected:
  static ClusterSetup SetupOf(Prng& random) {
    ClusterSetup setup = WithDisks();
    setup.servers = 3 + static_cast<uint32_t>(random.Below(2));
    setup.shards = 1 + static_cast<uint32_t>(random.Below(2));
    setup.segment_bytes = 64 << 10;
    setup.window_bytes = 256 << 10;
    setup.lease_us = random.Chance(0.5) ? 600'000 : 2'000'000;
    setup.max_drift_ppm = 5000;
    if (random.Chance(0.5)) {  // as on RDMA
      setup.network.retry_ns = 200 * kMillisecond;
      setup.network.notices_ends_late = true;
      setup.stream_end_delay_ns = 50 * kMillisecond;
    }
    return setup;
  }

  void InjectAndRepair(Prng& random) {
    const auto server =
        static_cast<uint32_t>(1 + random.Below(cluster_->server_count()));
    const int64_t for_ns =
        (50 + static_cast<int64_t>(random.Below(2950))) * kMillisecond;
    switch (random.Below(6)) {
      case 0:
        cluster_->CrashServer(server - 1, /*power=*/false);
        break;
      case 1:
        Unplug(server);
        break;
      case 2:  // its clients stay
        Cut(server, ServersBeside(server));
        Cut(server, {kCoordinatorNode});
        break;
      case 3:
        BreakControlStream(server);
        ResetAndRefuse(server, ServersBeside(server));
        break;
      case 4:
        HangDisk(server, for_ns);
        break;
      default:
        Pause(server, for_ns);
    }
    if (random.Chance(0.15)) {
      cluster_->coordinator().Crash();
      cluster_->coordinator().Start();
    }
    Run(for_ns);
    PlugAll();
    cluster_->network().RepairLinks();
    cluster_->StartServer(server - 1);
    Run(static_cast<int64_t>(random.Below(2000)) * kMillisecond);
  }

  void RunSeed(uint64_t seed) {
    Prng random(seed);
    Start(SetupOf(random), seed);
    checkers::History history;
    Workload workload(cluster_.get(),
                      {.readers = 1,
                       .in_flight = 2,
                       .max_value_bytes = 600,
                       .think_ns = 30 * kMillisecond,
                       .weak = 0},
                      &history);
    workload.Start();
    for (int i = 0; i < 4; ++i) {
      InjectAndRepair(random);
      for (const auto& shard : cluster_->store().state()->shards()) {
        ASSERT_GE(shard.members_size(), 2);
      }
    }
    workload.Stop();
    ASSERT_LE(Await(20 * kSecond, [&] { return workload.Quiet(); }),
              20 * kSecond);
    ASSERT_TRUE(BecomesWhole(120 * kSecond)) << Warnings();
    ASSERT_GT(workload.answered(), 0u);
    ASSERT_EQ(checkers::CheckExactlyOnce(history).problem, "");
    ASSERT_EQ(checkers::CheckLinearizability(history).problem, "");
  }
};

TEST_F(SuspicionSeedsTest, HistoriesAreLinearizableAndAllRejoin) {
  const char* const wanted = std::getenv("WHALE_SUSPICION_SEEDS");
  const uint64_t seeds = wanted ? std::strtoull(wanted, nullptr, 10) : 10;
  for (uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    RunSeed(seed);
  }
}

}  // namespace
}  // namespace whale::sim::suspicion_seeds_test
