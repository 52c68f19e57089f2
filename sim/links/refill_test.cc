// A server with an empty pool returns while the primary's link is busy.
#include <gtest/gtest.h>

#include "sim/links/link_fixture.h"

namespace whale::sim::refill_test {
namespace {

constexpr int64_t kMbit = 20;
constexpr uint64_t kValueBytes = 16 << 10;

class RefillTest : public LinkTest {
 protected:
  // Returns with the last server just started. The others have cleaned, and
  // have the data of two seconds.
  const Writer& ReturnUnderLoad(uint32_t replicas, double share) {
    ClusterSetup setup = SetupOf(replicas, kMbit);
    setup.segment_bytes = 512 << 10;
    setup.segment_slots = 40;
    setup.window_bytes = 2 << 20;
    Start(setup);
    cluster_->CrashServer(replicas - 1, /*power=*/false);
    cluster_->server(replicas - 1).LosePool();
    Run(3 * kSecond);
    const double gap_ns = kValueBytes * 1e9 / (share * kMbit * 125'000);
    const Writer& writer = AddWriter({.value_bytes = kValueBytes,
                                      .keys = 300,
                                      .gap_ns = static_cast<int64_t>(gap_ns)});
    Run(5 * kSecond);
    cluster_->StartServer(replicas - 1);
    return writer;
  }
  bool Joins(int64_t within_ns) {
    return Await(within_ns, [this] { return cluster_->IsWhole(); });
  }
};

TEST_F(RefillTest, CopiesFromTheTailAndWritersKeepTheirRate) {
  const Writer& writer = ReturnUnderLoad(3, 0.6);
  const uint64_t before = links().sent_bytes(1);
  EXPECT_GE(ShareOf(writer, 3 * kSecond), 0.58);
  EXPECT_LT(links().sent_bytes(1) - before, 3 * kMbit * 125'000 * 65 / 100);
  EXPECT_TRUE(Joins(20 * kSecond));
  EXPECT_EQ(writer.failures(), 0U);
}

TEST_F(RefillTest, WritersAreSlowedDownForACopyThatLosesGround) {
  const Writer& writer = ReturnUnderLoad(3, 0.9);
  links().SetRate(2, kMbit * 125'000 * 7 / 10);
  EXPECT_TRUE(Await(30 * kSecond, [this] {
    return cluster_->coordinator().Warnings().find("slowed down") !=
           std::string::npos;
  }));
  EXPECT_TRUE(Joins(40 * kSecond));
  EXPECT_EQ(writer.failures(), 0U);
}

TEST_F(RefillTest, SourceThatFailsIsReplaced) {
  ReturnUnderLoad(4, 0.3);
  Run(kSecond);
  ASSERT_GT(CountersOf(4).copied_bytes, 0U);
  cluster_->CrashServer(2, /*power=*/false);
  EXPECT_TRUE(Await(20 * kSecond, [this] {
    return Shard().members_size() == 3 && Shard().members(2) == 4;
  }));
}

TEST_F(RefillTest, SilentSourceIsPassedOver) {
  ReturnUnderLoad(4, 0.1);
  cluster_->network().FailLink(3, 4, LinkFault::kStall);
  EXPECT_TRUE(Await(3 * kSecond,
                    [this] { return CountersOf(4).copied_bytes > (1 << 20); }));
}

}  // namespace
}  // namespace whale::sim::refill_test
