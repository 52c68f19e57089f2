// Everything between machines makes progress at a round trip of 300 ms.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "sim/failover/read_probe.h"
#include "sim/network/network_fixture.h"

namespace whale::sim::far_server_test {
namespace {

class FarServerTest : public NetworkTest {
 protected:
  static ClusterSetup WithLargeSegments() {
    ClusterSetup setup = Usual();
    setup.segment_bytes = 1 << 20;
    setup.segment_slots = 20;
    setup.network.max_pieces = 1;
    return setup;
  }
};

TEST_F(FarServerTest, LongerRouteExcludesOnlyForAWhile) {
  for (const int64_t ms : {25, 300}) {
    Start(Usual());
    const ReadProbe probe(cluster_.get(), 1);
    Run(3 * kSecond);
    SetRoundTrip(3, ms);
    Run(40 * kSecond);
    EXPECT_TRUE(IsMember(3)) << Warnings();
  }
}

// At 128 KiB each, the 8 MiB would take 64 round trips, or twice as many.
TEST_F(FarServerTest, CopyHasSeveralRequestsInFlight) {
  constexpr uint64_t kKeys = 2048;
  for (const bool was_cleaned : {false, true}) {
    Start(WithLargeSegments());
    Kill(3);
    Write(kKeys);
    if (was_cleaned) Write(1, 2 * kKeys);
    SetRoundTrip(3, 300);
    RestartEmpty(3);
    Await(10 * kSecond, [&] { return CountersOf(3).copied_bytes > 0; });
    Run(300 * kMillisecond);
    const proto::ShardMove move = Status().moves(0);
    EXPECT_LT(move.copied_bytes(), move.total_bytes() / 4);
    ASSERT_TRUE(BecomesWhole(int64_t{30} * 300 * kMillisecond)) << Warnings();
    SetRoundTrip(3, 0);
    ExpectKeysAt(3, kKeys);
  }
}

TEST_F(FarServerTest, SplitEndsWithoutARestartOrARevocation) {
  ClusterSetup setup = Usual();
  setup.segment_slots = 48;
  Start(setup);
  Write(500);
  for (const uint32_t server : {1, 2, 3}) SetRoundTrip(server, 300);
  Run(3 * kSecond);
  proto::SplitRequest split;
  split.set_shards(2);
  split.set_end_atomicity(true);
  ASSERT_EQ(cluster_->coordinator().Split(split), absl::OkStatus());
  for (int i = 0; i < 60 && (i == 0 || Status().has_split()); ++i) {
    EXPECT_EQ(Status().split().restarts(), 0U);
    Write(500, 1);
  }
  const proto::ClusterStatus status = Status();
  EXPECT_FALSE(status.has_split()) << status.split().ShortDebugString();
  for (const proto::RecentChange& change : status.changes()) {
    EXPECT_THAT(change.reason(), testing::Not(testing::HasSubstr("died")));
  }
}

TEST_F(FarServerTest, LongRecordsAreRepaired) {
  Start(WithLargeSegments());
  const std::string value(400'000, 'v');
  std::vector<Lsn> records;
  for (const char* key : {"a", "b", "c"}) {
    records.emplace_back(Do(OperationType::kPut, key, value).version);
  }
  Run(3 * kSecond);
  for (const uint32_t server : {1, 2, 3}) {
    ServerOf(server).RotRecord(0, records[server - 1]);
    Kill(server);
    ServerOf(server).ExpectDamage(0);
    SetRoundTrip(server, 300);
  }
  for (const uint32_t server : {1, 2, 3}) Restart(server);
  ASSERT_TRUE(Serves(12 * kSecond)) << WhyNot();
  for (const char* key : {"a", "b", "c"}) {
    EXPECT_TRUE(Call({.type = OperationType::kGet, .key = key}).value == value);
  }
}

// The second one waits for the buffer that the first one's value fills.
TEST_F(FarServerTest, FarClientIsNotTakenForSilent) {
  ClusterSetup setup = Usual();
  setup.value_buffer_bytes = 0;
  Start(setup);
  const std::string value(200'000, 'v');
  const auto other = cluster_->AddClient();
  int acknowledged = 0;
  for (ClientNode* client : {client_.get(), other.get()}) {
    SetRoundTrip(client->node(), 300);
    for (int i = 0; i < 3; ++i) {
      client->Submit(
          {.type = OperationType::kPut, .key = "key", .value = value},
          [&](const client::OperationResult& result) {
            acknowledged += result.status.ok() ? 1 : 0;
          });
    }
  }
  Run(6 * kSecond);
  EXPECT_EQ(acknowledged, 6);
  EXPECT_EQ(CountersOf(1).silent_clients, 0U);
}

}  // namespace
}  // namespace whale::sim::far_server_test
