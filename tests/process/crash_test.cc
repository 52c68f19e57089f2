// kill -9 at any moment: of all servers and the coordinator together, of
// clients, under load. The same folder is started again; nothing that was
// acknowledged may be lost, and histories stay linearizable over the crash.
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <iostream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/prng.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/process/cluster_fixture.h"
#include "tests/process/load.h"
#include "tests/support/pool_directory.h"
#include "tests/support/test_size.h"

namespace whale::process_test::crash_test {
namespace {

// A load that goes on until it is stopped, slow enough for the checkers.
constexpr uint64_t kEndless = 1'000'000;
constexpr int64_t kRate = 2000;
constexpr int kLoadTimeoutMs = 120'000;
constexpr int kProgressTimeoutMs = 120'000;

uint64_t Seed() {
  const char* given = std::getenv("PROCESS_TEST_SEED");
  return given != nullptr ? std::strtoull(given, nullptr, 10) : 20261;
}

// Waits until the clients have recorded so much more.
void AwaitProgress(const Load& load, uint64_t bytes) {
  const uint64_t target = load.HistoryBytes() + bytes;
  ASSERT_TRUE(WaitFor([&] { return load.HistoryBytes() >= target; },
                      kProgressTimeoutMs))
      << "the load does not go on";
}

class CrashOfAllTest : public testing::TestWithParam<std::vector<std::string>> {
};

// In domain disk the memory ends with the processes, and the next ones find
// what the disks have. If the disks may lag, the next ones find the memory.
INSTANTIATE_TEST_SUITE_P(
    Domains, CrashOfAllTest,
    testing::ValuesIn(SampleAndRest<std::vector<std::string>>(
        {{},
         {"--domain", "disk", "--persist", "interval=1s"},
         {"--domain", "disk", "--fabric", "tcp"}},
        {std::vector<std::string>{"--domain", "disk"}})));

TEST_P(CrashOfAllTest, NothingAcknowledgedIsLost) {
  if (!PoolsFitInMemory() &&
      testing::Value(GetParam(), testing::Contains("--persist"))) {
    GTEST_SKIP() << kSmallSharedMemory;
  }
  const uint64_t seed = Seed();
  std::cout << "PROCESS_TEST_SEED=" << seed << "\n";
  Prng random(seed);
  Cluster cluster(GetParam());
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  Load load(
      &cluster,
      {.seed = seed, .clients = 3, .operations = kEndless, .rate = kRate});
  for (int crash = 0; crash < SampleOrFull(1, 3); ++crash) {
    ASSERT_NO_FATAL_FAILURE(
        AwaitProgress(load, 10'000 + random.Below(200'000)));
    cluster.KillAll();
    ASSERT_NO_FATAL_FAILURE(cluster.Start());
  }
  // They go on by themselves.
  ASSERT_NO_FATAL_FAILURE(AwaitProgress(load, 100'000));
  ASSERT_NO_FATAL_FAILURE(load.Stop());
  ASSERT_NO_FATAL_FAILURE(load.Finish(kLoadTimeoutMs));
  ASSERT_NO_FATAL_FAILURE(load.FinalReads());
  load.Check();
  EXPECT_EQ(cluster.Stop(), 0);
}

// Files of memory that outlives the processes of a cluster.
std::vector<std::string> MemoryOf(const Cluster& cluster) {
  std::vector<std::string> files;
  for (const char* server : {"server-1", "server-2", "server-3"}) {
    const std::string pool = cluster.folder() + "/data/" + server + "/pool";
    struct stat info {};
    EXPECT_EQ(stat(pool.c_str(), &info), 0) << pool;
    const std::string suffix = "-" + std::to_string(info.st_ino);
    for (const std::string& name : ListFolder("/dev/shm")) {
      if (name.starts_with("whale-memory-") && name.ends_with(suffix)) {
        files.push_back("/dev/shm/" + name);
      }
    }
  }
  return files;
}

bool DisksAreCurrent(const Cluster& cluster) {
  for (uint32_t server = 1; server <= kReplicas; ++server) {
    const std::string url =
        absl::StrCat("127.0.0.1:", cluster.port() + 9 + server, "/metrics");
    const std::string metrics =
        RunCommand({"curl", "-s", "--noproxy", "*", url}, cluster.tag()).output;
    if (!testing::Value(metrics, testing::ContainsRegex(
                                     "whale_unwritten_bytes[^ ]* 0\n"))) {
      return false;
    }
  }
  return true;
}

TEST(CrashTest, LossOfPowerTakesAtMostTheInterval) {
  if (!PoolsFitInMemory()) GTEST_SKIP() << kSmallSharedMemory;
  Cluster cluster({"--domain", "disk", "--persist", "interval=500ms"});
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  ASSERT_EQ(cluster.Whale({"put", "old", "value"}).exit_code, 0);
  absl::SleepFor(absl::Seconds(2));  // four intervals
  // The disk of a busy machine may not have finished what it was given.
  ASSERT_TRUE(
      WaitFor([&] { return DisksAreCurrent(cluster); }, kLoadTimeoutMs));
  EXPECT_EQ(cluster.Whale({"put", "new", "value"}).exit_code, 0);
  cluster.KillAll();
  // A loss of power takes the memory, too.
  const std::vector<std::string> memory = MemoryOf(cluster);
  EXPECT_EQ(memory.size(), kReplicas);
  for (const std::string& file : memory) EXPECT_EQ(unlink(file.c_str()), 0);
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  EXPECT_EQ(cluster.Whale({"get", "old"}).output, "value");
  EXPECT_THAT(cluster.Whale({"status"}).output,
              testing::HasSubstr("may be lost"));
  cluster.AwaitWhole();
  EXPECT_EQ(cluster.Stop(), 0);
  EXPECT_EQ(MemoryOf(cluster), std::vector<std::string>());
}

// The machine of a server and the coordinator: the others go on with what they
// have in memory, and it comes back by itself, with a disk that is behind.
TEST(CrashTest, LossOfPowerAtOneMachineTakesNothing) {
  if (!PoolsFitInMemory()) GTEST_SKIP() << kSmallSharedMemory;
  Cluster cluster({"--domain", "disk", "--persist", "interval=500ms"});
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  Load load(&cluster, {.seed = Seed() + 3,
                       .clients = 2,
                       .operations = kEndless,
                       .rate = kRate});
  for (size_t i = 0; i < SampleOrFull(1u, kReplicas); ++i) {
    ASSERT_NO_FATAL_FAILURE(AwaitProgress(load, 100'000));
    const std::vector<std::string> memory = MemoryOf(cluster);
    ASSERT_EQ(memory.size(), kReplicas);
    // `whale dev` must not start the server before its memory is gone.
    cluster.SignalDev(SIGSTOP);
    for (const std::string& role :
         {std::string("coordinator"), absl::StrCat("serve --id ", i + 1)}) {
      const std::vector<pid_t> processes = cluster.Pids(role);
      ASSERT_EQ(processes.size(), 1u) << role;
      ASSERT_EQ(kill(processes[0], SIGKILL), 0);
    }
    ASSERT_EQ(unlink(memory[i].c_str()), 0);
    cluster.SignalDev(SIGCONT);
    ASSERT_NO_FATAL_FAILURE(cluster.AwaitWhole());
  }
  ASSERT_NO_FATAL_FAILURE(load.Stop());
  ASSERT_NO_FATAL_FAILURE(load.Finish(kLoadTimeoutMs));
  ASSERT_NO_FATAL_FAILURE(load.FinalReads());
  load.Check();
  EXPECT_EQ(cluster.Stop(), 0);
}

TEST(CrashTest, KilledClientsHarmNobody) {
  const uint64_t seed = Seed() + 1;
  Prng random(seed);
  Cluster cluster;
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  Load load(
      &cluster,
      {.seed = seed, .clients = 3, .operations = 6000, .large_share = 40});
  for (size_t victim = 0; victim < SampleOrFull(2u, 4u); ++victim) {
    ASSERT_NO_FATAL_FAILURE(
        AwaitProgress(load, 10'000 + random.Below(100'000)));
    load.Kill(victim);
    load.AddClient();
  }
  ASSERT_NO_FATAL_FAILURE(load.Stop());
  ASSERT_NO_FATAL_FAILURE(load.Finish(kLoadTimeoutMs));
  ASSERT_NO_FATAL_FAILURE(load.FinalReads());
  load.Check();
  EXPECT_EQ(cluster.Stop(), 0);
}

TEST(CrashTest, ACleanStopKeepsEverything) {
  Cluster cluster;
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  Load load(&cluster, {.seed = Seed() + 2, .clients = 2, .operations = 2000});
  ASSERT_NO_FATAL_FAILURE(load.Finish(kLoadTimeoutMs));
  EXPECT_EQ(cluster.Stop(), 0);
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  ASSERT_NO_FATAL_FAILURE(load.FinalReads());
  load.Check();
  EXPECT_EQ(cluster.Stop(), 0);
}

}  // namespace
}  // namespace whale::process_test::crash_test
