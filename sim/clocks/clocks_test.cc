// A shard has one clock, whatever the clocks of its members show.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/base/batch_request.h"
#include "proto/shard_counts.h"
#include "sim/clocks/lock_probe.h"
#include "sim/clocks/rig.h"
#include "tests/support/test_size.h"

namespace whale::sim::clocks::clocks_test {
namespace {

using Form = TtlProbe::Form;

constexpr int64_t kHourMs = 3'600'000;
constexpr int64_t kTtlNs = 15 * kSecond;

class OneClockTest : public testing::Test {
 protected:
  // The shard has a time record afterwards.
  void Begin(uint64_t seed = 1) {
    client_.reset();
    rig_.reset();
    rig_ = std::make_unique<Rig>(
        seed, setup_,
        std::getenv("WHALE_SIM_TRACE") != nullptr ? stdout : nullptr);
    client_ = rig_->cluster().AddClient();
    Put(kSecond);
  }
  void BeginOnVms() {
    RunOnVms(/*long_lease=*/true, &setup_);
    Begin();
  }
  void BeginSetBack() {
    Begin();
    ShiftAllClocks(-kHourMs);
    rig_->Restart({0, 1, 2}, kSecond, /*with_coordinator=*/true);
  }
  void ShiftAllClocks(int64_t by_ms) {
    rig_->ShiftClock(by_ms);
    for (size_t i = 0; i < Rig::kServers; ++i) rig_->ShiftServerClock(i, by_ms);
  }
  void Put(int64_t ttl_ns = kTtlNs, Form form = Form::kSmall) {
    rig_->probe().Put(ttl_ns, form);
    rig_->AwaitPuts();
  }
  void PausePrimary() { rig_->Pause(rig_->Member(0), 5 * kSecond); }
  // A new coordinator finds all members stopped, and so takes the longest log
  // for committed.
  void RestartPrimaryAndKeepItsTail() {
    Cluster& cluster = rig_->cluster();
    const size_t primary = rig_->Member(0);
    const uint32_t slow = cluster.server(rig_->Member(1)).node();
    rig_->Run(5 * kMillisecond);
    cluster.DelayDirectives(slow, 200 * kMillisecond);
    cluster.CrashServer(primary, /*power=*/false);
    cluster.StartServer(primary);
    rig_->Run(350 * kMillisecond);
    cluster.DelayDirectives(slow, 0);
    rig_->Restart({}, 0, /*with_coordinator=*/true);
  }
  client::OperationResult Do(const client::Operation& operation) {
    std::optional<client::OperationResult> result;
    client_->Submit(operation, [&](client::OperationResult reply) {
      result = std::move(reply);
    });
    rig_->Await("a reply comes", [&] { return result.has_value(); });
    return result.value_or(
        client::OperationResult{.status = absl::UnknownError("")});
  }
  void PutKey(int64_t ttl_ms) {
    ASSERT_EQ(Do({.type = client::OperationType::kPut,
                  .key = "key",
                  .value = "v",
                  .lifetime_ms = ttl_ms})
                  .status,
              absl::OkStatus());
  }
  int64_t NowMs() { return rig_->cluster().world().now_ns() / kMillisecond; }
  int64_t EndOfKeyMs() {
    const auto primary = static_cast<uint32_t>(rig_->Member(0) + 1);
    const int64_t left_ms = Do({.key = "key", .replica = primary}).lifetime_ms;
    return NowMs() + left_ms;
  }

