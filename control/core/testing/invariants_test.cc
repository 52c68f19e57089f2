#include "control/core/testing/invariants.h"

#include "control/core/testing/fake_cluster.h"
#include "gtest/gtest.h"

namespace whale::control::invariants_test {
namespace {

class InvariantsDeathTest : public ::testing::Test {
 protected:
  InvariantsDeathTest() {
    cluster_.Form();
    stored_ = cluster_.stored_shard(0);
    cluster_.core().VisitShards(
        cluster_.now_ns, [&](const ShardView& view) { state_ = view.state; });
    Check();
  }

  // Returns a correct change, for the test to break.
  Change& BeginChange() {
    Change& change = state_.phase.emplace<Change>();
    change.progress.record.epoch = stored_.epoch() + 1;
    change.survivors = {1, 2};
    change.joining = {4};
    change.leaving = {2};
    Check();
    return change;
  }

  void Check() const { CheckShardInvariants(stored_, state_); }

  FakeCluster cluster_{WithShards(1)};
  proto::StoredShard stored_;
  ShardState state_;
};

TEST_F(InvariantsDeathTest, ServingWithoutActivation) {
  state_.activation.may_serve = false;
  EXPECT_DEATH(Check(), "is activated");
}

TEST_F(InvariantsDeathTest, ServingWithAnUnknownProcess) {
  state_.activation.processes.erase(3);
  EXPECT_DEATH(Check(), "each member's process");
}

TEST_F(InvariantsDeathTest, ChangeToTheSameEpoch) {
  BeginChange().progress.record.epoch = stored_.epoch();
  EXPECT_DEATH(Check(), "a later epoch");
}

TEST_F(InvariantsDeathTest, StopWithoutReservation) {
  BeginChange().step = Change::Stopping{};
  EXPECT_DEATH(Check(), "reservation is stored");
}

TEST_F(InvariantsDeathTest, SurvivorThatIsNoMember) {
  BeginChange().survivors.push_back(5);
  EXPECT_DEATH(Check(), "survivors are members");
}

TEST_F(InvariantsDeathTest, SurvivorThatJoins) {
  BeginChange().joining.push_back(1);
  EXPECT_DEATH(Check(), "no survivor joins");
}

TEST_F(InvariantsDeathTest, ExcludedMemberThatLeaves) {
  BeginChange().leaving.push_back(3);
  EXPECT_DEATH(Check(), "only survivors leave");
}

TEST_F(InvariantsDeathTest, WrittenStateThatWouldNotLoad) {
  Effects effects;
  effects.store.emplace().state = cluster_.stored();
  effects.store->state.mutable_shards(0)->clear_placed();
  EXPECT_DEATH(cluster_.Execute(effects), "shard 0 has no place");
}

}  // namespace
}  // namespace whale::control::invariants_test
