// Clusters that cannot keep a volume: they evict, lag, are full, or have lost
// data.
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "tests/support/pool_directory.h"
#include "tests/volumes/support.h"

namespace whale::volume_tests::refusals_test {
namespace {

using Code = absl::StatusCode;

// Repeats a command until it has this exit code.
bool Eventually(const Cluster& cluster, const std::vector<std::string>& command,
                int exit_code = 0) {
  return process_test::WaitFor(
      [&] { return cluster.Whale(command).exit_code == exit_code; },
      kPatienceMs);
}

TEST(VolumeRefusals, EvictionAndVolumesExcludeEachOther) {
  Cluster cluster({"--when-full", "evict"});
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  EXPECT_THAT(
      Volume::Open(OptionsOf(cluster), {.name = "v", .bytes = 1}).status(),
      FailsWith(Code::kFailedPrecondition, "--when-full refuse"));
  Whale(cluster, {"admin", "set-policy", "--when-full", "refuse"});
  Whale(cluster, {"volume", "create", "v", "--size", "1MiB"});
  // The coordinator learns of it by the servers' next reports.
  ASSERT_TRUE(process_test::WaitFor(
      [&] {
        return Whale(cluster, {"status", "--json"}).find("\"volumes\": 1") !=
               std::string::npos;
      },
      kPatienceMs));
  EXPECT_THAT(
      Whale(cluster, {"admin", "set-policy", "--when-full", "evict"}, 2),
      HasSubstr("has 1 volume"));
  Whale(cluster, {"volume", "delete", "v"});
  EXPECT_TRUE(
      Eventually(cluster, {"admin", "set-policy", "--when-full", "evict"}));
}

TEST(VolumeRefusals, FullPoolLetsItFoldAndLosesNothing) {
  Cluster cluster({"--shards", "1", "--pool-bytes", "72MiB"});
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  std::string expected = FirstImage(kOneMiB);
  ASSERT_TRUE(Volume::Import(OptionsOf(cluster), ImportOf("v", expected)).ok());
  ClientOptions impatient = OptionsOf(cluster);
  impatient.timeout = absl::Milliseconds(500);
  absl::StatusOr<std::unique_ptr<Volume>> opened;
  ASSERT_TRUE(process_test::WaitFor(
      [&] {
        impatient.timeout *= 2;  // it also covers the open
        return (opened = Volume::Open(impatient, {.name = "v"})).ok();
      },
      kPatienceMs));
  Volume& volume = **opened;

  const auto client = cluster.Connect(absl::Seconds(60));
  int keys = 0;
  for (const size_t bytes : {100'000, 1000}) {
    while (client->Put(std::to_string(keys), std::string(bytes, 'f')).ok())
      ++keys;
  }
  expected.replace(0, 200'000, 200'000, 'n');
  ASSERT_TRUE(volume.Write(0, expected.substr(0, 200'000)).ok());
  const uint64_t number = volume.Commit().value();
  absl::Status status;
  do {
    status = volume.Wait(number);
  } while (absl::IsDeadlineExceeded(status));  // the machine is busy
  EXPECT_THAT(status, FailsWith(Code::kResourceExhausted, "a pool is full"));

  for (int key = 0; key < 3; ++key)
    ASSERT_TRUE(client->Delete(std::to_string(key)).ok());
  ASSERT_TRUE(process_test::WaitFor([&] { return volume.Wait(number).ok(); },
                                    kPatienceMs));
  // The next writer folds that transaction in a pool that is full again.
  *opened = nullptr;
  while (client->Put(std::to_string(keys), std::string(1000, 'f')).ok()) ++keys;
  const auto next = Open(cluster, "v");
  ASSERT_NE(next, nullptr);
  EXPECT_TRUE(AreEqual(Read(*next, 0, next->size()), expected));
  EXPECT_EQ(Volume::Delete(OptionsOf(cluster), "v"), absl::OkStatus());
}

TEST(VolumeDisks, DisksThatMayLagAreRefused) {
  if (!PoolsFitInMemory()) GTEST_SKIP() << kSmallSharedMemory;
  Cluster cluster({"--domain", "disk", "--persist", "interval", "--shards", "1",
                   "--pool-bytes", "72MiB"});
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  EXPECT_THAT(Volume::Create(OptionsOf(cluster), "v", 1).status(),
              FailsWith(Code::kFailedPrecondition, "--persist always"));
}

TEST(VolumeLoss, WriterReportsALostShardInsteadOfZeros) {
  Cluster cluster({"--shards", "1"});
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  const auto volume = Open(cluster, "v", kOneMiB);
  ASSERT_NE(volume, nullptr);
  ASSERT_TRUE(volume->Write(0, "x").ok());
  ASSERT_TRUE(CommitAndWait(*volume).ok());
  ASSERT_TRUE(volume->Fold().ok());

  cluster.KillAll();
  std::vector<std::filesystem::path> pools;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(
           cluster.folder() + "/data")) {
    if (entry.path().filename() == "pool") pools.push_back(entry.path());
  }
  ASSERT_EQ(pools.size(), process_test::kReplicas);
  for (const auto& pool : pools) std::filesystem::remove(pool);
  cluster.Launch();
  ASSERT_TRUE(
      Eventually(cluster, {"admin", "declare-lost", "all", "--confirm"}));
  std::string buffer(1, '?');
  EXPECT_THAT(volume->Read(0, buffer), FailsWith(Code::kDataLoss, "backup"));
}

}  // namespace
}  // namespace whale::volume_tests::refusals_test