  Prng random_{1};
  ClusterSetup setup_ = ShippedSetup(random_);
  std::unique_ptr<Rig> rig_;
  std::shared_ptr<ClientNode> client_;
};

TEST_F(OneClockTest, LockHasOneHolderAfterAReboot) {
  BeginSetBack();
  const size_t rebooted = rig_->Member(0);
  rig_->Restart({rebooted}, 10 * kSecond, /*with_coordinator=*/true);
  ASSERT_EQ(rig_->Member(0), rebooted);
  const LockProbe lock(&rig_->cluster(), &rig_->checker());
  rig_->Await("the lock is taken", [&] { return lock.grants() == 1; });
  rig_->RestartGracefully(rebooted);
  rig_->Await("it is taken again", [&] { return lock.grants() == 2; });
  EXPECT_EQ(rig_->Finish(), "");
}

// With a short TTL, the holder's fixed 2 s would cover the rates, too.
TEST_F(OneClockTest, LongLockHasOneHolderWhileClocksSlew) {
  setup_.max_drift_ppm = kSlewPpm;
  for (int seed = 1; seed <= SampleOrFull(8, 100); ++seed) {
    Begin(seed);
    const LockProbe lock(&rig_->cluster(), &rig_->checker(), 55 * kSecond);
    rig_->Await("both have lost it", [&] { return lock.grants() == 3; });
    ASSERT_EQ(rig_->Finish(), "") << "seed " << seed;
  }
}

// Each step restarts one or two servers, which the bits of 1 to 6 name.
TEST_F(OneClockTest, AllOrdersOfRestartsKeepTtls) {
  const int steps = SampleOrFull(2, 3);
  for (int order = 0; order < (steps == 2 ? 36 : 216); ++order) {
    BeginSetBack();
    if (order % 5 < 2) rig_->ShiftClock(2 * kHourMs);
    for (int step = 0, rest = order; step < steps; ++step, rest /= 6) {
      std::vector<size_t> servers;
      for (size_t i = 0; i < Rig::kServers; ++i) {
        if (((rest % 6 + 1) >> i & 1) != 0) servers.push_back(i);
      }
      Put(6 * kSecond);
      rig_->Restart(servers, 2 * kSecond, /*with_coordinator=*/true);
    }
    Put(2 * kSecond);
    rig_->RestartGracefully(rig_->Member(0));
    ASSERT_EQ(rig_->Finish(), "") << "order " << order;
  }
}

TEST_F(OneClockTest, WriteRightAfterAStoppedClockSetsTheBackups) {
  for (const Form form : {Form::kSmall, Form::kLarge, Form::kBatch}) {
    BeginOnVms();
    PausePrimary();
    Put(kTtlNs, form);
    // A planned change would record the time first.
    rig_->Restart({rig_->Member(0)}, kSecond);
    EXPECT_EQ(rig_->Finish(), "") << static_cast<int>(form);
  }
}

TEST_F(OneClockTest, TtlOfARequestThatCameDuringAPauseBeginsAfterIt) {
  RunOnVms(/*long_lease=*/true, &setup_);
  setup_.pauses_stop_clocks = false;
  Begin();
  rig_->cluster().world().After(4900 * kMillisecond,
                                [this] { rig_->probe().Put(3 * kSecond); });
  PausePrimary();
  EXPECT_EQ(rig_->Finish(), "");
}

// By the clock from before the pause, a new TTL would be 5 s short, and a kept
// one would set the backups back by as much.
TEST_F(OneClockTest, UpdateThatCameDuringAPauseGoesByTheTimeAfterIt) {
  using Type = client::OperationType;
  RunOnVms(/*long_lease=*/true, &setup_);
  setup_.pauses_stop_clocks = false;
  const client::Operation updates[] = {
      {.type = Type::kEdit, .key = "key", .value = "sp\1\1n"},
      {.type = Type::kAppend,
       .key = "key",
       .value = "v",
       .keep_lifetime = true},
      {.type = Type::kSetLifetime, .key = "key", .lifetime_ms = 25'000}};
  for (const client::Operation& update : updates) {
    SCOPED_TRACE(static_cast<int>(update.type));
    Begin();
    ASSERT_EQ(rig_->Finish(), "");
    ASSERT_TRUE(Do({.type = Type::kPut,
                    .key = "key",
                    .value = "s\1\1m",
                    .lifetime_ms = 30'000,
                    .typed = update.type == Type::kEdit})
                    .status.ok());
    const int64_t put_ms = NowMs();
    rig_->cluster()
        .server(rig_->Member(0))
        .PauseUntil((put_ms + 5000) * kMillisecond);
    rig_->Run(4900 * kMillisecond);
    ASSERT_EQ(Do(update).status, absl::OkStatus());
    rig_->Restart({rig_->Member(0)}, 0);
    EXPECT_NEAR(EndOfKeyMs() - put_ms, 30'000, 400);
  }
}

TEST_F(OneClockTest, LearnerDoesNotBringItsOldClockBack) {
  BeginOnVms();
  const size_t learner = rig_->Member(2);
  rig_->Exclude(learner, [this] {
    Put(kSecond);
    PausePrimary();
    Put(30 * kSecond);
  });
  rig_->MakePrimary(learner);
  EXPECT_EQ(rig_->Finish(), "");
}

// Unlike a planned change, this one records no time before the learner joins.
TEST_F(OneClockTest, LearnerThatReplacesACrashedMemberBringsNoClock) {
  for (const int position : {0, 1}) {
    BeginOnVms();
    rig_->Exclude(rig_->Member(2), [&] {
      Put(kSecond);
      PausePrimary();
      Put(40 * kSecond);
      Cluster* const cluster = &rig_->cluster();
      const size_t server = rig_->Member(position);
      cluster->CrashServer(server, /*power=*/false);
      rig_->Run(10 * kSecond);
      cluster->world().After(15 * kSecond,
                             [=] { cluster->StartServer(server); });
    });
    EXPECT_EQ(rig_->Finish(), "") << position;
  }
}

TEST_F(OneClockTest, GracefulStopOfThePrimaryKeepsTtlsExact) {
  Begin();
  rig_->Run(200 * kMillisecond);
  PutKey(30'000);  // without a time record
  const int64_t end_ms = EndOfKeyMs();
  rig_->RestartGracefully(rig_->Member(0));
  EXPECT_NEAR(EndOfKeyMs(), end_ms, 20);
}

TEST_F(OneClockTest, RollingRestartOfAnIdleShardHandsTheClockOn) {
  BeginOnVms();
  ASSERT_EQ(rig_->Finish(), "");
  PausePrimary();
  Put();
  for (const int position : {2, 1, 0})
    rig_->Restart({rig_->Member(position)}, 0);
  EXPECT_EQ(rig_->Finish(), "");
}

// The wall clocks would not count the outage.
TEST_F(OneClockTest, OnlySurvivorGivesItsClockAlthoughItHasRestartedBefore) {
  Begin();
  ASSERT_EQ(rig_->Finish(), "");
  Put(30 * kSecond);
  const size_t survivor = rig_->Member(2);
  rig_->Restart({survivor}, 0);
  rig_->ShiftServerClock(survivor, -kHourMs);
  rig_->Restart(
      {(survivor + 1) % Rig::kServers, (survivor + 2) % Rig::kServers},
      10 * kSecond, /*with_coordinator=*/true);
  EXPECT_NE(rig_->Member(0), survivor);
  EXPECT_EQ(rig_->Finish(), "");
}

// The primary survives the change with a put that only it has.
TEST_F(OneClockTest, BackupThatIsMissingAPutDoesNotGiveItsClock) {
  BeginOnVms();
  PausePrimary();
  rig_->Mute(rig_->Member(0));
  rig_->probe().Put(30 * kSecond);
  rig_->Run(5 * kMillisecond);
  rig_->Restart({rig_->Member(2)}, 12 * kSecond);
  EXPECT_EQ(rig_->Finish(), "");
}

TEST_F(OneClockTest, OutageCountsAlthoughThePrimaryReturnsWithAnUnsentPut) {
  Begin();
  Put();
  rig_->Mute(rig_->Member(0));
  rig_->probe().Put(kSecond);
  rig_->Run(5 * kMillisecond);
  rig_->Restart({rig_->Member(0)}, 10 * kSecond, /*with_coordinator=*/true);
  EXPECT_EQ(rig_->Finish(), "");
}

TEST_F(OneClockTest, SurvivorThatIsMissingAPlainPutGivesItsClock) {
  Begin();
  PutKey(kHourMs);
  const int64_t end_ms = EndOfKeyMs();
  rig_->Run(20 * kSecond);
  const client::Operation plain{
      .type = client::OperationType::kPut, .key = "plain", .value = "v"};
  ASSERT_EQ(Do(plain).status, absl::OkStatus());
  rig_->Mute(rig_->Member(0));
  client_->Submit(plain, [](const client::OperationResult&) {});
  RestartPrimaryAndKeepItsTail();
  EXPECT_NEAR(EndOfKeyMs(), end_ms, 400);
}

TEST_F(OneClockTest, BackupThatIsMissingAPutBelowTheCutDoesNotGiveItsClock) {
  BeginOnVms();
  PausePrimary();
  rig_->Mute(rig_->Member(0));
  rig_->probe().Put(30 * kSecond);
  RestartPrimaryAndKeepItsTail();
  EXPECT_EQ(rig_->Finish(), "");
}

// The backups stop before they have looked at the last put, and the change
// waits for the dead primary.
TEST_F(OneClockTest, TimeCountsWhileAChangeWaits) {
  BeginOnVms();
  rig_->Run(3 * kSecond);
  Put();
  rig_->Restart({rig_->Member(0)}, 5 * kSecond);
  EXPECT_EQ(rig_->Finish(), "");
}

TEST_F(OneClockTest, KeyOfAnIdleShardEndsWhilePrimariesKeepFailing) {
  BeginSetBack();
  Put(5 * kSecond);
  const int64_t end_ns = rig_->cluster().world().now_ns() + 6 * kSecond;
  for (size_t i = 0; i < 100 && rig_->cluster().world().now_ns() < end_ns;
       ++i) {
    rig_->MakePrimary(i % Rig::kServers);
    rig_->Restart({i % Rig::kServers}, 0);
  }
  EXPECT_FALSE(rig_->probe().has_live_keys());
  EXPECT_EQ(rig_->Finish(), "");
}

// Both backups learn a put 3 s late, so the shard's clock falls behind.
TEST_F(OneClockTest, RestartOfAllKeepsTheLagOfTheShard) {
  RunOnVms(/*long_lease=*/true, &setup_);
  setup_.pauses_stop_clocks = false;
  Begin();
  rig_->probe().Put(kSecond);
  rig_->cluster()
      .server(rig_->Member(1))
      .PauseUntil(rig_->cluster().world().now_ns() + 3 * kSecond);
  rig_->cluster().world().After(50 * kMillisecond, [this] {
    rig_->cluster().CrashServer(rig_->Member(0), /*power=*/false);
  });
  rig_->Pause(rig_->Member(2), 3 * kSecond);
  rig_->Restart({rig_->Member(0)}, 0);
  Put();
  // Cleaning replaces the time record by a note.
  const std::string value(8 << 10, 'v');
  for (int i = 0; i < 500; ++i) {
    ASSERT_TRUE(
        Do({.type = client::OperationType::kPut, .key = "hot", .value = value})
            .status.ok());
  }
  rig_->Restart({0, 1, 2}, kSecond);
  EXPECT_EQ(rig_->Finish(), "");
}

TEST_F(OneClockTest, OneWrongClockMakesAKeyLateByTheOutageAtMost) {
  for (const int64_t error_ms : {kHourMs, -kHourMs}) {
    for (size_t host = 0; host < Rig::kServers; ++host) {
      SCOPED_TRACE(testing::Message() << error_ms << " ms on host " << host);
      Begin();
      PutKey(60'000);
      const int64_t end_ms = EndOfKeyMs();
      rig_->ShiftServerClock(host, error_ms);
      if (host == 0) rig_->ShiftClock(error_ms);
      rig_->Run(20 * kSecond);
      const int64_t crash_ms = NowMs();
      rig_->Restart({0, 1, 2}, kSecond, /*with_coordinator=*/true);
      const int64_t late_ms = EndOfKeyMs() - end_ms;
      EXPECT_GE(late_ms, -300);  // the count has approached the coordinator
      EXPECT_LE(late_ms, NowMs() - crash_ms + 1500);
    }
  }
}

TEST_F(OneClockTest, LeapOfOneHostEndsNoKeyEarly) {
  for (const int position : {0, 1}) {
    for (const bool with_coordinator : {false, true}) {
      SCOPED_TRACE(testing::Message() << position << with_coordinator);
      Begin();
      PutKey(60'000);
      const int64_t end_ms = EndOfKeyMs();
      const size_t host = rig_->Member(position);
      rig_->cluster().server(host).clock().Jump(kHourMs * kMillisecond);
      if (with_coordinator)
        rig_->cluster().coordinator().Leap(kHourMs * kMillisecond);
      rig_->Run(2 * kSecond);
      if (rig_->Member(0) != host) rig_->MakePrimary(host);
      EXPECT_GE(EndOfKeyMs(), end_ms - 50);
      EXPECT_LE(EndOfKeyMs(), end_ms + 1000);
    }
  }
}

TEST_F(OneClockTest, PauseOfAllHostsCountsIfTheirClocksRun) {
  Begin();
  ASSERT_EQ(rig_->Finish(), "");
  PutKey(60'000);
  const int64_t end_ms = EndOfKeyMs();
  Cluster& cluster = rig_->cluster();
  const int64_t until_ns = cluster.world().now_ns() + 30 * kSecond;
  cluster.coordinator().PauseUntil(until_ns);
  for (size_t i = 0; i < Rig::kServers; ++i) {
    cluster.server(i).PauseUntil(until_ns);
  }
  rig_->Run(30 * kSecond);
  // A new TTL must not be shortened when the pause is counted.
  Put();
  EXPECT_LT(cluster.world().now_ns(), until_ns + kSecond);
  EXPECT_NEAR(EndOfKeyMs(), end_ms, 50);
  EXPECT_EQ(rig_->Finish(), "");
}

TEST_F(OneClockTest, PausedPrimaryTakesTtlsAgainWithoutACoordinator) {
  Begin();
  PutKey(60'000);
  const int64_t end_ms = EndOfKeyMs();
  rig_->cluster().coordinator().Crash();
  rig_->Pause(rig_->Member(0), 5 * kSecond);
  EXPECT_EQ(Do({.type = client::OperationType::kPut,
                .key = "other",
                .value = "v",
                .lifetime_ms = 1000})
                .status,
            absl::OkStatus());
  EXPECT_NEAR(EndOfKeyMs(), end_ms + 5350, 500);
}

TEST_F(OneClockTest, OutageCountsWhileOnlyTheCoordinatorsClockIsAhead) {
  Begin();
  rig_->ShiftClock(kHourMs);
  rig_->Run(kSecond);
  PutKey(60'000);
  const int64_t end_ms = EndOfKeyMs();
  rig_->Restart({0, 1, 2}, 30 * kSecond, /*with_coordinator=*/false);
  EXPECT_NEAR(EndOfKeyMs(), end_ms, 100);
}

TEST_F(OneClockTest, CoordinatorIsTheSecondClockOfServersOnOneHost) {
  setup_.has_one_kernel = true;
  Begin();
  const auto shift_host = [this](int64_t by_ms) {
    for (size_t i = 0; i < Rig::kServers; ++i) rig_->ShiftServerClock(i, by_ms);
  };
  // The host boots with a late clock, while the coordinator's is late as well.
  // Only the coordinator's is corrected before the put.
  ShiftAllClocks(-kHourMs);
  rig_->Restart({0, 1, 2}, kSecond, /*with_coordinator=*/true);
  rig_->ShiftClock(kHourMs);
  rig_->Run(kSecond);
  PutKey(60'000);
  const int64_t end_ms = EndOfKeyMs();
  for (size_t i = 0; i < Rig::kServers; ++i) {
    rig_->cluster().CrashServer(i, /*power=*/false);
  }
  shift_host(kHourMs);
  rig_->Restart({0, 1, 2}, 10 * kSecond, /*with_coordinator=*/true);
  EXPECT_NEAR(EndOfKeyMs(), end_ms, 100);
}

TEST_F(OneClockTest, OutageCountsInFullOnceAWrongClockIsRightAgain) {
  Begin();
  rig_->ShiftServerClock(1, kHourMs);
  rig_->Run(kSecond);
  PutKey(60'000);
  const int64_t end_ms = EndOfKeyMs();
  rig_->ShiftServerClock(1, -kHourMs);
  rig_->Run(2 * kSecond);
  rig_->Restart({0, 1, 2}, 30 * kSecond, /*with_coordinator=*/true);
  EXPECT_NEAR(EndOfKeyMs(), end_ms, 25);
}

TEST_F(OneClockTest, IdleShardWithRightClocksOrdersNoTimeRecords) {
  Begin();
  ASSERT_EQ(rig_->Finish(), "");
  PutKey(kHourMs);
  rig_->Run(2 * kSecond);
  const auto time_ms = [this] {
    return rig_->cluster()
        .server(rig_->Member(0))
        .server()
        ->last_report()
        .shards(0)
        .time_ms();
  };
  const uint64_t before_ms = time_ms();
  rig_->Run(60 * kSecond);
  EXPECT_EQ(time_ms(), before_ms);
}

TEST_F(OneClockTest, WritesWithoutATtlReadNoFurtherClock) {
  rig_ = std::make_unique<Rig>(1, setup_, nullptr);
  client_ = rig_->cluster().AddClient();
  const client::Operation put{
      .type = client::OperationType::kPut, .key = "key", .value = "v"};
  client::BatchRequest batch;
  batch.Write(put);
  const auto readings = [this] {
    uint64_t sum = 0;
    for (size_t i = 0; i < Rig::kServers; ++i) {
      sum += rig_->cluster().server(i).clock().full_readings();
    }
    return sum;
  };
  const uint64_t before = readings();
  int batches = 0;
  for (int i = 0; i < 200; ++i) {
    client_->core()->SubmitBatch(batch, false, kSecond,
                                 [&](const client::OperationResult& result) {
                                   batches += result.status.ok();
                                 });
    ASSERT_EQ(Do(put).status, absl::OkStatus());
    rig_->Run(15 * kMillisecond);
  }
  EXPECT_EQ(batches, 200);
  // Each report and each directive takes one reading.
  EXPECT_LT(readings() - before, 100U);
}

TEST_F(OneClockTest, StartInAnotherCenturyLeavesNoTimeInTheLog) {
  Begin();
  PutKey(kHourMs);
  ASSERT_EQ(rig_->Finish(), "");
  for (const int64_t years : {100, -100}) {
    // In the outage, or the primary would record the step.
    for (size_t i = 0; i < Rig::kServers; ++i) {
      rig_->cluster().CrashServer(i, /*power=*/false);
    }
    ShiftAllClocks(years * 365 * 24 * kHourMs);
    rig_->Restart({0, 1, 2}, kSecond, /*with_coordinator=*/true);
  }
  EXPECT_EQ(Do({.key = "key"}).status, absl::OkStatus());
}

TEST_F(OneClockTest, ChildTakesAParentsClockThatIsBehind) {
  BeginOnVms();
  PausePrimary();
  rig_->ShiftServerClock(rig_->Member(0), 5000);  // as its time service would
  Put(kSecond);
  rig_->Restart({rig_->Member(0)},
                0);  // now all servers are ahead of the shard
  for (int i = 0; i < 8; ++i) Put(4 * kSecond);
  // The copy takes long enough for the child to look for keys that are due.
  rig_->cluster().coordinator().SetStoreDelay(100 * kMillisecond);
  ASSERT_TRUE(rig_->BeginSplit(2));
  EXPECT_EQ(rig_->Finish(), "");
  EXPECT_EQ(CountsOf(*rig_->cluster().store().state()).kept, 2U);
}

TEST_F(OneClockTest, WithRightClocksEachReplicaIsExact) {
  Begin();
  for (uint32_t replica = 1; replica <= Rig::kServers; ++replica) {
    PutKey(1000);
    rig_->Run(200 * kMillisecond);
    PutKey(1000);  // without a time record
    rig_->Run(150 * kMillisecond);
    const int64_t left_ms = Do({.key = "key", .replica = replica}).lifetime_ms;
    EXPECT_THAT(left_ms, testing::AllOf(testing::Gt(840), testing::Lt(855)));
    rig_->Run((left_ms + 5) * kMillisecond);
    EXPECT_TRUE(
        absl::IsNotFound(Do({.key = "key", .replica = replica}).status));
  }
}

// The backup's count passes the expiry time while the primary's clock stands.
TEST_F(OneClockTest, KeyThatAStaleReadFindsAbsentNeverReturns) {
  BeginOnVms();
  ASSERT_EQ(rig_->Finish(), "");  // the probe is not told of this pause
  PutKey(1000);
  rig_->Run(200 * kMillisecond);  // until the backup knows of the commit
  const auto backup = static_cast<uint32_t>(rig_->Member(1) + 1);
  rig_->cluster()
      .server(rig_->Member(0))
      .PauseUntil(rig_->cluster().world().now_ns() + 3 * kSecond);
  rig_->Run(2 * kSecond);
  for (int i = 0; Do({.key = "key",
                  .read_level = client::ReadLevel::kStale,
                  .replica = backup})
                      .status.ok();
       ++i) {
    ASSERT_LT(i, 30);
    rig_->Run(100 * kMillisecond);
  }
  EXPECT_TRUE(absl::IsNotFound(Do({.key = "key"}).status));
}

}  // namespace
}  // namespace whale::sim::clocks::clocks_test
