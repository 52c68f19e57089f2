// Marks change the by-value limit while the cluster changes, too.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "control/core/state/policy.h"
#include "proto/shard_counts.h"
#include "sim/links/link_fixture.h"
#include "sim/rare_hits.h"

namespace whale::sim::marks_test {
namespace {

constexpr int kKeys = 8;

class MarksTest : public LinkTest {
 protected:
  // A chain of two, so that a backup with holes has a successor.
  static ClusterSetup Switching(int64_t period_ns = 3 * kMillisecond) {
    ClusterSetup setup{.servers = 4,
                       .shards = 1,
                       .segment_bytes = 32 << 10,
                       .segment_slots = 48,
                       .survives = pmem::Survives::kPower};
    setup.network.flush_method = fabric::FlushMethod::kReadAfterWrite;
    setup.host_route_period_ns = period_ns;
    return setup;
  }
  // Runs until just after the hosts have turned to this route.
  void AwaitRoute(bool by_value) {
    const int64_t period_ns = cluster_->setup().host_route_period_ns;
    int64_t period = world_->now_ns() / period_ns + 1;
    period += (period % 2 == 1) == by_value ? 0 : 1;
    world_->RunUntil(period * period_ns);
    Write(2);
  }

  void Write(int rounds, size_t value_bytes = 1000) {
    for (int round = 0; round < rounds; ++round) {
      value_ = absl::StrCat(++rounds_);
      value_.resize(value_bytes, 'v');
      PutAll(keys_, value_);
      Run(300 * kMicrosecond);
    }
  }
  uint64_t Sum(uint64_t node::Counters::*counter) {
    uint64_t sum = 0;
    for (uint32_t id = 1; id <= cluster_->server_count(); ++id)
      sum += cluster_->server(id - 1).running() ? CountersOf(id).*counter : 0;
    return sum;
  }
  // Of 40 rounds, in percent.
  uint64_t ShareByMetadata(size_t value_bytes = 1000) {
    const uint64_t before = Sum(&node::Counters::delivered_metadata);
    Write(40, value_bytes);
    const uint64_t chain_backups = Shard().members_size() - 2;
    return (Sum(&node::Counters::delivered_metadata) - before) * 100 /
           (chain_backups * 40 * kKeys);
  }
  void ExpectBothRoutes() {
    const uint64_t share = ShareByMetadata();
    EXPECT_GT(share, 20U);
    EXPECT_LT(share, 80U);
  }
  void ExpectValuesEverywhere() {
    ASSERT_TRUE(Await(20 * kSecond, [this] {
      return cluster_->IsWhole() && cluster_->LogsAreAtRest();
    }));
    for (const std::string& key : keys_) {
      for (const uint32_t member : Shard().members())
        ASSERT_EQ(Get(key, member).value_or(""), value_) << member;
    }
    EXPECT_EQ(cluster_->CompareLogs().problem, "");
  }
  size_t IndexAt(int position) { return Shard().members(position) - 1; }

