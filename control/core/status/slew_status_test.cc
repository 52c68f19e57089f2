#include "control/core/status/slew_status.h"

#include "control/core/testing/fake_cluster.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::control::slew_status_test {
namespace {

TEST(WarnOfSlew, NamesRunningProcessesAboveOnePercent) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  cluster.server(1).base.set_clock_slew_ppm(10'000);
  cluster.server(2).base.set_clock_slew_ppm(-83'333);
  cluster.server(3).base.set_clock_slew_ppm(90'000);
  cluster.Rounds(1);
  cluster.Kill(3);
  cluster.Settle();
  proto::ClusterStatus status = cluster.Status();
  WarnOfSlew(10'001, &status);
  EXPECT_THAT(status.warnings(),
              ::testing::Contains(::testing::HasSubstr(
                  "of the leading coordinator, server 2 by up to 8.3 %")));
}

}  // namespace

}  // namespace whale::control::slew_status_test
