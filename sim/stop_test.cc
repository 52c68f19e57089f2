// Orderly stops: servers hand their shards over, and nobody waits for a lease.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "node/hand_over.h"
#include "sim/checkers/history.h"
#include "sim/checkers/linearizability.h"
#include "sim/cluster_fixture.h"
#include "sim/workload.h"

namespace whale::sim::stop_test {
namespace {

using State = node::HandOver::State;

constexpr int64_t kLeaseNs = 10 * kSecond;

ClusterSetup WithLongLease(uint32_t shards = 3) {
  ClusterSetup setup;
  setup.shards = shards;
  setup.segment_slots = 16 * shards;
  setup.lease_us = kLeaseNs / kMicrosecond;
  setup.key_life_ns = 3600 * kSecond;
  return setup;
}

class StopTest : public ClusterTest {
 protected:
  void FormWhole(uint64_t seed, const ClusterSetup& setup) {
    Form(seed, setup);
    AwaitWhole();
  }
  template <typename Predicate>
  void Await(Predicate done) {
    const int64_t end_ns = world_->now_ns() + 4 * kLeaseNs;
    while (!done()) {
      ASSERT_TRUE(world_->RunOne(end_ns))
          << cluster_->Failure() << cluster_->coordinator().Warnings();
    }
  }
  void AwaitWhole() {
    Await([this] { return cluster_->IsWhole(); });
  }
  // Returns how long the server took to exit.
  int64_t Stop(size_t index) {
    const int64_t begin_ns = world_->now_ns();
    cluster_->StopServer(index, [] {});
    Await([&] { return !cluster_->server(index).running(); });
    return world_->now_ns() - begin_ns;
  }
  size_t PrimaryOf(int shard) {
    return cluster_->store().state()->shards(shard).members(0) - 1;
  }

