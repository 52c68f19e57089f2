// Moments of a change of configuration that random seeds meet once in thousands
// (protocol, section 8).
#include <gtest/gtest.h>

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "sim/cluster_fixture.h"
#include "sim/operator.h"

namespace whale::sim::change_test {
namespace {

class ChangeTest : public ClusterTest {
 protected:
  SimNetwork& network() { return cluster_->network(); }
  // Empty: the process is not there, or has not told anything yet.
  proto::ShardReport ReportOf(size_t index) {
    ServerNode& server = cluster_->server(index);
    if (!server.running()) return {};
    const proto::ServerReport& report = server.server()->last_report();
    return report.shards().empty() ? proto::ShardReport() : report.shards(0);
  }
  // A change whose survivors are all members.
  void ChangeOnce() {
    const uint64_t epoch = cluster_->store().state()->shards(0).epoch();
    ASSERT_TRUE(SetAnotherPolicy(cluster_.get()));
    while (cluster_->store().state()->shards(0).epoch() == epoch ||
           !cluster_->IsComplete()) {
      ASSERT_TRUE(world_->RunOne(world_->now_ns() + kSecond));
    }
  }
};

// Where completion does not mean visible, what has completed may land when the
// next epoch has begun, and write over what that puts there.
TEST_F(ChangeTest, WhoHasStoppedHasNothingThatMayLand) {
  ClusterSetup setup;
  setup.shards = 1;
  setup.mirrors = 0;
  setup.by_value_max_bytes = 0;
  setup.network.flush_method = fabric::FlushMethod::kReadAfterWrite;
  setup.network.slow_land_chance = 1;
  setup.network.slow_land_delay_ns = 20 * kMillisecond;
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    Form(seed, setup);
    ASSERT_TRUE(Put("key", "old").ok());
    PutAll({"a", "b", "c", "d"}, std::string(8 << 10, 'n'));
    const uint64_t epoch = ReportOf(0).epoch();
    ASSERT_TRUE(SetAnotherPolicy(cluster_.get()));
    std::set<size_t> stopped;
    for (const int64_t end_ns = world_->now_ns() + kSecond;
         world_->RunOne(end_ns) && !HasFailure();) {
      for (size_t i = 0; i < setup.servers; ++i) {
        const proto::ShardPhase phase = ReportOf(i).phase();
        if (phase != proto::SHARD_STOPPED && phase != proto::SHARD_SEALED) {
          continue;
        }
        stopped.insert(i);
        for (size_t other = 0; other < setup.servers; ++other) {
          EXPECT_FALSE(network().MayLand(i + 1, other + 1))
              << "seed " << seed << ", from server " << i + 1 << " to "
              << other + 1;
        }
      }
    }
    EXPECT_GT(ReportOf(0).epoch(), epoch);
    EXPECT_EQ(stopped.size(), setup.servers);
  }
}

// Reports that are sent before the new primary has heard of its backups say
// that they lack something, though only since the change.
TEST_F(ChangeTest, LagIsCountedFromTheChangeOn) {
  ClusterSetup setup;
  setup.shards = 1;
  Form(1, setup);
  ASSERT_TRUE(Put("key", "value").ok());
  Run(30 * kSecond);
  const uint64_t epoch = ReportOf(0).epoch();
  const int64_t begin_ns = world_->now_ns();
  ASSERT_TRUE(SetAnotherPolicy(cluster_.get()));
  bool lagged = false;
  while (world_->now_ns() < begin_ns + kSecond) {
    ASSERT_TRUE(world_->RunOne(begin_ns + kSecond) || lagged);
    for (size_t i = 0; i < setup.servers; ++i) {
      const proto::ShardReport report = ReportOf(i);
      lagged |= report.epoch() > epoch && report.lag_bytes() > 0;
      EXPECT_LE(report.lag_us() * 1000,
                static_cast<uint64_t>(world_->now_ns() - begin_ns));
    }
  }
  EXPECT_TRUE(lagged);
}

// Some of its segments are gone, others not. It dies once more when a part of
// the new copy is there: what is left of the old log is no end of that.
TEST_F(ChangeTest, ServerThatDiesWhileItClearsADamagedLogRestarts) {
  ClusterSetup setup;
  setup.shards = 1;
  setup.segment_bytes = 32 << 10;
  setup.segment_slots = 64;
  setup.lease_us = 100'000;
  constexpr size_t kVictim = 2;
  // Every fifth combination: each number of effects occurs.
  for (uint64_t run = 0; run < 24 * 8; run += 5) {
    const uint64_t effects = 1 + run % 24;
    const uint64_t more = 8 + 8 * (run / 24);
    SCOPED_TRACE(testing::Message() << effects << " and " << more);
    Form(effects, setup);
    for (int i = 0; i < 40; ++i) {
      ASSERT_TRUE(Put("key" + std::to_string(i), std::string(5000, 'v')).ok());
    }
    Run(kSecond);
    // What rots must be older than the epoch.
    cluster_->CrashServer(kVictim, false);
    Run(20 * kMillisecond);
    cluster_->StartServer(kVictim);
    Run(3 * kSecond);
    ASSERT_TRUE(cluster_->IsWhole());
    ServerNode& victim = cluster_->server(kVictim);
    const auto place = victim.PlaceToRot();
    ASSERT_TRUE(place.has_value());
    victim.Crash(false);
    victim.memory()->Rot(*place, *place + 1, world_->random());
    Run(kSecond);
    cluster_->StartServer(kVictim);
    while (ReportOf(kVictim).epoch() == 0) {
      ASSERT_TRUE(world_->RunOne(world_->now_ns() + kSecond));
    }
    EXPECT_TRUE(ReportOf(kVictim).damaged());
    for (const uint64_t after : {effects, more}) {
      bool died = false;
      cluster_->CrashServerAfter(kVictim, after, false, [&] { died = true; });
      Run(kSecond);
      EXPECT_TRUE(died);
      cluster_->StartServer(kVictim);
    }
    Run(5 * kSecond);
    EXPECT_TRUE(cluster_->IsWhole());
    EXPECT_EQ(cluster_->Failure(), "");
    for (int i = 0; i < 40; ++i) {
      EXPECT_EQ(Get("key" + std::to_string(i), kVictim + 1).value(),
                std::string(5000, 'v'));
    }
  }
}

// A shard that lives for years. Its replicas tell apart what they must, and a
// server whose pool is lost after all that is filled again.
TEST_F(ChangeTest, EmptyReplicaBecomesWholeAfterThousandsOfChanges) {
  constexpr uint64_t kChanges = 5000;
  constexpr size_t kVictim = 2;
  ClusterSetup setup;
  setup.shards = 1;
  setup.segment_slots = 64;
  setup.control_delay_ns = 20 * kMicrosecond;
  Form(1, setup);
  ASSERT_TRUE(Put("oldest", "value").ok());
  for (uint64_t i = 1; i <= kChanges; ++i) {
    ASSERT_NO_FATAL_FAILURE(ChangeOnce());
    if (i % 100 != 0) continue;
    ASSERT_TRUE(Put("key" + std::to_string(i), "v").ok());
  }
  EXPECT_GT(cluster_->store().state()->shards(0).epoch(), kChanges);
  EXPECT_LT(cluster_->store().state()->shards(0).history_size(), 10);

  cluster_->CrashServer(kVictim, false);
  cluster_->server(kVictim).LosePool();
  cluster_->StartServer(kVictim);
  Run(10 * kSecond);
  ASSERT_TRUE(cluster_->IsWhole());
  EXPECT_EQ(cluster_->Failure(), "");
  // It counts: the others can be missed.
  for (size_t i = 0; i < kVictim; ++i) {
    cluster_->CrashServer(i, false);
    Run(3 * kSecond);
    EXPECT_EQ(Get("oldest", kVictim + 1).value(), "value");
    EXPECT_EQ(Get("key100", kVictim + 1).value(), "v");
    EXPECT_TRUE(Put("oldest", "value").ok());
    cluster_->StartServer(i);
    Run(5 * kSecond);
    ASSERT_TRUE(cluster_->IsWhole());
  }
}

// The record was delivered and acknowledged, and rots before the backup has
// looked at it.
TEST_F(ChangeTest, BackupThatFindsDamageIsExcludedAndFilledAgain) {
  constexpr size_t kVictim = 2;
  ClusterSetup setup;
  setup.shards = 1;
  setup.mirrors = 2;
  Form(1, setup);
  const std::string value(100, 'v');
  int puts = 0;
  while (cluster_->store().changes().left_out == 0) {
    ASSERT_LT(++puts, 100);
    const client::OperationResult put =
        Do(OperationType::kPut, "key" + std::to_string(puts), value);
    ASSERT_TRUE(put.status.ok());
    cluster_->server(kVictim).RotRecord(0, Lsn(put.version));
    Run(100 * kMillisecond);
  }
  Run(5 * kSecond);
  EXPECT_TRUE(cluster_->IsWhole());
  EXPECT_EQ(cluster_->Failure(), "");
  EXPECT_EQ(cluster_->CompareLogs().problem, "");
  for (int i = 1; i <= puts; ++i) {
    EXPECT_EQ(Get("key" + std::to_string(i), kVictim + 1).value(), value);
  }
}

// Nobody reads the record again, until a server with an empty pool copies it.
TEST_F(ChangeTest, PrimaryWhoseLogALearnerFindsDamagedIsReplaced) {
  constexpr size_t kPrimary = 0;
  constexpr size_t kLearner = 2;
  ClusterSetup setup;
  setup.shards = 1;
  setup.min_replicas = 1;
  setup.lease_us = 100'000;
  Form(1, setup);
  const client::OperationResult put = Do(OperationType::kPut, "key", "value");
  ASSERT_TRUE(put.status.ok());
  ASSERT_TRUE(Put("other", "value").ok());
  Run(kSecond);
  cluster_->server(kPrimary).RotRecord(0, Lsn(put.version));
  cluster_->CrashServer(kLearner, false);
  cluster_->server(kLearner).LosePool();
  Run(kSecond);
  cluster_->StartServer(kLearner);
  Run(10 * kSecond);
  EXPECT_TRUE(cluster_->IsWhole());
  EXPECT_EQ(cluster_->Failure(), "");
  EXPECT_EQ(cluster_->CompareLogs().problem, "");
  for (const uint32_t server : {1, 2, 3}) {
    EXPECT_EQ(Get("key", server).value(), "value");
  }
}

// The server leaves with records that the others cut off, comes back after many
// changes, and dies as soon as it has begun to copy. The records that it
// alone had lie behind the copy then, and are no part of the log.
TEST_F(ChangeTest, RecordsOfAnOldCutStayOutAfterManyChanges) {
  constexpr size_t kPrimary = 0;
  ClusterSetup setup;
  setup.shards = 1;
  setup.lease_us = 100'000;
  for (uint64_t effects = 1; effects <= 40; ++effects) {
    SCOPED_TRACE(testing::Message() << "crash after " << effects);
    Form(effects, setup);
    ASSERT_TRUE(Put("key", "old").ok());
    Run(100 * kMillisecond);
    // Nothing that the primary delivers arrives.
    const uint32_t primary = cluster_->server(kPrimary).node();
    for (const uint32_t other : {2, 3}) network().CutLink(primary, other);
    client_->Submit({.type = OperationType::kPut,
                     .key = "key",
                     .value = "never committed",
                     .timeout_ns = 50 * kMillisecond},
                    [](const client::OperationResult& answer) {
                      EXPECT_FALSE(answer.status.ok());
                    });
    Run(20 * kMillisecond);
    cluster_->CrashServer(kPrimary, false);
    for (const uint32_t other : {2, 3}) network().HealLink(primary, other);
    Run(kSecond);
    for (int i = 0; i < 5; ++i) {
      const uint64_t epoch = cluster_->store().state()->shards(0).epoch();
      ASSERT_TRUE(SetAnotherPolicy(cluster_.get()));
      Run(100 * kMillisecond);
      ASSERT_GT(cluster_->store().state()->shards(0).epoch(), epoch);
      ASSERT_TRUE(Put("key", "new" + std::to_string(i)).ok());
    }
    cluster_->StartServer(kPrimary);
    bool died = false;
    cluster_->CrashServerAfter(kPrimary, effects, false, [&] { died = true; });
    Run(kSecond);
    EXPECT_TRUE(died);
    cluster_->StartServer(kPrimary);
    Run(5 * kSecond);
    ASSERT_TRUE(cluster_->IsWhole());
    EXPECT_EQ(cluster_->Failure(), "");
    EXPECT_EQ(Get("key", kPrimary + 1).value(), "new4");
    EXPECT_EQ(cluster_->CompareLogs().problem, "");
  }
}

// The learner cannot end while its READ is in flight, so it is still there when
// the server must copy again.
TEST_F(ChangeTest, MoveEndsThatWasCanceledAndOrderedAgainDuringARead) {
  constexpr uint32_t kTarget = 3;
  ClusterSetup setup;
  setup.shards = 1;
  setup.replicas = 2;
  setup.segment_slots = 64;
  const std::string value(8 << 10, 'v');
  const auto place_second_replica_on = [this](uint32_t server) {
    return cluster_->coordinator().Ask([server](proto::StoredState* state) {
      state->mutable_shards(0)->set_placed(1, server);
      return absl::StatusOr<std::string>("");
    });
  };
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    Form(seed, setup);
    // With a short log, the server would join before it has copied anything.
    for (int i = 0; i < 500; ++i) {
      ASSERT_TRUE(Put("key" + std::to_string(i), value).ok());
    }
    Operator an_operator(cluster_.get(), seed);
    an_operator.AddSpareServers();
    Run(kSecond);
    cluster_->StartServer(kTarget - 1);
    Run(kSecond);
    ASSERT_TRUE(place_second_replica_on(kTarget));
    const int64_t end_ns = world_->now_ns() + 5 * kSecond;
    while (cluster_->server(kTarget - 1).server()->counters().copied_bytes ==
           0) {
      ASSERT_TRUE(world_->RunOne(end_ns));
    }
    network().CutLink(kTarget, 1);
    ASSERT_TRUE(place_second_replica_on(2));
    Run(10 * kMillisecond);
    ASSERT_TRUE(place_second_replica_on(kTarget));
    Run(10 * kMillisecond);
    network().HealAllLinks();
    Run(5 * kSecond);
    ASSERT_TRUE(an_operator.Done()) << "seed " << seed;
    EXPECT_EQ(Get("key0", kTarget).value(), value);
  }
}

}  // namespace
}  // namespace whale::sim::change_test
