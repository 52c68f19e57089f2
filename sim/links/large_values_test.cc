// The transfers and hops that a large value takes over TCP.
#include <gtest/gtest.h>

#include <string>

#include "common/units.h"
#include "proto/pushed_values.h"
#include "sim/links/link_fixture.h"
#include "sim/rare_hits.h"
#include "sim/workload.h"

namespace whale::sim::large_values_test {
namespace {

class LargeValuesTest : public LinkTest {
 protected:
  static ClusterSetup OverTcp(uint32_t replicas, int64_t mbit) {
    ClusterSetup setup = SetupOf(replicas, mbit);
    setup.network.has_costly_packets = true;
    return setup;
  }
  static uint64_t Pieces() { return HitsOf("chain: a piece is written ahead"); }
  // Of lone puts that wait for all copies.
  int64_t ReplicatedNs(uint64_t value_bytes) {
    Writer& writer = AddWriter(
        {.value_bytes = value_bytes, .in_flight = 1, .full_durability = true});
    Run(500 * kMillisecond);
    writer.Stop();
    Run(100 * kMillisecond);
    EXPECT_EQ(Shard().epoch(), 1U) << Reasons();
    return writer.TakeMedianNs();
  }
};

TEST_F(LargeValuesTest, AllReplicasHaveAValueAfterOneTransfer) {
  Start(OverTcp(5, 100));
  // One transfer takes 20 ms.
  EXPECT_LT(ReplicatedNs(250'000), 26 * kMillisecond);
}

TEST_F(LargeValuesTest, ReplicatedPutTakesOneHopForEachReplica) {
  ClusterSetup setup = OverTcp(3, 1000);
  setup.network.links.delay_ns = 10 * kMillisecond;
  Start(setup);
  EXPECT_LT(ReplicatedNs(8 * kKiB), 33 * kMillisecond);
  EXPECT_LT(ReplicatedNs(64 * kKiB), 33 * kMillisecond);
}

TEST_F(LargeValuesTest, PutSurvivesACrashBetweenItsPieces) {
  const std::string value = MakeValue("v", 250'000);
  for (uint32_t victim = 1; victim <= 4; ++victim) {
    Start(OverTcp(4, 100));
    absl::Status status = absl::UnknownError("no reply");
    client_->Submit(
        {.type = OperationType::kPut, .key = "key", .value = value},
        [&](const client::OperationResult& put) { status = put.status; });
    const int64_t end_ns = world_->now_ns() + kSecond;
    for (const uint64_t before = Pieces(); Pieces() < before + 10;)
      ASSERT_TRUE(world_->RunOne(end_ns));
    cluster_->CrashServer(victim - 1, /*power=*/false);
    ASSERT_TRUE(Await(10 * kSecond, [&] { return status.ok(); })) << status;
    Run(300 * kMillisecond);
    for (uint32_t server = 1; server <= 4; ++server)
      EXPECT_TRUE(server == victim || Get("key", server).value_or("") == value);
    EXPECT_EQ(cluster_->Failure(), "");
  }
}

TEST_F(LargeValuesTest, LonePutIsPushedAsFarAsTheConnectionTakesIt) {
  const std::string value = MakeValue("v", wire::kMaxPushedBytes);
  for (size_t depth = 1; depth <= 4; ++depth) {
    ClusterSetup setup = OverTcp(3, 1000);
    setup.network.long_message_depth = depth;
    Start(setup);
    ASSERT_TRUE(Put("session", "open").ok());
    Run(kMillisecond);
    const uint64_t before = HitsOf("values: a put was pushed");
    ASSERT_TRUE(Put("key", value).ok());
    EXPECT_EQ(HitsOf("values: a put was pushed") - before, depth / 4);
    EXPECT_TRUE(Get("key").value_or("") == value);
  }
}

}  // namespace
}  // namespace whale::sim::large_values_test
