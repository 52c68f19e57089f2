// The rows of the recovery table in which the store or the coordinator's flag
// has another number of replicas than the cluster.
#include <gmock/gmock.h>

#include <ostream>
#include <vector>

#include "absl/strings/str_cat.h"
#include "control/core/state/server_list.h"
#include "sim/links/link_fixture.h"
#include "sim/old_data.h"
#include "sim/recovery/recovery_fixture.h"
#include "sim/resizer.h"

namespace whale::sim::replicas_table_test {
namespace {

using control::Contains;
using Ids = std::vector<uint32_t>;
constexpr uint64_t kKeys = 40;

class ResizedTest : public RecoveryTest {
 protected:
  void FormWith(uint32_t replicas, uint32_t servers, uint32_t shards = 1) {
    ClusterSetup setup = Usual();
    setup.servers = servers;
    setup.replicas = replicas;
    setup.shards = shards;
    Start(setup);
    Write(kKeys / 2);
    CopyStore();
    for (uint32_t id = replicas + 1; id <= servers; ++id) {
      ASSERT_TRUE(cluster_->coordinator().Ask([id](proto::StoredState* state) {
        state->add_servers()->set_server_id(id);
        return absl::StatusOr<std::string>("");
      }));
      Run(100 * kMillisecond);
      Restart(id);
    }
    Run(kSecond);
  }
  // The servers with the highest ids are dropped.
  void Resize(uint32_t from, uint32_t to) {
    proto::SetReplicasRequest request;
    request.set_replicas(to);
    for (uint32_t id = to + 1; id <= from; ++id) request.add_drop(id);
    if (to < from) LowerPolicyFor(to, cluster_.get());
    Run(kSecond);
    ASSERT_EQ(cluster_->coordinator().SetReplicas(request), absl::OkStatus());
  }
  Ids All() { return ServersBeside(0); }
  void LoseStore(uint32_t flag, bool kills_all) {
    cluster_->coordinator().Crash();
    cluster_->coordinator().SetReplicasFlag(flag);
    for (const uint32_t id : kills_all ? All() : Ids()) Kill(id);
    Run(100 * kMillisecond);
    cluster_->store().PutBack(std::nullopt);
  }
  absl::StatusOr<proto::RecoverReply> RecoverWith(const Ids& servers) {
    StartAndWait(servers);
    proto::RecoverRequest request;
    request.set_confirm(true);
    return cluster_->coordinator().Recover(request);
  }
  void ExpectHealed(uint32_t replicas) {
    ASSERT_TRUE(BecomesWhole()) << Warnings();
    EXPECT_EQ(Shard().members_size(), static_cast<int>(replicas));
    EXPECT_EQ(LossMark(), 0U);
    for (uint32_t id = 1; id <= replicas; ++id) ExpectKeysAt(id, kKeys);
    EXPECT_EQ(Shard().policy().min_replicas(), replicas >= 3 ? 2U : 1U);
    EXPECT_EQ(Shard().policy().mirrors(), replicas >= 2 ? 1U : 0U);
  }
};

struct Row {
  const char* name = "";
  uint32_t from = 0;
  uint32_t to = 0;
  uint32_t flag = 0;
  Ids outdated;  // dropped or excluded before the last writes, with their logs
  bool has_old_store = false;
  bool keeps_running = false;
  uint32_t old_version = 0;  // of the pools; 0: they are of this release
};

void PrintTo(const Row& row, std::ostream* out) { *out << row.name; }

class ReplicasTable : public ResizedTest,
                      public ::testing::WithParamInterface<Row> {};

TEST_P(ReplicasTable, KeepsEachCopyAndWrite) {
  const Row& row = GetParam();
  const uint32_t higher = std::max(row.from, row.to);
  FormWith(row.from, higher);
  ASSERT_NO_FATAL_FAILURE(Resize(row.from, row.to));
  // Dropped servers have heard of the new number, and not yet freed their logs.
  const int64_t end_ns = world_->now_ns() + 30 * kSecond;
  while (Shard().members_size() != static_cast<int>(row.to))
    ASSERT_TRUE(world_->RunOne(end_ns));
  for (const bool are_dropped : {true, false}) {
    for (const uint32_t id : row.outdated) {
      if ((id > row.to) == are_dropped) Kill(id);
    }
    Run(3 * kSecond);
  }
  Write(kKeys);
  LoseStore(row.flag, !row.keeps_running);
  if (row.old_version != 0) MakeClusterOld(row.old_version, cluster_.get());
  if (row.has_old_store) PutStoreBack();
  if (!row.outdated.empty()) {
    ASSERT_THAT(RecoverWith(row.outdated).status().ToString(),
                ::testing::HasSubstr("--accept-loss"));
  }
  const auto reply = RecoverWith(All());
  ASSERT_EQ(reply.status(), absl::OkStatus());
  EXPECT_EQ(reply->assumptions_size(), row.old_version == 0 ? 0 : 1);
  ExpectHealed(row.outdated.empty() ? row.to : higher);
}

INSTANTIATE_TEST_SUITE_P(
    Rows, ReplicasTable,
    ::testing::ValuesIn(std::vector<Row>{
        {.name = "GrownOldStoreRunning",
         .from = 1,
         .to = 3,
         .flag = 1,
         .has_old_store = true,
         .keeps_running = true},
        {.name = "GrownOldStore",
         .from = 1,
         .to = 3,
         .flag = 1,
         .has_old_store = true},
        {.name = "GrownOldFlag", .from = 1, .to = 3, .flag = 1},
        {.name = "GrownExcluded",
         .from = 1,
         .to = 3,
         .flag = 1,
         .outdated = {1}},
        {.name = "ShrunkOldFlag", .from = 3, .to = 1, .flag = 3},
        {.name = "ShrunkOldStore",
         .from = 3,
         .to = 1,
         .flag = 3,
         .has_old_store = true},
        {.name = "ShrunkDropped",
         .from = 3,
         .to = 1,
         .flag = 1,
         .outdated = {2, 3}},
        {.name = "ShrunkDroppedAndExcluded",
         .from = 5,
         .to = 3,
         .flag = 3,
         .outdated = {3, 4, 5}},
        {.name = "FiveWithoutFlag", .from = 5, .to = 5, .flag = 3},
        {.name = "FiveAtVersion15",
         .from = 5,
         .to = 5,
         .flag = 3,
         .old_version = 15},
        {.name = "FiveAtVersion11",
         .from = 5,
         .to = 5,
         .flag = 3,
         .old_version = 11}}),
    ::testing::PrintToStringParamName());

TEST_F(ResizedTest, MinReplicasThatWaitsSurvivesTheStore) {
  FormWith(1, 3);
  Write(kKeys, 8 * kKeys);
  Write(kKeys);
  SetCopyRate(control::kMinCopyBytesPerSecond);
  Resize(1, 3);
  Run(500 * kMillisecond);
  ASSERT_EQ(Shard().policy().min_replicas(), 1U);
  LoseStore(/*flag=*/1, /*kills_all=*/false);
  ASSERT_EQ(RecoverWith(All()).status(), absl::OkStatus());
  ExpectHealed(3);
}

TEST_F(ResizedTest, AssumedNumberNeedsNoConsentDuringAMove) {
  FormWith(3, 4, /*shards=*/2);
  Write(kKeys, 8 * kKeys);
  Write(kKeys);
  SetCopyRate(control::kMinCopyBytesPerSecond);
  uint32_t spare = 1;
  while (Contains(Shard().members(), spare)) ++spare;
  ASSERT_TRUE(
      Admin(absl::StrCat("move-shard 0 ", Shard().members(2), " ", spare)));
  Run(500 * kMillisecond);
  ASSERT_FALSE(Contains(Shard().members(), spare));
  LoseStore(/*flag=*/3, /*kills_all=*/true);
  MakeClusterOld(kPoolReplicasFrom - 1, cluster_.get());
  ASSERT_EQ(RecoverWith(All()).status(), absl::OkStatus());
  ExpectHealed(4);
}

TEST_F(ResizedTest, NumberReachesThePoolsWithAnUpgrade) {
  FormWith(2, 2);
  Write(kKeys);
  cluster_->coordinator().Crash();
  for (const uint32_t id : All()) Kill(id);
  Run(100 * kMillisecond);
  MakeClusterOld(kPoolReplicasFrom - 1, cluster_.get());
  Restart(1);
  EXPECT_EQ(ServerOf(1).pool()->replicas(), 0U);
  StartAndWait({2});
  LoseStore(/*flag=*/3, /*kills_all=*/true);
  ASSERT_EQ(RecoverWith(All()).status(), absl::OkStatus());
  ExpectHealed(2);
}

using ShrinkTest = LinkTest;

// The servers that stay are behind in the chain, and the load never lets them
// catch up.
TEST_F(ShrinkTest, PrimaryAndMirrorLeaveUnderLargeValues) {
  for (const uint32_t replicas : {3, 1}) {
    ClusterSetup setup = SetupOf(replicas + 2, /*mbit=*/40);
    setup.mirrors = replicas / 2;
    setup.min_replicas = 1;
    setup.window_bytes = 2 << 20;
    Start(setup);
    const Writer& writer = AddWriter({.value_bytes = 100'000, .in_flight = 8});
    Run(kSecond);
    proto::CheckPlanRequest plan;
    plan.mutable_set_replicas()->set_replicas(replicas);
    for (const uint32_t id : {1, 2}) plan.mutable_set_replicas()->add_drop(id);
    ASSERT_EQ(cluster_->coordinator().SetReplicas(plan.set_replicas()),
              absl::OkStatus());
    EXPECT_TRUE(Await(20 * kSecond, [&] {
      return cluster_->coordinator().IsDone(plan);
    })) << replicas;
    EXPECT_EQ(cluster_->store().state()->shards(0).policy().mirrors(),
              setup.mirrors);
    EXPECT_EQ(writer.failures(), 0U);
  }
}

}  // namespace
}  // namespace whale::sim::replicas_table_test
