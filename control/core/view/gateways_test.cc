#include "control/core/view/gateways.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

namespace whale::control::gateways_test {
namespace {

proto::GatewayReport ReportOf(uint64_t id, const std::string& host = "a") {
  proto::GatewayReport report;
  report.set_id(id);
  report.set_host(host);
  return report;
}

proto::ClusterStatus StatusAt(const Gateways& gateways, int64_t now_ns) {
  proto::ClusterStatus status;
  gateways.FillStatus(now_ns, &status);
  return status;
}

TEST(GatewaysTest, GatewayIsShownUntilItLeavesOrIsSilent) {
  Gateways gateways;
  gateways.OnReport(ReportOf(1, "b"), 0);
  proto::GatewayReport second = ReportOf(2, "a");
  gateways.OnReport(second, 1000);
  const proto::ClusterStatus status = StatusAt(gateways, 5000);
  ASSERT_EQ(status.gateways_size(), 2);
  EXPECT_EQ(status.gateways(0).report().host(), "a");
  EXPECT_EQ(status.gateways(0).report_age_us(), 4u);
  second.set_leaving(true);
  gateways.OnReport(second, 6000);
  EXPECT_EQ(StatusAt(gateways, 6000).gateways_size(), 1);
  EXPECT_EQ(StatusAt(gateways, Gateways::kMaxSilenceNs).gateways_size(), 0);
}

TEST(GatewaysTest, LostGatewayStaysUntilALaterOneTakesItsPlace) {
  constexpr int64_t kLaterNs = 2 * Gateways::kMaxSilenceNs;
  Gateways gateways;
  gateways.OnReport(ReportOf(1, "a"), 0);
  gateways.OnReport(ReportOf(2, "b"), 0);
  EXPECT_EQ(StatusAt(gateways, Gateways::kMaxLostNs).lost_gateways_size(), 0);
  proto::GatewayReport older = ReportOf(3, "c");
  older.set_uptime_us(kLaterNs / 1000 + 1);
  gateways.OnReport(older, kLaterNs);
  EXPECT_EQ(StatusAt(gateways, kLaterNs).lost_gateways_size(), 2);
  gateways.OnReport(ReportOf(4, "a"), kLaterNs);
  const proto::ClusterStatus status = StatusAt(gateways, kLaterNs);
  ASSERT_EQ(status.lost_gateways_size(), 1);
  EXPECT_EQ(status.lost_gateways(0).report().host(), "b");
  gateways.OnReport(ReportOf(5, "d"), kLaterNs);
  EXPECT_EQ(StatusAt(gateways, kLaterNs).lost_gateways_size(), 0);
  EXPECT_EQ(StatusAt(gateways, kLaterNs).gateways_size(), 3);
}

TEST(GatewaysTest, NamesAreBounded) {
  Gateways gateways;
  proto::GatewayReport report = ReportOf(1);
  for (int i = 0; i < 100; ++i) report.add_names(std::string(1000, 'n'));
  gateways.OnReport(report, 0);
  report = StatusAt(gateways, 0).gateways(0).report();
  ASSERT_EQ(report.names_size(), 4);
  EXPECT_EQ(report.names(0).size(), 260u);
}

TEST(GatewaysTest, FloodOfLargeReportsIsBounded) {
  Gateways gateways;
  proto::GatewayReport report = ReportOf(0, "\x1b" + std::string(10'000, 'h'));
  for (int i = 0; i < 100; ++i) {
    report.add_refusals()->set_command(std::string(1000, 'c'));
  }
  for (uint64_t id = 0; id < 1000; ++id) {
    report.set_id(id);
    gateways.OnReport(report, 0);
  }
  const proto::ClusterStatus status = StatusAt(gateways, 0);
  ASSERT_EQ(status.gateways_size(), 256);
  EXPECT_LT(status.ByteSizeLong(), 256u * 1024);
  EXPECT_EQ(status.gateways(0).report().host(), "?" + std::string(63, 'h'));
  EXPECT_EQ(status.warnings_size(), 1);
  // Silent gateways make way.
  gateways.OnReport(ReportOf(5000), Gateways::kMaxSilenceNs);
  EXPECT_EQ(StatusAt(gateways, Gateways::kMaxSilenceNs).gateways_size(), 1);
}

}  // namespace
}  // namespace whale::control::gateways_test
