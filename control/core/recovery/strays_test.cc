// A new cluster beside the servers of one whose store was lost.
#include <cstdint>
#include <string>

#include "control/core/status/cluster_verdict.h"
#include "control/core/testing/fake_cluster.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::control::strays_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class OtherClusterTest : public ::testing::Test {
 protected:
  void FormWithData() {
    cluster_.AddServer(1);
    cluster_.Rounds(10);
    cluster_.server(1).shard(0).set_records(1);
    cluster_.Rounds(1);
    ASSERT_EQ(Verdict().level(), "healthy");
  }
  // `key`: 0 for a process that no coordinator has directed.
  void AddStranger(uint32_t id, uint32_t key = 0) {
    cluster_.lost_reports = {id};
    FakeServer& server = cluster_.AddServer(id);
    server.base.set_cluster_uuid("fedcba9876543210");
    server.base.set_ticket_key(key);
    server.deaf = true;
    cluster_.lost_reports.clear();
    cluster_.Rounds(1);
  }
  // One call by a process that exits when it is refused.
  void Call(uint32_t id, char pool = 'p') {
    proto::ServerReport report = cluster_.Status().reports(0);
    report.set_server_id(id);
    report.set_cluster_uuid("fedcba9876543210");
    report.set_pool_uuid(std::string(16, pool));
    report.set_machine("old-host");
    report.clear_ticket_key();
    Effects effects;
    cluster_.core().OnReport(report, cluster_.now_ns, &effects);
  }
  void PassMinutes(int minutes) {
    for (int i = 0; i < 2 * minutes; ++i) {
      cluster_.Advance(30'000 * kMs);
      cluster_.Rounds(2);
    }
  }
  proto::ClusterVerdict Verdict() {
    return VerdictOf(cluster_.Status(),
                     cluster_.core().strays().Displaced(cluster_.now_ns));
  }
  void ExpectWarning(const std::string& text) {
    EXPECT_THAT(cluster_.Status().warnings(),
                ::testing::Contains(HasSubstr(text)));
  }

  FakeCluster cluster_{{.replicas = 1, .shard_count = 1},
                       /*form_wait_ns=*/2000 * kMs};
};

TEST_F(OtherClusterTest, FormingWaitsAfterTheFoundersHaveCome) {
  cluster_.Rounds(10);
  cluster_.AddServer(1);
  cluster_.Rounds(5);
  ExpectWarning("--form-wait");
  AddStranger(2);
  cluster_.Rounds(10);
  EXPECT_FALSE(cluster_.formed());
  ExpectWarning("the configuration store is empty");
}

TEST_F(OtherClusterTest, LateServersAreNamedAlsoAfterTheRefusalHasEndedThem) {
  FormWithData();
  AddStranger(2);
  AddStranger(3, /*key=*/1);
  PassMinutes(11);
  EXPECT_EQ(Verdict().level(), "degraded");
  EXPECT_EQ(Verdict().cause(), "other_cluster");
  EXPECT_THAT(Verdict().servers(), ElementsAre(2, 3));
  ExpectWarning("may have formed in place of");
  cluster_.Kill(2);
  cluster_.Kill(3);
  PassMinutes(2);
  EXPECT_THAT(Verdict().servers(), ElementsAre(2));
  cluster_.RestartCoordinator();
  cluster_.Rounds(10);
  EXPECT_EQ(Verdict().level(), "healthy");
}

TEST_F(OtherClusterTest, NextLeaderNamesAServerThatKeptRunning) {
  FormWithData();
  AddStranger(2, /*key=*/1);
  cluster_.RestartCoordinator();
  cluster_.Rounds(10);
  EXPECT_EQ(Verdict().cause(), "other_cluster");
}

TEST_F(OtherClusterTest, FirstCallCountsAtAnyTimeAndStopsNothing) {
  FormWithData();
  PassMinutes(11);
  AddStranger(2);
  EXPECT_EQ(Verdict().cause(), "other_cluster");
  ExpectWarning("not to this one");
  cluster_.Kill(2);
  cluster_.RestartCoordinator();
  cluster_.Rounds(10);
  AddStranger(3);
  EXPECT_EQ(Verdict().level(), "degraded");
  EXPECT_THAT(Verdict().servers(), ElementsAre(3));
  EXPECT_TRUE(cluster_.AllActive());
}

TEST_F(OtherClusterTest, IdThatServesHereDegradesOnlyAnEmptyCluster) {
  FormWithData();
  Call(1);
  PassMinutes(2);
  EXPECT_EQ(Verdict().level(), "healthy");
  EXPECT_THAT(
      cluster_.Status().warnings(),
      ElementsAre(HasSubstr(
          "server 1 on old-host. If this cluster has your keys, stop")));
  cluster_.server(1).shard(0).set_deleted_keys(1);
  cluster_.Rounds(1);
  EXPECT_EQ(Verdict().cause(), "other_cluster");
}

TEST_F(OtherClusterTest, WrongDirectoryOfAnOwnHostIsForgotten) {
  FormWithData();
  cluster_.server(1).base.set_machine("old-host");
  Call(1);
  PassMinutes(2);
  EXPECT_EQ(Verdict().cause(), "none");
}

TEST_F(OtherClusterTest, DismissalHoldsOnlyForThePoolsThatWereShown) {
  FormWithData();
  Call(2);
  EXPECT_THAT(cluster_.core().strays().Dismiss(cluster_.now_ns),
              HasSubstr("dismissed: server 2 on old-host"));
  Call(2);
  EXPECT_EQ(Verdict().cause(), "none");
  Call(2, /*pool=*/'q');
  EXPECT_EQ(Verdict().cause(), "other_cluster");
}

}  // namespace
}  // namespace whale::control::strays_test
