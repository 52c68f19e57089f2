// Writers are killed, or are stopped and wake up after a takeover, while
// servers die. VOLUME_TEST_KILLS sets the number of kills.
#include <csignal>
#include <cstdlib>
#include <string>

#include "tests/support/test_size.h"
#include "tests/volumes/support.h"

namespace whale::volume_tests::kills_test {
namespace {

constexpr uint64_t kShards = 4;

uint64_t Kills() {
  const char* const text = std::getenv("VOLUME_TEST_KILLS");
  uint64_t kills = 0;
  return text != nullptr && absl::SimpleAtoi(text, &kills)
             ? kills
             : SampleOrFull(2u, 4u);
}

uint64_t CapacityOfOneShard(const Cluster& cluster) {
  const auto page = cluster.Connect()->ListKeys({.mode = ListMode::kCount});
  EXPECT_TRUE(page.ok()) << page.status();
  return page.ok() ? page->count.value_or(KeyCount()).capacity_bytes : 0;
}

TEST(VolumeKills, NothingAcknowledgedIsLostOrTorn) {
  Cluster cluster(
      {"--shards", std::to_string(kShards), "--pool-bytes", "264MiB"});
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  std::string expected = FirstImage(CapacityOfOneShard(cluster) + kOneMiB + 1);
  ASSERT_TRUE(Volume::Import(OptionsOf(cluster), ImportOf("v", expected)).ok());
  RecordProperty("volume_bytes", std::to_string(expected.size()));

  Prng random(1);
  for (uint64_t round = 0; round < Kills() + Kills() / 2; ++round) {
    SCOPED_TRACE(round);
    const bool wakes_up = round % 3 == 2;
    WriterProcess writer(cluster, "v");
    const uint64_t first = LastTransactionIn(expected) + 1;
    ASSERT_TRUE(writer.Reaches(first));
    if (round % 15 == 1) {
      cluster.AwaitWhole();
      const auto servers = cluster.Pids("serve");
      kill(servers[random.Below(servers.size())], SIGKILL);
    }
    ASSERT_TRUE(writer.Reaches(first + random.Below(1500)));
    writer.Signal(wakes_up ? SIGSTOP : SIGKILL);

    const auto volume = Open(cluster, "v");
    ASSERT_NE(volume, nullptr);
    if (wakes_up) writer.Signal(SIGCONT);
    ASSERT_EQ(writer.ExitCode(), wakes_up ? 3 : 128 + SIGKILL);
    const std::string found = Read(*volume, 0, volume->size());
    ASSERT_GE(LastTransactionIn(found), writer.Acknowledged());
    Replay(LastTransactionIn(found), &expected);
    ASSERT_TRUE(AreEqual(found, expected));
  }
  RecordProperty("transactions", std::to_string(LastTransactionIn(expected)));
}

}  // namespace
}  // namespace whale::volume_tests::kills_test
