// NICs that place WRITEs out of order, so that a cell may come before its
// records.
#include <gtest/gtest.h>

#include <cstdint>

#include "replica/cells.h"
#include "sim/network/network_fixture.h"

namespace whale::sim::late_writes_test {
namespace {

class LateWritesTest : public NetworkTest {
 protected:
  static constexpr int64_t kRetryNs = 300 * kMillisecond;

  static ClusterSetup Reordering() {
    ClusterSetup setup = Usual();
    setup.network.retry_ns = kRetryNs;
    setup.network.reorders_writes = true;
    setup.network.lost_packet_chance = 0.05;
    setup.network.flush_method = fabric::FlushMethod::kReadAfterWrite;
    return setup;
  }

  // Stores a cell at the mirror that claims a record which never comes.
  void ClaimMissingRecord() {
    std::byte* const cells =
        ServerOf(2).pool()->Area(ShardId(0)).delivery_cells;
    auto cell = replica::NewestWhole<replica::DeliveryCell>(
        cells, Epoch(Shard().epoch()));
    ASSERT_TRUE(cell.has_value());
    cell->delivered += 128;
    ++cell->sequence;
    replica::StoreOwnCell(cells, *cell);
  }
  void StartIdle(bool has_one_kernel = false) {
    ClusterSetup setup = Reordering();
    setup.has_one_kernel = has_one_kernel;
    setup.reads = ReadPolicy::kLeased;
    setup.network.lost_packet_chance = 0;
    Start(setup);
    ASSERT_TRUE(Serves());
    Run(kSecond);
  }
};

TEST_F(LateWritesTest, ExcludeNobody) {
  for (const uint64_t by_value_max_bytes : {0, 8192}) {
    ClusterSetup setup = Reordering();
    setup.by_value_max_bytes = by_value_max_bytes;
    Start(setup);
    Write(/*keys=*/20, /*count=*/600);
    Write(/*keys=*/20);
    Run(2 * kSecond);
    for (const uint32_t server : {1, 2, 3}) {
      EXPECT_EQ(CountersOf(server).damaged_records, 0U);
      ExpectKeysAt(server, 20);
    }
    EXPECT_EQ(Changes(), 0U);
  }
}

TEST_F(LateWritesTest, CorruptionIsReportedAfterTheRetryTime) {
  StartIdle();
  ClaimMissingRecord();
  const int64_t took_ns =
      Await(5 * kSecond, [this] { return CountersOf(2).damaged_records > 0; });
  EXPECT_GT(took_ns, kRetryNs);
  EXPECT_LT(took_ns, 2 * kSecond);
  // TearDown must not see the cluster whose checker has found the corruption.
  Form(/*seed=*/1, Usual());
}

// Without a coordinator, the epoch outlasts the wait for the record. On one
// kernel, so does the lease without which a backup reports nothing.
TEST_F(LateWritesTest, WriteThatIsLostWithItsConnectionIsNoCorruption) {
  StartIdle(/*has_one_kernel=*/true);
  cluster_->coordinator().Crash();
  ClaimMissingRecord();
  cluster_->network().KillConnectionsOf(1);
  Run(5 * kSecond);
  cluster_->coordinator().Start();
  EXPECT_TRUE(Serves());
  EXPECT_TRUE(BecomesWhole());
  EXPECT_EQ(CountersOf(2).damaged_records, 0U);
}

}  // namespace
}  // namespace whale::sim::late_writes_test
