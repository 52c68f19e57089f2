// A shard has had hundreds of configurations when a server loses its pool: the
// server is filled again, and counts as before.
#include <signal.h>

#include <filesystem>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/process/cluster_fixture.h"
#include "tests/support/test_size.h"

namespace whale::process_test::long_life_test {
namespace {

using ::testing::ContainsRegex;

constexpr int kTimeoutMs = 60'000;

pid_t PidOfServer(const Cluster& cluster, int server) {
  const std::string id = absl::StrCat("--id ", server, " ");
  for (const pid_t pid : cluster.Pids("serve")) {
    if (absl::StrContains(CommandLineOf(pid) + " ", id)) return pid;
  }
  ADD_FAILURE() << "server " << server << " does not run";
  return 0;
}

TEST(LongLife, LostPoolIsFilledAgainAfterHundredsOfChanges) {
  Cluster cluster({"--shards", "1"});
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  const auto client = cluster.Connect();
  ASSERT_TRUE(client->Put("oldest", "value").ok());
  for (int i = 0; i < SampleOrFull(30, 300); ++i) {
    const std::string mirrors = std::to_string(1 + (i + 1) % 2);
    const CommandResult set =
        cluster.Whale({"admin", "set-policy", "--mirrors", mirrors});
    ASSERT_EQ(set.exit_code, 0) << set.output;
  }

  const CommandResult refused =
      cluster.Whale({"admin", "set-policy", "--mirrors", "2", "--shards", "0",
                     "--if-epoch", "1"});
  EXPECT_THAT(refused.output,
              ContainsRegex(SampleOrFull("is in epoch [3-9][0-9]",
                                         "is in epoch [3-9][0-9][0-9]")));

  cluster.SignalDev(SIGSTOP);
  KillAndAwait({PidOfServer(cluster, 3)});
  ASSERT_TRUE(
      std::filesystem::remove(cluster.folder() + "/data/server-3/pool"));
  cluster.SignalDev(SIGCONT);
  ASSERT_NO_FATAL_FAILURE(cluster.AwaitWhole());

  // Two of three are left, one of them the new one.
  cluster.SignalDev(SIGSTOP);
  KillAndAwait({PidOfServer(cluster, 1)});
  EXPECT_TRUE(
      WaitFor([&] { return client->Put("newest", "value").ok(); }, kTimeoutMs))
      << cluster.Whale({"status"}).output;
  EXPECT_EQ(client->Get("oldest")->value, "value");
  cluster.SignalDev(SIGCONT);
  ASSERT_NO_FATAL_FAILURE(cluster.AwaitWhole());
  EXPECT_EQ(cluster.Stop(), 0);
}

}  // namespace
}  // namespace whale::process_test::long_life_test
