// Members keep their logs for one that has just left.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "sim/network/network_fixture.h"

namespace whale::sim::kept_log_test {
namespace {

// 70 % of the 35 slots for data. Half of the rest has 160 records.
constexpr uint64_t kKeys = 780;

class KeptLogTest : public NetworkTest {
 protected:
  void SetUp() override {
    ClusterSetup setup = Usual();
    setup.segment_bytes = 128 << 10;
    setup.segment_slots = 40;
    Start(setup);
    pause_ns_ = 3 * kMillisecond;
    Write(kKeys);
    Write(kKeys, kKeys);
    ASSERT_GT(ReportOf(1).gathered_bytes(), 0U);
  }
};

TEST_F(KeptLogTest, ShortAbsenceCopiesWhatWasMissed) {
  constexpr uint64_t kMissed = 140;
  for (const std::string how : {"outage", "crash", "stop"}) {
    for (const int position : {0, 2}) {
      SCOPED_TRACE(absl::StrCat(how, " at position ", position));
      const uint32_t server = Shard().members(position);
      const uint64_t before =
          how == "outage" ? CountersOf(server).copied_bytes : 0;
      if (how == "outage") Unplug(server);
      if (how == "crash") Kill(server);
      if (how == "stop") cluster_->StopServer(server - 1, [] {});
      AwaitExclusion(server);
      Write(kKeys, kMissed);
      PlugAll();
      Restart(server);
      ASSERT_TRUE(BecomesWhole());
      EXPECT_LE(CountersOf(server).copied_bytes - before,
                (kMissed + 20) * kValueBytes);
      Write(kKeys, 100);
    }
  }
}

TEST_F(KeptLogTest, LongAbsenceDelaysNoWriter) {
  Kill(3);
  AwaitExclusion(3);
  ASSERT_TRUE(Serves());
  const primary::WaitCounts before = CountersOf(1).write_waits;
  Write(kKeys, 2 * kKeys);
  EXPECT_EQ(CountersOf(1).write_waits, before);
  Restart(3);
  EXPECT_TRUE(BecomesWhole());
}

}  // namespace
}  // namespace whale::sim::kept_log_test
