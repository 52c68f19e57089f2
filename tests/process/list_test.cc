// Keys of real processes are listed, dumped and loaded into another cluster;
// and a list that is under way survives kill -9 of each server.
#include <signal.h>

#include <algorithm>
#include <fstream>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "gtest/gtest.h"
#include "tests/process/cluster_fixture.h"
#include "tests/support/test_size.h"
#include "whale/client.h"

namespace whale::process_test::list_test {
namespace {

constexpr int kTimeoutMs = 120'000;
// Written by Cluster::Start.
constexpr char kFixtureKey[] = "cluster-fixture";

std::vector<std::string> SortedLines(const std::string& text) {
  std::vector<std::string> lines =
      absl::StrSplit(text, '\n', absl::SkipEmpty());
  std::sort(lines.begin(), lines.end());
  return lines;
}

// The cluster's keys and values by `whale dump`, with and without lifetimes.
struct Dumped {
  std::vector<std::string> lines;
  size_t with_lifetime = 0;
};
Dumped DumpOf(const Cluster& cluster, const std::string& file) {
  const CommandResult dump = cluster.Whale({"dump", file}, kTimeoutMs);
  EXPECT_EQ(dump.exit_code, 0) << dump.output;
  Dumped dumped{.lines = SortedLines(ReadFile(file))};
  for (std::string& line : dumped.lines) {
    const size_t lifetime = line.find("\t\\@");
    if (lifetime == std::string::npos) continue;
    line.erase(lifetime);
    ++dumped.with_lifetime;
  }
  return dumped;
}

TEST(ListTest, ManyKeysAreListedDumpedAndLoadedElsewhere) {
  const int keys = SampleOrFull(20'000, 100'000);
  Cluster first;
  ASSERT_NO_FATAL_FAILURE(first.Start());
  const std::string source = first.folder() + "/source.tsv";
  std::vector<std::string> expected = {kFixtureKey};
  std::vector<std::string> lines;
  {
    std::ofstream file(source, std::ios::binary);
    for (int i = 0; i < keys; ++i) {
      // Some have bytes that need an escape, and some a lifetime.
      const std::string key =
          absl::StrCat("key", i % 100 == 0 ? "\\n\xff" : "", i);
      // Some values are too long for a page of the list.
      const std::string line = absl::StrCat(
          key, "\tvalue of ", i, std::string(i % 7 == 0 ? i % 1500 : 0, '.'));
      file << line << (i % 10 == 0 ? "\t\\@3600000" : "") << "\n";
      lines.push_back(line);
      expected.push_back(key);
    }
  }
  std::sort(expected.begin(), expected.end());
  const CommandResult load = first.Whale({"load", source}, kTimeoutMs);
  ASSERT_EQ(load.exit_code, 0) << load.output;
  const CommandResult list = first.Whale({"list"}, kTimeoutMs);
  ASSERT_EQ(list.exit_code, 0) << list.output.substr(0, 1000);
  EXPECT_TRUE(SortedLines(list.output) == expected);

  const std::string dump = first.folder() + "/dump.tsv";
  const Dumped here = DumpOf(first, dump);
  EXPECT_EQ(here.lines.size(), expected.size());
  EXPECT_EQ(here.with_lifetime, keys / 10);
  const std::set<std::string> dumped(here.lines.begin(), here.lines.end());
  for (const std::string& line : lines)
    ASSERT_EQ(dumped.count(line), 1u) << line;
  Cluster second;
  ASSERT_NO_FATAL_FAILURE(second.Start());
  ASSERT_EQ(second.Whale({"load", dump}, kTimeoutMs).exit_code, 0);
  const Dumped there = DumpOf(second, second.folder() + "/dump.tsv");
  EXPECT_TRUE(there.lines == here.lines);
  EXPECT_EQ(there.with_lifetime, here.with_lifetime);
  EXPECT_EQ(second.Stop(), 0);
  EXPECT_EQ(first.Stop(), 0);
}

// Each server is the primary of some shard.
TEST(ListTest, ListGoesOnWhenServersAreKilled) {
  constexpr int kKeys = 3000;
  Cluster cluster;
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  auto client = cluster.Connect();
  std::set<std::string> expected = {kFixtureKey};
  for (int i = 0; i < kKeys; ++i) {
    const std::string key = absl::StrCat("key", i);
    client->PutAsync(key, "value", {}, [](absl::StatusOr<WriteResult> put) {
      EXPECT_TRUE(put.ok()) << put.status();
    });
    expected.insert(key);
  }
  while (client->in_flight() > 0) client->Poll(absl::Milliseconds(100));

  std::set<std::string> listed;
  ListOptions options{.most_keys = 20};
  size_t killed = 0;
  do {
    if (listed.size() > (killed + 1) * kKeys / 4 && killed < kReplicas) {
      ASSERT_NO_FATAL_FAILURE(cluster.AwaitWhole());
      const std::vector<pid_t> servers = cluster.Pids("serve");
      ASSERT_EQ(servers.size(), kReplicas);
      // `whale dev` starts it again; its next process has the highest number.
      ASSERT_EQ(kill(servers.front(), SIGKILL), 0);
      ++killed;
    }
    const auto page = client->ListKeys(options);
    ASSERT_TRUE(page.ok()) << page.status();
    for (const ListedKey& key : page->keys) listed.insert(key.key);
    options.cursor = page->cursor;
  } while (!options.cursor.empty());
  EXPECT_EQ(killed, kReplicas);
  EXPECT_EQ(listed, expected);
  client.reset();
  EXPECT_EQ(cluster.Stop(), 0);
}

}  // namespace
}  // namespace whale::process_test::list_test
