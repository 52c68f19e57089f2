// A cluster gets a new release under load: servers and coordinators one after
// the other, a server back and forth. Then its version is raised. Clients keep
// the old release all the time, and their histories stay linearizable.
#include <filesystem>
#include <string>

#include "absl/strings/str_cat.h"
#include "common/version.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/process/etcd_cluster.h"
#include "tests/process/load.h"

namespace whale::process_test::upgrade_test {
namespace {

using ::testing::HasSubstr;

constexpr char kOldWhale[] = "tests/process_test_old_whale";
constexpr char kNewWhale[] = "tools/whale";
constexpr int kTimeoutMs = 120'000;

class Upgrade : public ::testing::Test {
 protected:
  void SetUp() override {
    cluster_.UseProgram(kOldWhale);
    ASSERT_NO_FATAL_FAILURE(cluster_.Start());
  }

  void AwaitWhole() {
    const CommandResult result = cluster_.Whale(
        {"status", "--wait-whole", "--interval", "50ms"}, kTimeoutMs);
    ASSERT_EQ(result.exit_code, 0) << result.output;
    ASSERT_THAT(result.output, HasSubstr("all replicas are "));
  }
  void InstallAtServer(size_t number, const char* program) {
    cluster_.UseProgram(program);
    EXPECT_EQ(cluster_.StopServer(number), 0);
    cluster_.StartServerAgain(number);
    AwaitWhole();
  }
  void InstallAtCoordinator(size_t number, const char* program) {
    cluster_.UseProgram(program);
    EXPECT_EQ(cluster_.StopCoordinator(number), 0);
    cluster_.StartCoordinator(number);
    AwaitWhole();
  }
  void ExpectVersions(uint32_t cluster, uint32_t pools) {
    const std::string status = cluster_.Whale({"status", "--json"}).output;
    EXPECT_THAT(status,
                HasSubstr(absl::StrCat("\"cluster_version\": ", cluster)));
    for (size_t at = status.find("\"pool_version\""); at != std::string::npos;
         at = status.find("\"pool_version\"", at + 1)) {
      EXPECT_EQ(status.substr(at, 18),
                absl::StrCat("\"pool_version\": ", pools));
    }
  }
  void ExpectNotRaised(const std::string& why) {
    const CommandResult result = cluster_.Whale({"admin", "raise-version"});
    EXPECT_EQ(result.exit_code, 2);
    EXPECT_THAT(result.output, HasSubstr(why));
  }
  // Starts the old release at server 1, and returns what it says before it
  // ends.
  std::string LastWordsOfOldServer() {
    cluster_.UseProgram(kOldWhale);
    const auto server = cluster_.StartServer(1);
    EXPECT_TRUE(server->WaitFor(absl::Milliseconds(kTimeoutMs)));
    EXPECT_EQ(server->exit_code(), 2);
    return cluster_.Output();
  }

  EtcdCluster cluster_;
};

TEST_F(Upgrade, NothingStopsAndNewFormatsWaitForTheOperator) {
  const uint32_t version = kOnlyLastVersion.newest;
  Load load(&cluster_, {.seed = 31,
                        .clients = 2,
                        .operations = 1'000'000,
                        .timeout_ms = 60'000,
                        .rate = 200});
  InstallAtServer(0, kNewWhale);
  InstallAtServer(0, kOldWhale);
  InstallAtServer(0, kNewWhale);
  ExpectNotRaised("is not spoken by this coordinator");
  InstallAtServer(1, kNewWhale);
  InstallAtServer(2, kNewWhale);
  ExpectNotRaised("not spoken by this coordinator, coordinator");
  // The second one stands by.
  InstallAtCoordinator(1, kNewWhale);
  InstallAtCoordinator(0, kNewWhale);
  ExpectVersions(version, version);

  const CommandResult raised = cluster_.Whale({"admin", "raise-version"});
  EXPECT_EQ(raised.exit_code, 0) << raised.output;
  AwaitWhole();
  InstallAtServer(1, kNewWhale);
  ExpectVersions(kReleaseVersions.newest, kReleaseVersions.newest);

  EXPECT_EQ(cluster_.StopServer(0), 0);
  EXPECT_THAT(LastWordsOfOldServer(),
              HasSubstr("use a newer release of whale"));
  std::filesystem::remove_all(cluster_.folder() + "/data/server-1");
  EXPECT_THAT(LastWordsOfOldServer(),
              HasSubstr("upgrade server 1 to a release that speaks"));
  cluster_.UseProgram(kNewWhale);
  cluster_.StartServerAgain(0);
  AwaitWhole();

  ASSERT_NO_FATAL_FAILURE(load.Stop());
  ASSERT_NO_FATAL_FAILURE(load.Finish(kTimeoutMs));
  ASSERT_NO_FATAL_FAILURE(load.FinalReads());
  load.Check();
  EXPECT_EQ(cluster_.Stop(), 0);
}

}  // namespace
}  // namespace whale::process_test::upgrade_test
