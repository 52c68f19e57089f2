// Whom the coordinator excludes when members cannot work with each other.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>

#include "control/core/testing/fake_cluster.h"

namespace whale::control::links_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class LinksTest : public ::testing::Test {
 protected:
  LinksTest() : cluster_(WithShards(1)) { cluster_.Form(); }
  ~LinksTest() override { EXPECT_THAT(cluster_.Violations(), IsEmpty()); }

  void Report(uint32_t from, uint32_t to, bool failed) {
    proto::LinkFault* fault = cluster_.server(from).base.add_link_faults();
    fault->set_server_id(to);
    fault->set_incarnation(cluster_.server(to).incarnation());
    fault->set_failed(failed);
    cluster_.Say(from);
    cluster_.Settle();
  }
  // Returns the time until the shard has so many members; at most a minute.
  int64_t AwaitMembers(int count) {
    const int64_t begin_ns = cluster_.now_ns;
    while (Members().size() != count &&
           cluster_.now_ns - begin_ns < 60'000 * kMs) {
      cluster_.Rounds(1);
    }
    return cluster_.now_ns - begin_ns;
  }
  const ServerList& Members() const {
    return cluster_.stored_shard(0).members();
  }

  FakeCluster cluster_;
};

TEST_F(LinksTest, SuspectedLinkChangesNothingButShowsWhichEndIsSick) {
  Report(3, 1, /*failed=*/false);
  cluster_.Rounds(50);
  EXPECT_EQ(cluster_.stored_shard(0).epoch(), 1u);
  Report(2, 1, /*failed=*/true);
  EXPECT_THAT(Members(), ElementsAre(2, 3));
}

TEST_F(LinksTest, LinkToAnEarlierProcessDoesNotCount) {
  Report(1, 3, /*failed=*/true);
  EXPECT_THAT(Members(), ElementsAre(1, 2));
  cluster_.Restart(3);
  AwaitMembers(3);
  EXPECT_THAT(Members(), ElementsAre(1, 2, 3));
}

// Such a link passes all probes, and stalls under load.
TEST_F(LinksTest, ServerThatIsCutOffAgainAndAgainWaitsLongerEachTime) {
  int64_t waited_ns = 0;
  for (int round = 0; round < 6; ++round) {
    Report(1, 3, /*failed=*/true);
    ASSERT_THAT(Members(), ElementsAre(1, 2));
    cluster_.server(1).base.clear_link_faults();
    waited_ns = AwaitMembers(3);
  }
  EXPECT_GE(waited_ns, 30'000 * kMs);
  EXPECT_THAT(Members(), ElementsAre(1, 2, 3));
}

// The members report no link fault, only the connections that they wait for.
TEST_F(LinksTest, ServerThatHoldsTheActivationUpIsExcluded) {
  cluster_.Restart(3);
  for (int round = 0; round < 100 && !cluster_.server(2).deaf; ++round) {
    cluster_.Advance(100 * kMs);
    for (const uint32_t id : {1, 2, 3}) cluster_.Say(id);
    while (cluster_.Step()) {
      for (const uint32_t id : {1, 2}) {
        FakeServer& server = cluster_.server(id);
        server.deaf |= server.shard(0).phase() == proto::SHARD_ADOPTED;
      }
    }
  }
  for (const uint32_t id : {1, 2}) {
    ASSERT_TRUE(cluster_.server(id).deaf);
    cluster_.server(id).shard(0).add_unreached(3);
  }
  for (int round = 0; round < 100; ++round) {
    if (cluster_.stored_shard(0).reserved_epoch() == 0) cluster_.Rounds(1);
  }
  EXPECT_THAT(cluster_.stored_shard(0).reserved_members(), ElementsAre(1, 2));
}

TEST_F(LinksTest, LearnerJoinsOnceAllMembersHaveReachedItsProcess) {
  cluster_.server(2).dials = false;
  Report(1, 3, /*failed=*/true);
  cluster_.Restart(3);
  AwaitMembers(3);
  EXPECT_THAT(Members(), ElementsAre(1, 2));
  cluster_.server(2).dials = true;
  AwaitMembers(3);
  EXPECT_THAT(Members(), ElementsAre(1, 2, 3));
}

}  // namespace
}  // namespace whale::control::links_test