  const std::vector<std::string> keys_ = {"a", "b", "c", "d",
                                          "e", "f", "g", "h"};
  std::string value_;
  int rounds_ = 0;
};

TEST_F(MarksTest, ChainCarriesExactlyWhatGoesByMetadata) {
  Start(Switching(kSecond));
  for (const bool by_value : {true, false, true}) {
    AwaitRoute(by_value);
    ExpectValuesEverywhere();
    const uint64_t before = Sum(&node::Counters::chain_bytes);
    EXPECT_EQ(ShareByMetadata(), by_value ? 0U : 100U);
    ExpectValuesEverywhere();
    EXPECT_EQ(Sum(&node::Counters::chain_bytes) - before,
              by_value ? 0 : logstore::RecordBytes(1, 1000) * 2 * 40 * kKeys);
    EXPECT_EQ(ShareByMetadata(/*value_bytes=*/200), 0U);
    EXPECT_EQ(ShareByMetadata(/*value_bytes=*/4096), 100U);
  }
}

TEST_F(MarksTest, FailoverDeliversMarkedRecordsAgainByThePolicy) {
  constexpr char kOldMark[] =
      "backup: a mark of an earlier epoch does not count";
  constexpr int64_t kPeriodNs = 20 * kMillisecond;
  ClusterSetup setup = Switching(kPeriodNs);
  setup.servers = 5;
  Start(setup);
  AwaitRoute(/*by_value=*/false);
  // The chain keeps holes, so its backups announce the next mark in both
  // epochs.
  const size_t primary = IndexAt(0);
  const size_t mirror = IndexAt(1);
  cluster_->server(mirror).PauseUntil(world_->now_ns() + 2 * kPeriodNs);
  Write(2);
  AwaitRoute(/*by_value=*/true);
  const uint64_t hits = HitsOf(kOldMark);
  cluster_->CrashServer(primary, /*power=*/true);
  cluster_->CrashServer(mirror, /*power=*/true);
  cluster_->StartServer(mirror);
  ASSERT_TRUE(Await(20 * kSecond, [&] { return IndexAt(0) != primary; }));
  Run(kSecond);
  EXPECT_GT(HitsOf(kOldMark), hits);
  for (const uint32_t member : Shard().members())
    ASSERT_EQ(Get("h", member).value_or(""), value_) << member;
  cluster_->StartServer(primary);
  AwaitRoute(/*by_value=*/false);
  ExpectValuesEverywhere();
}

TEST_F(MarksTest, LogWithMarksSurvivesCleaningAndLossesOfPower) {
  Start(Switching());
  for (int i = 0; i < 3; ++i) {
    Write(200);  // more than the pool
    ExpectBothRoutes();
    for (size_t s = 0; s < 4; ++s) cluster_->CrashServer(s, /*power=*/true);
    for (size_t s = 0; s < 4; ++s) cluster_->StartServer(s);
    Run(kSecond);
    ExpectValuesEverywhere();
  }
}

TEST_F(MarksTest, LearnerCopiesALogWithMarks) {
  ClusterSetup setup = Switching();
  setup.replicas = 4;
  setup.servers = 5;
  Start(setup);
  ExpectBothRoutes();
  AddServer(5);
  MoveShard(/*from=*/IndexAt(2) + 1, /*to=*/5);
  ASSERT_TRUE(Await(20 * kSecond, [this] {
    Write(3);
    return std::ranges::count(Shard().members(), 5U) == 1 &&
           cluster_->IsWhole();
  }));
  ExpectBothRoutes();
  ExpectValuesEverywhere();
}

TEST_F(MarksTest, BothHalvesOfASplitHaveMarks) {
  ClusterSetup setup = Switching();
  setup.segment_slots = 128;
  setup.ring_slots = 64;
  Start(setup);
  ExpectBothRoutes();
  proto::SplitRequest request;
  request.set_shards(2);
  request.set_end_atomicity(true);
  ASSERT_EQ(cluster_->coordinator().Split(request), absl::OkStatus());
  ASSERT_TRUE(Await(30 * kSecond, [this] {
    Write(3);
    const proto::StoredState& state = *cluster_->store().state();
    return CountsOf(state).kept == 2 && !state.has_split() &&
           cluster_->IsWhole();
  }));
  ExpectBothRoutes();
  ExpectValuesEverywhere();
}

TEST_F(MarksTest, LimitThatAnOperatorChoosesNeverChanges) {
  Start(Switching(kSecond));
  AwaitRoute(/*by_value=*/true);
  proto::SetPolicyRequest request;
  request.mutable_policy()->set_by_value_max_bytes(ByValueMaxBytesOf("verbs"));
  request.add_fields("by_value_max_bytes");
  ASSERT_TRUE(cluster_->coordinator().Ask([&](proto::StoredState* state) {
    return control::PlanPolicy(request, state);
  }));
  Run(300 * kMillisecond);
  EXPECT_EQ(ShareByMetadata(), 100U);
  AwaitRoute(/*by_value=*/true);
  EXPECT_EQ(ShareByMetadata(), 100U);
}

TEST_F(MarksTest, RealRuleSendsByValueOnlyWhileTheLoadIsEven) {
  hosts_follow_load_ = true;
  for (const uint32_t shards : {1, 3}) {
    Start({.shards = shards, .segment_slots = 36});
    Run(5 * kSecond);  // the primaries are spread
    const Writer& writer = AddWriter({.value_bytes = 1000, .keys = 300});
    Run(20 * kMillisecond);
    const uint64_t bytes = writer.acknowledged_bytes();
    const uint64_t before = Sum(&node::Counters::delivered_metadata);
    Run(30 * kMillisecond);
    const uint64_t puts = (writer.acknowledged_bytes() - bytes) / 1000;
    const uint64_t chained = Sum(&node::Counters::delivered_metadata) - before;
    ASSERT_GT(puts, 100U);
    EXPECT_EQ(2 * chained > puts, shards == 1) << chained << " of " << puts;
  }
}

}  // namespace
}  // namespace whale::sim::marks_test
