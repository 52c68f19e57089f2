// Real clusters are backed up while clients write and servers die, and restored
// into others.
#include <signal.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <fstream>
#include <memory>
#include <regex>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "common/hash.h"
#include "gtest/gtest.h"
#include "tests/process/cluster_fixture.h"
#include "tests/support/test_size.h"
#include "whale/client.h"

namespace whale::process_test::backup_test {
namespace {

constexpr int kTimeoutMs = 120'000;
constexpr uint32_t kShards = 3;

// A number of the JSON that a command prints.
uint64_t NumberIn(const std::string& json, const std::string& name) {
  std::smatch found;
  const std::regex pattern("\"" + name + "\": ?([0-9]+)");
  EXPECT_TRUE(std::regex_search(json, found, pattern)) << json;
  return found.empty() ? 0 : std::stoull(found[1]);
}

std::string RunOk(const Cluster& cluster, std::vector<std::string> arguments) {
  const CommandResult result = cluster.Whale(std::move(arguments), kTimeoutMs);
  EXPECT_EQ(result.exit_code, 0) << result.output.substr(0, 2000);
  return result.output;
}
std::string RunFails(const Cluster& cluster,
                     std::vector<std::string> arguments) {
  const CommandResult result = cluster.Whale(std::move(arguments), kTimeoutMs);
  EXPECT_EQ(result.exit_code, 2) << result.output.substr(0, 2000);
  return result.output;
}

void PutMany(Client* client, const std::string& prefix, int count,
             const std::string& value, absl::Duration lifetime) {
  for (int i = 0; i < count; ++i) {
    while (client->in_flight() > 200) client->Poll(absl::Milliseconds(100));
    client->PutAsync(absl::StrCat(prefix, i), value, {.lifetime = lifetime},
                     [](absl::StatusOr<WriteResult> put) {
                       EXPECT_TRUE(put.ok()) << put.status();
                     });
  }
  while (client->in_flight() > 0) client->Poll(absl::Milliseconds(100));
}

// Writes the same growing number to three keys of each shard, one after the
// other. So in every state of a shard, first >= second >= third >= first - 1.
class Counter {
 public:
  using Keys = std::array<std::string, 3>;

  explicit Counter(const Cluster& cluster) : client_(cluster.Connect()) {
    for (int i = 0; std::any_of(keys_.begin(), keys_.end(),
                                [](const Keys& k) { return k.back().empty(); });
         ++i) {
      const std::string key = absl::StrCat("counter", i);
      Keys& keys = keys_[ShardOfHash(HashKey(key), kShards).value()];
      const auto free = std::find(keys.begin(), keys.end(), "");
      if (free != keys.end()) *free = key;
    }
    thread_ = std::thread([this] { Run(); });
  }
  ~Counter() { Stop(); }
  void Stop() {
    stop_ = true;
    if (thread_.joinable()) thread_.join();
  }

  // All keys had at least this number.
  uint64_t reached() const { return reached_; }
  const std::array<Keys, kShards>& keys() const { return keys_; }

 private:
  void Run() {
    for (uint64_t i = 1; !stop_; ++i) {
      for (const Keys& keys : keys_) {
        for (const std::string& key : keys) {
          const auto put = client_->Put(key, absl::StrCat(i));
          ASSERT_TRUE(put.ok()) << put.status();
        }
      }
      reached_ = i;
    }
  }