  // Restarts each server under load, as soon as the last one is a member again.
  void RestartEachUnderLoad(const ClusterSetup& setup) {
    ASSERT_NO_FATAL_FAILURE(FormWhole(1, setup));
    checkers::History history;
    Workload load(cluster_.get(),
                  {.clients = 2,
                   .keys = 24,
                   .in_flight = 4,
                   .max_value_bytes = 4000,
                   .think_ns = 2 * kMillisecond,
                   .min_timeout_ns = 2 * kLeaseNs,
                   .max_timeout_ns = 2 * kLeaseNs,
                   .pinned_replica = 0},
                  &history);
    load.Start();
    Run(50 * kMillisecond);
    for (size_t i = 0; i < cluster_->server_count(); ++i) {
      EXPECT_LT(Stop(i), 500 * kMillisecond);
      EXPECT_EQ(cluster_->server(i).stop_state(), State::kDone);
      Run(50 * kMillisecond);
      cluster_->StartServer(i);
      ASSERT_NO_FATAL_FAILURE(AwaitWhole());
    }
    Run(50 * kMillisecond);
    load.Stop();
    ASSERT_NO_FATAL_FAILURE(Await([&] { return load.Quiet(); }));

    EXPECT_GT(load.operations(), 1000U);
    EXPECT_EQ(load.answered(), load.operations());
    int64_t longest_ns = 0;
    for (const checkers::Operation& operation : history.operations()) {
      longest_ns = std::max(longest_ns, operation.answered - operation.invoked);
    }
    EXPECT_LT(longest_ns, 200 * kMillisecond);
    EXPECT_EQ(checkers::CheckLinearizability(history).problem, "");
    EXPECT_EQ(cluster_->store().changes().lacking, 0U);
    EXPECT_EQ(cluster_->Failure(), "");
    for (const proto::StoredShard& shard :
         cluster_->store().state()->shards()) {
      EXPECT_EQ(shard.policy().mirrors(), setup.mirrors);
    }
  }
};

TEST_F(StopTest, RollingRestartFailsNoOperationAndWaitsForNoLease) {
  RestartEachUnderLoad(WithLongLease());
}

TEST_F(StopTest, RollingRestartWithDisksThatLag) {
  ClusterSetup setup = WithLongLease();
  setup.survives = pmem::Survives::kPower;
  setup.disk_write_ns = 200 * kMicrosecond;
  setup.disk_interval_ns = 20 * kMillisecond;
  RestartEachUnderLoad(setup);
}

TEST_F(StopTest, RollingRestartWithoutMirrors) {
  ClusterSetup setup = WithLongLease();
  setup.mirrors = 0;
  setup.by_value_max_bytes = 0;
  RestartEachUnderLoad(setup);
}

TEST_F(StopTest, ServerCopiesOnlyWhatItHasMissed) {
  ClusterSetup setup = WithLongLease(1);
  setup.copy_bytes_per_second = 64 << 10;
  ASSERT_NO_FATAL_FAILURE(FormWhole(3, setup));
  for (int i = 0; i < 200; ++i) {
    ASSERT_TRUE(Put(std::to_string(i), std::string(4 << 10, 'v')).ok());
  }
  Stop(0);
  ASSERT_TRUE(Put("missed", "value").ok());
  const int64_t begin_ns = world_->now_ns();
  cluster_->StartServer(0);
  ASSERT_NO_FATAL_FAILURE(AwaitWhole());
  // The whole log would take 12 s.
  EXPECT_LT(world_->now_ns() - begin_ns, kSecond);
  EXPECT_EQ(Get("missed", 1).value_or(""), "value");
}

TEST_F(StopTest, PrimariesReturnTogether) {
  ASSERT_NO_FATAL_FAILURE(FormWhole(4, WithLongLease(12)));
  Stop(1);
  Run(5 * kSecond);
  cluster_->StartServer(1);
  Run(500 * kMillisecond);
  std::map<size_t, int> primaries;
  for (int shard = 0; shard < 12; ++shard) ++primaries[PrimaryOf(shard)];
  EXPECT_EQ(primaries, (std::map<size_t, int>{{0, 4}, {1, 4}, {2, 4}}));
}

class DeafStopTest : public StopTest,
                     public ::testing::WithParamInterface<bool> {};
INSTANTIATE_TEST_SUITE_P(FastFailover, DeafStopTest, ::testing::Bool());

TEST_P(DeafStopTest, ServerThatHearsNothingServesNoOldValue) {
  ClusterSetup setup = WithLongLease(1);
  setup.fast_failover = GetParam();
  setup.has_one_kernel = true;  // so that the server trusts its lease
  setup.reads = ReadPolicy::kLeased;
  ASSERT_NO_FATAL_FAILURE(FormWhole(5, setup));
  Run(kLeaseNs + kSecond);
  checkers::History history;
  Workload load(cluster_.get(),
                {.clients = 2,
                 .readers = 1,
                 .keys = 2,
                 .in_flight = 2,
                 .min_timeout_ns = 20 * kMillisecond,
                 .max_timeout_ns = 20 * kMillisecond,
                 .any_replica = 0,
                 .pinned_replica = 0},
                &history);
  load.Start();
  Run(50 * kMillisecond);
  const size_t primary = PrimaryOf(0);
  cluster_->StopServer(primary, [] {});
  Run(10 * kMillisecond);
  // It goes on as the primary, and the reader believes it.
  cluster_->DelayDirectives(cluster_->server(primary).node(), 2 * kSecond);
  cluster_->network().CutLink(load.client(0).node(), kCoordinatorNode);
  Run(kSecond / 2);
  load.Stop();
  ASSERT_NO_FATAL_FAILURE(Await([&] { return load.Quiet(); }));
  EXPECT_EQ(checkers::CheckLinearizability(history).problem, "");
}

TEST_F(StopTest, ServerWithoutACoordinatorExitsSoon) {
  ASSERT_NO_FATAL_FAILURE(FormWhole(6, WithLongLease()));
  cluster_->coordinator().Crash();
  EXPECT_LT(Stop(0), node::HandOver::kMaxSilenceNs + 200 * kMillisecond);
  EXPECT_EQ(cluster_->server(0).stop_state(), State::kNoReply);
}

TEST_F(StopTest, ServerThatCannotBeSparedExitsAtOnce) {
  ASSERT_NO_FATAL_FAILURE(FormWhole(7, WithLongLease()));
  ASSERT_TRUE(Put("key", "value").ok());
  Stop(0);
  EXPECT_LT(Stop(1), 10 * kMillisecond);
  EXPECT_LT(Stop(2), 10 * kMillisecond);
  for (size_t i = 0; i < 3; ++i) cluster_->StartServer(i);
  ASSERT_NO_FATAL_FAILURE(AwaitWhole());
  EXPECT_EQ(Get("key").value_or(""), "value");
}

TEST_F(StopTest, ServerWaitsOnlySoLongForALearner) {
  ClusterSetup setup = WithLongLease(1);
  setup.copy_bytes_per_second = 64 << 10;
  ASSERT_NO_FATAL_FAILURE(FormWhole(8, setup));
  Stop(0);
  for (int i = 0; i < 300; ++i) {
    ASSERT_TRUE(Put(std::to_string(i), std::string(4 << 10, 'v')).ok());
  }
  cluster_->StartServer(0);
  Run(100 * kMillisecond);
  EXPECT_LT(Stop(1), node::HandOver::kMaxWaitNs + 200 * kMillisecond);
  EXPECT_EQ(cluster_->server(1).stop_state(), State::kTookTooLong);
}

TEST(HandOver, CoordinatorThatOffersNoneIsNotWaitedFor) {
  node::HandOver hand_over;
  proto::Directive directive;
  directive.set_hand_over(proto::HAND_OVER_OFFERED);
  hand_over.OnDirective(directive, 0);
  hand_over.Begin(0);
  EXPECT_EQ(hand_over.StateAt(1), State::kWaiting);
  hand_over.OnDirective(proto::Directive(), 2);
  EXPECT_EQ(hand_over.StateAt(2), State::kNotOffered);
}

// With one survivor allowed, a false suspicion may exclude the longer log.
TEST_F(StopTest, RestartedServerWithoutALeaseIsNeverSuspected) {
  ClusterSetup setup = WithLongLease(1);
  setup.lease_us = 100'000;
  ASSERT_NO_FATAL_FAILURE(FormWhole(1, setup));
  for (size_t i = 0; i < 3; ++i) cluster_->CrashServer(i, /*power=*/false);
  Run(kSecond);
  cluster_->StartServer(0);
  Run(10 * kMillisecond);
  const auto report_age_us = [this] {
    return cluster_->coordinator().Status()->report_age_us(0);
  };
  for (int i = 0; i < 500; ++i) {
    Run(kMillisecond);
    ASSERT_LT(report_age_us(), setup.lease_us * 3 / 4);
  }
}

}  // namespace
}  // namespace whale::sim::stop_test
