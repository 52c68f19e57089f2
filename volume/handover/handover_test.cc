// A standby may wait while the package is upgraded or rolled back. It then
// starts the module of the other release.
#include "volume/handover/handover.h"

#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>

#include "absl/strings/str_join.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::volume::handover_test {
namespace {

Settings SomeSettings() {
  Settings settings;
  settings.volume.name = "orders";
  settings.volume.bytes = 8192;
  settings.volume.owner = 7;
  settings.pool_path = "/orders.pool";
  settings.client.coordinators = {"a:1", "b:2"};
  settings.client.fabric = "tcp";
  settings.client.token = "secret";
  settings.client.timeout = absl::Seconds(3);
  return settings;
}

// Release 0.21.0 omits the last field if it is empty.
TEST(HandoverTest, ReadsTheFileOfTheLastRelease) {
  const auto written = Handover::Create(SomeSettings()).value();
  std::filesystem::resize_file(written->path(),
                               std::filesystem::file_size(written->path()) - 1);
  std::ifstream file(written->path());
  EXPECT_EQ(
      std::string(std::istreambuf_iterator(file), {}),
      std::string(4096, '\0') +
          absl::StrJoin({"orders", "/orders.pool", "tcp", "", "", "", "",
                         "secret", "a:1,b:2", "3s", "false", "8192", "7", ""},
                        std::string(1, '\0')));
  const auto read = Handover::Open(written->path()).value();
  EXPECT_EQ(read->settings().client.token, "secret");
  EXPECT_EQ(read->settings().client.token_file, "");
  EXPECT_EQ(read->settings().volume.owner, 7U);
}

TEST(HandoverTest, ModuleGetsThePathOfTheTokenFile) {
  Settings settings = SomeSettings();
  settings.client.token_file = "/token";
  const auto written = Handover::Create(settings).value();
  const auto read = Handover::Open(written->path()).value();
  EXPECT_EQ(read->settings().client.token_file, "/token");
  EXPECT_THAT(read->settings().client.coordinators,
              ::testing::ElementsAre("a:1", "b:2"));
}

}  // namespace
}  // namespace whale::volume::handover_test
