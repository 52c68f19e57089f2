// A survivor refills a second member.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "sim/failover/read_probe.h"
#include "sim/network/network_fixture.h"

namespace whale::sim::second_member_test {
namespace {

using ::testing::HasSubstr;
using ::testing::UnorderedElementsAre;

constexpr uint64_t kKeys = 200;

class SecondMemberTest : public NetworkTest {
 protected:
  // Servers 1 and 2 have keys that server 3 has missed. It is down.
  void StartWithTwo(const ClusterSetup& setup = Usual()) {
    Start(setup);
    Kill(3);
    AwaitExclusion(3);
    Write(kKeys);
  }
  // The copy takes about twelve seconds.
  static ClusterSetup WithSlowCopies() {
    ClusterSetup setup = Usual();
    setup.copy_bytes_per_second = 64 << 10;
    return setup;
  }
};

class LostValueTest : public SecondMemberTest {
 protected:
  // Server 3 has all keys, and of "large" only the metadata.
  void StartWithValueAtTwo() {
    Start(Usual());
    Write(kKeys);
    Run(kSecond);
    cluster_->network().FailLink(2, 3, LinkFault::kStall);
    ASSERT_TRUE(Put("large", std::string(30'000, 'l')).ok());
    ASSERT_TRUE(Put("after", "small").ok());
    Kill(1);
    Kill(2);
    cluster_->network().RepairLinks();
  }
  void ExpectOnlyLargeIsMissing() {
    ASSERT_TRUE(Serves()) << WhyNot();
    EXPECT_GE(Shard().members_size(), 2);
    EXPECT_EQ(Shard().policy().min_replicas(), 2U);
    EXPECT_EQ(Get("large").status().code(), absl::StatusCode::kUnavailable);
    Await(10 * kSecond, [this] { return Shard().members_size() == 3; });
    for (const uint32_t server : {1, 2, 3}) {
      ExpectKeysAt(server, kKeys);
      EXPECT_EQ(Get("after", server).value_or(""), "small");
    }
  }
};

TEST_F(LostValueTest, OtherKeysAreServedIfTwoPoolsComeBackEmpty) {
  ASSERT_NO_FATAL_FAILURE(StartWithValueAtTwo());
  RestartEmpty(1);
  RestartEmpty(2);
  ASSERT_NO_FATAL_FAILURE(ExpectOnlyLargeIsMissing());
  const proto::ClusterStatus status = Status();
  ASSERT_EQ(status.missing_size(), 1);
  proto::DeclareLostRequest request;
  request.add_lsns(status.missing(0).first(0).lsn());
  ASSERT_TRUE(cluster_->coordinator().DeclareLost(request));
  Run(kSecond);
  EXPECT_EQ(Get("large").status().code(), absl::StatusCode::kDataLoss);
  EXPECT_TRUE(BecomesWhole());
}

TEST_F(LostValueTest, AbsentPoolThatMayHaveTheValueIsAwaited) {
  ASSERT_NO_FATAL_FAILURE(StartWithValueAtTwo());
  RestartEmpty(1);
  EXPECT_FALSE(Serves(10 * kSecond));
  EXPECT_THAT(WhyNot(), HasSubstr("start it with an empty directory"));
  Restart(2);
  ASSERT_TRUE(Serves()) << WhyNot();
  EXPECT_EQ(Get("large").value_or("").size(), 30'000U);
}

TEST_F(LostValueTest, EmptyDirectoryGivesAnAbsentPoolUp) {
  ASSERT_NO_FATAL_FAILURE(StartWithValueAtTwo());
  RestartEmpty(1);
  EXPECT_FALSE(Serves(10 * kSecond));
  RestartEmpty(2);
  ExpectOnlyLargeIsMissing();
}

// This time the survivor has a missing record in the value's place.
TEST_F(LostValueTest, OtherKeysAreServedIfThatHappensAgain) {
  ASSERT_NO_FATAL_FAILURE(StartWithValueAtTwo());
  for (int round = 0; round < 2; ++round) {
    if (round > 0) {
      Kill(1);
      Kill(2);
    }
    RestartEmpty(1);
    RestartEmpty(2);
    ASSERT_NO_FATAL_FAILURE(ExpectOnlyLargeIsMissing());
    ASSERT_TRUE(Shard().lacks_values());
  }
}

TEST_F(SecondMemberTest, PrimaryOrBackupIsTheSource) {
  for (const uint32_t lost : {1, 2}) {
    for (const bool was_cleaned : {false, true}) {
      StartWithTwo(was_cleaned ? WithDisks() : Usual());
      if (was_cleaned) Write(kKeys, 10 * kKeys);
      Unplug(lost);
      Restart(3);
      ASSERT_TRUE(Serves(4 * kSecond)) << WhyNot();
      EXPECT_THAT(Shard().members(), UnorderedElementsAre(3 - lost, 3));
      ExpectKeysAt(3, kKeys);
      PlugAll();
      EXPECT_TRUE(BecomesWhole());
    }
  }
}

TEST_F(SecondMemberTest, MemberThatIsBackEmptyIsRefilledInAllShards) {
  ClusterSetup setup = Usual();
  setup.shards = 2;
  Start(setup);
  Write(kKeys);
  Run(100 * kMillisecond);
  Unplug(2);
  RestartEmpty(3);
  ExpectKeysAt(3, kKeys);
  EXPECT_EQ(cluster_->store().state()->servers(2).pool_uuid(),
            ServerOf(3).server()->last_report().pool_uuid());
  PlugAll();
  EXPECT_TRUE(BecomesWhole());
}

TEST_F(SecondMemberTest, MemberWithoutLinksOrWithAHungDiskIsReplaced) {
  for (const bool hangs : {false, true}) {
    StartWithTwo(WithDisks());
    if (hangs) {
      HangDisk(2, 100 * kSecond);
    } else {
      Cut(2, {1, 3});
    }
    Restart(3);
    ASSERT_TRUE(Serves()) << WhyNot();
    EXPECT_THAT(Shard().members(), UnorderedElementsAre(1, 3));
  }
}

TEST_F(SecondMemberTest, AbsentMemberCountsUntilTheCopyIsComplete) {
  StartWithTwo(WithSlowCopies());
  Unplug(2);
  Restart(3);
  EXPECT_FALSE(Serves(5 * kSecond));
  EXPECT_THAT(WhyNot(), HasSubstr("once server 1 has refilled another"));
  Kill(1);
  PlugAll();
  ASSERT_TRUE(Serves()) << WhyNot();
  EXPECT_THAT(Shard().members(), UnorderedElementsAre(2, 3));
  ExpectKeysAt(3, kKeys);
}

TEST_F(SecondMemberTest, NewLeaderContinuesTheCopy) {
  StartWithTwo(WithSlowCopies());
  Unplug(1);
  Restart(3);
  Run(6 * kSecond);
  ReplaceLeader();
  ASSERT_TRUE(Serves()) << WhyNot();
  EXPECT_LT(CountersOf(3).copied_bytes, kKeys * kValueBytes * 5 / 4);
}

TEST_F(SecondMemberTest, CopiedTailIsCutIfItsSourceIsLost) {
  StartWithTwo();
  Unplug(2);
  EXPECT_FALSE(Put("tail", "only server 1 has it").ok());
  Run(kSecond);
  const uint64_t end = ReportOf(1).announced();
  cluster_->set_report_filter([&](proto::ServerReport* report) {
    if (report->server_id() == 3 && report->shards(0).durable() >= end) Kill(1);
  });
  Restart(3);
  ASSERT_LT(Await(5 * kSecond, [&] { return !ServerOf(1).running(); }),
            5 * kSecond);
  cluster_->set_report_filter(nullptr);
  cluster_->network().KillConnectionsOf(2);
  Run(kSecond);
  EXPECT_LT(ReportOf(3).committed(), end);
  PlugAll();
  ASSERT_TRUE(Serves()) << WhyNot();
  EXPECT_LT(Shard().start(), end);
  EXPECT_TRUE(absl::IsNotFound(Get("tail", 3).status()));
}

// With two members, the coordinator's lease alone opens the read gate.
TEST_F(SecondMemberTest, WaitsOutTheLeasesOfAFormerLeader) {
  StartWithTwo();
  ReadProbe probe(cluster_.get(), 2);
  Run(kSecond);
  probe.FreezeMap();
  ASSERT_TRUE(cluster_->BeginFormer(1, 5 * kSecond));
  Cut(2, {1, 3});
  Restart(3);
  ASSERT_TRUE(Serves()) << WhyNot();
  Run(kSecond);
  EXPECT_FALSE(Shard().skips_lease_wait());
  EXPECT_EQ(probe.stale_reads, 0U);
}

TEST_F(SecondMemberTest, RestartedSurvivorNeedsConsent) {
  StartWithTwo();
  Kill(2);
  Kill(1);
  Restart(1);
  Restart(3);
  EXPECT_FALSE(Serves(10 * kSecond));
  EXPECT_THAT(Warnings(), HasSubstr("--min-replicas 1"));
}

// Server 2 has refilled server 3, and both have written on. The old store
// accepts the new pool of server 3, so a second leader knows two pools.
TEST_F(SecondMemberTest, OldStoreStartsNoSecondHistory) {
  StartWithTwo();
  const proto::StoredState old = *cluster_->store().state();
  Unplug(1);
  Restart(3);
  ASSERT_TRUE(Serves());
  Kill(2);
  Kill(3);
  cluster_->coordinator().Crash();
  Run(kSecond);
  cluster_->store().PutBack(old);
  RestartEmpty(3);
  PlugAll();
  for (int leader = 0; leader < 2; ++leader) {
    ReplaceLeader();
    Run(10 * kSecond);
    EXPECT_EQ(Shard().epoch(), old.shards(0).epoch());
  }
}

}  // namespace
}  // namespace whale::sim::second_member_test
