#include "control/core/status/missing_services.h"

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::control::missing_services_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// Two hosts, on which everything runs. Their own names are not the listed ones.
class MissingServicesTest : public ::testing::Test {
 protected:
  MissingServicesTest() {
    for (const int n : {1, 2}) {
      const std::string host = absl::StrCat("host", n);
      auto* const coordinator = plane_->add_coordinators();
      coordinator->set_address(host + ":7400");
      coordinator->set_id(n);
      coordinator->set_alive(true);
      auto* const probe = server_->add_coordinators();
      probe->set_address(host + ":7400");
      probe->mutable_access()->set_id(n);
      auto* const member = plane_->add_store_members();
      member->set_name(host);
      member->set_alive(true);
      auto* const gateway = status_.add_gateways()->mutable_report();
      gateway->set_host(absl::StrCat("vm", n));
      gateway->set_address("0.0.0.0:6379");
      gateway->set_is_ready(true);
      gateway->add_names(host + ":6379");
      status_.mutable_listed_gateways()->add_addresses(host + ":6379");
    }
  }

  proto::GatewayReport* Gateway(int at) {
    return status_.mutable_gateways(at)->mutable_report();
  }
  MissingServices Found() const { return FindMissingServices(status_); }

  proto::ClusterStatus status_;
  proto::ControlPlane* const plane_ = status_.mutable_control_plane();
  proto::ServerReport* const server_ = status_.add_reports();
};

TEST_F(MissingServicesTest, NamesAllThatIsMissing) {
  EXPECT_THAT(Found().missing, IsEmpty());
  EXPECT_THAT(Found().unchecked, IsEmpty());
  plane_->set_survey_trouble("no reply");
  plane_->mutable_coordinators(1)->set_alive(false);
  plane_->mutable_store_members(1)->set_alive(false);
  status_.mutable_gateways()->RemoveLast();
  EXPECT_THAT(
      Found().missing,
      ElementsAre("the configuration store (no reply)",
                  "the coordinator at host2:7400", "the etcd member host2",
                  HasSubstr("the gateway at host2:6379")));
}

TEST_F(MissingServicesTest, CoordinatorInTheStoreMustAlsoReply) {
  server_->mutable_coordinators(1)->set_is_silent(true);
  EXPECT_THAT(Found().missing, ElementsAre(HasSubstr("host2:7400")));
}

TEST_F(MissingServicesTest, OnlyProbesShowThatACoordinatorWasRetired) {
  plane_->add_coordinators()->set_address("host3:7400");
  EXPECT_THAT(Found().missing, IsEmpty());
  EXPECT_THAT(Found().unchecked, ElementsAre(HasSubstr("host3:7400")));
  server_->clear_coordinators();
  server_->add_coordinators()->set_address("balancer:7400");
  EXPECT_THAT(Found().missing, ElementsAre("the coordinator at host3:7400"));
  EXPECT_THAT(Found().unchecked, ElementsAre(HasSubstr("has not seen")));
}

TEST_F(MissingServicesTest, GatewayMustBeReadyAndHeardLately) {
  Gateway(0)->set_is_ready(false);
  status_.mutable_gateways(1)->set_report_age_us(kTimeToMissUs);
  EXPECT_THAT(Found().missing,
              ElementsAre(HasSubstr("host1:6379, host2:6379")));
}

TEST_F(MissingServicesTest, UnlistedGatewayReplacesNoListedOne) {
  Gateway(1)->clear_names();
  EXPECT_THAT(Found().missing, ElementsAre(HasSubstr("at host2:6379")));
}

TEST_F(MissingServicesTest, GatewayWithoutNamesIsFoundByItsHostName) {
  Gateway(0)->clear_names();
  Gateway(0)->set_host("HOST1");
  EXPECT_THAT(Found().missing, IsEmpty());
}

}  // namespace
}  // namespace whale::control::missing_services_test