  const std::unique_ptr<Client> client_;
  std::array<Keys, kShards> keys_;
  std::atomic<bool> stop_ = false;
  std::atomic<uint64_t> reached_ = 0;
  std::thread thread_;
};

uint64_t ValueOf(Client* client, const std::string& key) {
  const auto got = client->Get(key);
  EXPECT_TRUE(got.ok()) << got.status();
  uint64_t value = 0;
  EXPECT_TRUE(got.ok() && absl::SimpleAtoi(got->value, &value));
  return value;
}

TEST(BackupTest, ShardsAreConsistentWhileClientsWriteAndServersDie) {
  const int backups = SampleOrFull(3, 4);
  Cluster first;
  ASSERT_NO_FATAL_FAILURE(first.Start());
  PutMany(first.Connect().get(), "other", 30'000, "value",
          absl::InfiniteDuration());
  const std::string dir = first.folder() + "/backup";
  std::vector<uint64_t> before;
  Counter counter(first);
  ASSERT_TRUE(WaitFor([&] { return counter.reached() > 0; }, kTimeoutMs));
  for (int i = 0; i < backups; ++i) {
    ASSERT_NO_FATAL_FAILURE(first.AwaitWhole());
    before.push_back(counter.reached());
    // The third one has a cluster to itself.
    std::thread killer([&first, i] {
      if (i == 2) return;
      absl::SleepFor(absl::Milliseconds(i == 0 ? 300 : 50));
      kill(first.Pids("serve").front(), SIGKILL);
    });
    const std::string out = RunOk(first, {"backup", dir, "--json"});
    killer.join();
    EXPECT_EQ(NumberIn(out, "backup"), i + 1u);
    EXPECT_EQ(NumberIn(out, "entries") > 30'000, i == 0) << out;
  }
  before.push_back(UINT64_MAX);
  counter.Stop();

  Cluster second;
  ASSERT_NO_FATAL_FAILURE(second.Start());
  const auto client = second.Connect();
  for (int i = 0; i < backups; ++i) {
    const std::string out =
        RunOk(second, {"restore", dir, "--overwrite", "--allow-lower-versions",
                       "--json", "--backup", absl::StrCat(i + 1)});
    EXPECT_EQ(NumberIn(out, "keys"), 30'000 + 3 * kShards + 1) << out;
    for (const Counter::Keys& keys : counter.keys()) {
      const uint64_t a = ValueOf(client.get(), keys[0]);
      const uint64_t b = ValueOf(client.get(), keys[1]);
      const uint64_t c = ValueOf(client.get(), keys[2]);
      EXPECT_TRUE(a >= b && b >= c && c + 1 >= a) << a << " " << b << " " << c;
      EXPECT_GE(c, before[i]);
      // The last round may have got to this shard only.
      EXPECT_LE(c - 1, before[i + 1]);
    }
  }
  EXPECT_EQ(second.Stop(), 0);
  EXPECT_EQ(first.Stop(), 0);
}

// The lines of `whale dump`, without what is left of lifetimes.
std::vector<std::string> DumpOf(const Cluster& cluster, size_t* lifetimes) {
  const std::string file = cluster.folder() + "/dump.tsv";
  RunOk(cluster, {"dump", file});
  std::vector<std::string> lines =
      absl::StrSplit(ReadFile(file), '\n', absl::SkipEmpty());
  *lifetimes = 0;
  for (std::string& line : lines) {
    const size_t lifetime = line.find("\t\\@");
    if (lifetime == std::string::npos) continue;
    line.erase(lifetime);
    ++*lifetimes;
  }
  std::sort(lines.begin(), lines.end());
  return lines;
}

TEST(BackupTest, LaterBackupsHaveWhatHasChanged) {
  // Small pools: the servers soon forget in which order keys were written.
  Cluster first({"--shards", "1", "--pool-bytes", "128MiB"});
  ASSERT_NO_FATAL_FAILURE(first.Start());
  const auto client = first.Connect();
  const std::string dir = first.folder() + "/backup";
  const absl::Duration stays = absl::InfiniteDuration();
  PutMany(client.get(), "key", 3000, "value", stays);
  PutMany(client.get(), absl::StrCat("bytes\n\t", std::string(1, '\0')), 100,
          std::string("\xff\0\n", 3), stays);
  PutMany(client.get(), "session", 100, "with a lifetime", absl::Hours(1));
  PutMany(client.get(), "soon", 10, "v", absl::Milliseconds(1));
  ASSERT_TRUE(client->Put("long", std::string(900'000, 'l')).ok());
  RunOk(first, {"backup", dir});

  // A few changes.
  PutMany(client.get(), "key", 100, "changed", stays);
  for (int i = 100; i < 150; ++i) {
    ASSERT_TRUE(client->Delete(absl::StrCat("key", i)).ok());
  }
  std::string out = RunOk(first, {"backup", dir, "--json"});
  EXPECT_EQ(NumberIn(out, "entries"), 150u) << out;
  EXPECT_LT(NumberIn(out, "bytes"), 10'000u) << out;
  EXPECT_EQ(NumberIn(out, "listed_shards"), 0u) << out;
  out = RunOk(first, {"backup", dir, "--json"});
  EXPECT_EQ(NumberIn(out, "entries"), 0u) << out;

  // More than the pools can hold, and again a few that stay.
  for (int i = 0; i < 10; ++i) {
    PutMany(client.get(), "large", 200, std::string(100'000, 'v'), stays);
  }
  for (int i = 0; i < 200; ++i) {
    ASSERT_TRUE(client->Delete(absl::StrCat("large", i)).ok());
  }
  ASSERT_TRUE(client->Delete("key0").ok());
  ASSERT_TRUE(client->Put("key1", "at last").ok());
  out = RunOk(first, {"backup", dir, "--json"});
  EXPECT_EQ(NumberIn(out, "listed_shards"), 1u) << out;
  // Keys, and the value of one.
  EXPECT_LT(NumberIn(out, "bytes"), 200'000u) << out;
  RunOk(first, {"backup", dir, "--verify"});

  size_t lifetimes = 0, restored_lifetimes = 0;
  const std::vector<std::string> expected = DumpOf(first, &lifetimes);
  EXPECT_EQ(lifetimes, 100u);
  EXPECT_EQ(expected.size(), 1 + 2949u + 100 + 100 + 1);
  Cluster second;  // with more shards
  ASSERT_NO_FATAL_FAILURE(second.Start());
  EXPECT_TRUE(absl::StrContains(RunFails(second, {"restore", dir}),
                                "the cluster has keys"));
  EXPECT_TRUE(absl::StrContains(RunFails(second, {"backup", dir}),
                                "has backups of cluster"));

  // A damaged byte is found before anything is written.
  const std::string file = dir + "/000001/shard-0";
  std::string bytes = ReadFile(file);
  bytes[bytes.size() / 2] ^= 1;
  std::ofstream(file, std::ios::binary) << bytes;
  EXPECT_TRUE(absl::StrContains(RunFails(first, {"backup", dir, "--verify"}),
                                file + " is damaged"));
  RunFails(second, {"restore", dir, "--overwrite", "--allow-lower-versions"});
  EXPECT_EQ(DumpOf(second, &restored_lifetimes).size(), 1u);
  bytes[bytes.size() / 2] ^= 1;
  std::ofstream(file, std::ios::binary) << bytes;

  RunOk(second, {"restore", dir, "--overwrite", "--allow-lower-versions"});
  EXPECT_TRUE(DumpOf(second, &restored_lifetimes) == expected);
  EXPECT_EQ(restored_lifetimes, lifetimes);
  EXPECT_EQ(second.Stop(), 0);
  EXPECT_EQ(first.Stop(), 0);
}

}  // namespace
}  // namespace whale::process_test::backup_test
