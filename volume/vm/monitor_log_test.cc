#include "volume/vm/monitor_log.h"

#include <gtest/gtest.h>

#include <string>

namespace whale::vm::monitor_log_test {
namespace {

std::string Command(const std::string& name, const std::string& id) {
  return "monitor_qmp_cmd_in_band " + id + "\n7@1.5:qmp_enter_" + name +
         " {}\n";
}

TEST(MonitorLog, OnlyTheOperatorsLastWordCounts) {
  MonitorLog log;
  const std::string own = "\"whale-vm\"";
  log.Take(Command("stop", own));
  EXPECT_FALSE(log.wants_pause());
  for (const char byte : Command("stop", "") + Command("cont", own)) {
    EXPECT_EQ(log.Take({&byte, 1}), "");
  }
  EXPECT_TRUE(log.wants_pause());
  log.Take(Command("cont", "7"));
  EXPECT_FALSE(log.wants_pause());
}

TEST(MonitorLog, KnowsTheHumanMonitorAndPassesOtherLinesOn) {
  MonitorLog log;
  EXPECT_EQ(log.Take("other\nhandle_hmp_command mon 0x1 cmdline:  stop\n"),
            "other\n");
  log.Take("handle_hmp_command mon 0x1 cmdline: cpu 0\n");
  EXPECT_TRUE(log.wants_pause());
  log.Take("handle_hmp_command mon 0x1 cmdline: c\n");
  EXPECT_FALSE(log.wants_pause());
}

}  // namespace
}  // namespace whale::vm::monitor_log_test
