#include "control/core/status/host_loss.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::control::host_loss_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// Three hosts, each with a server, a coordinator and a member of etcd.
class HostLossTest : public ::testing::Test {
 protected:
  HostLossTest() {
    shard_->set_active(true);
    shard_->mutable_policy()->set_mirrors(1);
    shard_->mutable_policy()->set_min_replicas(2);
    for (const uint32_t id : {1, 2, 3}) {
      const std::string host = absl::StrCat("host", id);
      shard_->add_members(id);
      proto::ServerReport* report = status_.add_reports();
      report->set_server_id(id);
      report->set_machine(host);
      report->add_shards();
      proto::CoordinatorProbe* probe =
          status_.mutable_reports(0)->add_coordinators();
      probe->set_address(host);
      probe->add_roster(7);
      probe->mutable_access()->set_id(id);
      probe->mutable_access()->add_store_members(10 + id);
      probe->mutable_access()->add_local_members(10 + id);
      proto::CoordinatorStatus* coordinator = plane_->add_coordinators();
      coordinator->set_address(host);
      coordinator->set_machine(host);
      coordinator->set_id(id);
      coordinator->set_alive(true);
      proto::StoreMember* member = plane_->add_store_members();
      member->set_host(host);
      member->set_id(10 + id);
      member->set_alive(true);
      member->set_votes(true);
    }
  }
  std::string WhyNot() {
    judged_ = status_;
    for (auto& report : *judged_.mutable_reports()) {
      *report.mutable_coordinators() = Probes();
    }
    JudgeHostLoss(&judged_);
    const proto::ControlPlane& plane = judged_.control_plane();
    EXPECT_EQ(plane.survives_host_loss(), plane.why_not().empty());
    return absl::StrJoin(plane.why_not(), "; ");
  }
  // Of every server.
  google::protobuf::RepeatedPtrField<proto::CoordinatorProbe>& Probes() {
    return *status_.mutable_reports(0)->mutable_coordinators();
  }

  proto::ClusterStatus status_;
  proto::ClusterStatus judged_;
  proto::ShardEntry* shard_ = status_.mutable_map()->add_shards();
  proto::ControlPlane* plane_ = status_.mutable_control_plane();
};

TEST_F(HostLossTest, ShardsNeedEnoughReplicasAndValuesElsewhere) {
  EXPECT_EQ(WhyNot(), "");
  EXPECT_THAT(judged_.warnings(), IsEmpty());
  status_.mutable_reports(1)->set_machine("host1");
  EXPECT_THAT(WhyNot(), HasSubstr("1 of the 2 replicas"));
  shard_->mutable_policy()->set_min_replicas(1);
  EXPECT_THAT(WhyNot(), HasSubstr("--mirrors"));
  shard_->mutable_policy()->set_mirrors(2);
  EXPECT_EQ(WhyNot(), "");
  status_.mutable_reports(2)->mutable_shards(0)->add_history()->set_start(1);
  EXPECT_THAT(WhyNot(), HasSubstr("on one host"));
}

TEST_F(HostLossTest, GivenNameOfAMachineCountsAcrossZones) {
  status_.mutable_reports(1)->set_machine("host1");
  status_.mutable_reports(1)->set_zone("other");
  EXPECT_EQ(WhyNot(), "");
  status_.mutable_reports(1)->set_machine_is_given(true);
  EXPECT_THAT(WhyNot(), HasSubstr("1 of the 2 replicas"));
}

TEST_F(HostLossTest, LoneCoordinatorIsARemarkAndALostOneAWarning) {
  plane_->mutable_coordinators()->DeleteSubrange(1, 2);
  EXPECT_EQ(WhyNot(), "only one coordinator runs");
  EXPECT_THAT(judged_.warnings(), IsEmpty());
  Probes()[2].set_is_silent(true);
  WhyNot();
  EXPECT_THAT(judged_.warnings(), ElementsAre(HasSubstr("host3 is gone")));
}

TEST_F(HostLossTest, EtcdNeedsItsMajority) {
  plane_->mutable_store_members(2)->set_alive(false);
  EXPECT_EQ(WhyNot(), "etcd would lose its majority");
  EXPECT_THAT(judged_.warnings(), ElementsAre(HasSubstr("host3 is down")));
  plane_->mutable_store_members()->DeleteSubrange(1, 2);
  EXPECT_EQ(WhyNot(), "etcd would lose its majority");
  EXPECT_THAT(judged_.warnings(), ElementsAre(HasSubstr("one member")));
}

TEST_F(HostLossTest, ListsOfAddressesCount) {
  Probes()[2].set_roster(0, 8);
  EXPECT_EQ(WhyNot(), "coordinators use different stores");
  EXPECT_THAT(judged_.warnings(), ElementsAre(HasSubstr("host1 and host3")));
  Probes().DeleteSubrange(1, 2);
  EXPECT_THAT(WhyNot(), HasSubstr("server 1 reaches only one"));
}

TEST_F(HostLossTest, CoordinatorsThatShareAMemberNeedItsHost) {
  for (const int other : {1, 2}) {
    EXPECT_EQ(WhyNot(), "");
    Probes()[other].mutable_access()->set_store_members(0, 11);
    Probes()[other].mutable_access()->clear_local_members();
  }
  EXPECT_THAT(WhyNot(), HasSubstr("without host1 and etcd at host1, no coord"));
  Probes()[2].mutable_access()->add_store_members(12);
  EXPECT_EQ(WhyNot(), "");
}

TEST_F(HostLossTest, MemberOnAnUnknownMachineMayBeLostWithAnyCoordinator) {
  Probes().RemoveLast();
  EXPECT_EQ(WhyNot(), "");
  for (auto& probe : Probes()) probe.mutable_access()->clear_local_members();
  EXPECT_THAT(WhyNot(), HasSubstr("without host1 and etcd at host2"));
}

TEST_F(HostLossTest, AddressesOfOneProcessOrMachineCountOnce) {
  Probes()[0].mutable_access()->add_local_members(12);
  EXPECT_THAT(WhyNot(), HasSubstr("etcd would lose its majority"));
  plane_->clear_store_members();
  EXPECT_EQ(WhyNot(), "");
  for (auto& probe : Probes()) probe.mutable_access()->set_id(1);
  EXPECT_THAT(WhyNot(), HasSubstr("without host1, server 2 is not known"));
}

TEST_F(HostLossTest, NothingIsPromisedBeforeTheCoordinatorsHaveReplied) {
  for (auto& probe : Probes()) probe.clear_access();
  EXPECT_THAT(WhyNot(), HasSubstr("have not said"));
}

TEST_F(HostLossTest, StoreMustAcceptWrites) {
  plane_->mutable_store_members(1)->set_trouble("out of space");
  EXPECT_EQ(WhyNot(), "out of space");
  EXPECT_EQ(judged_.store_trouble(), "out of space");
  EXPECT_THAT(judged_.warnings(), ElementsAre("out of space"));
}

}  // namespace
}  // namespace whale::control::host_loss_test
