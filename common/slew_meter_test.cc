#include "common/slew_meter.h"

#include "gtest/gtest.h"

namespace whale::slew_meter_test {
namespace {

class SlewMeterTest : public testing::Test {
 protected:
  int32_t After(int64_t boot_ms, int64_t raw_ms = 1000) {
    meter_.OnReading(boot_ns_ += boot_ms * 1'000'000,
                     raw_ns_ += raw_ms * 1'000'000);
    return meter_.ppm();
  }

  SlewMeter meter_;
  int64_t boot_ns_ = 77'000'000'000;
  int64_t raw_ns_ = 5'000'000'000;
};

TEST_F(SlewMeterTest, FollowsBothDirectionsAndTheEnd) {
  EXPECT_EQ(After(1083), 0);
  EXPECT_EQ(After(1083), 0);
  EXPECT_EQ(After(1083), 83'000);
  EXPECT_EQ(After(0, 0), 83'000);
  EXPECT_EQ(After(980), 0);
  EXPECT_EQ(After(4900, 5000), -20'000);
  EXPECT_EQ(After(1000), 0);
}

TEST_F(SlewMeterTest, SuspendIsNoSlew) {
  for (const int64_t ms : {1000, 1000, 86'400'000, 1000})
    EXPECT_EQ(After(ms), 0);
}

}  // namespace

}  // namespace whale::slew_meter_test
