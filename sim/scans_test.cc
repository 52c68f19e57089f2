// Ordered scans of whole clusters, in cases that random runs rarely meet.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "proto/shard_counts.h"
#include "sim/cluster_fixture.h"
#include "whale/scan.h"

namespace whale::sim::scans_test {
namespace {

using Keys = std::vector<std::string>;

class ScansTest : public ClusterTest {
 protected:
  void Begin(uint32_t shards, uint64_t segment_bytes = 32 << 10) {
    Form(1, {.shards = shards,
             .segment_bytes = segment_bytes,
             .segment_slots = 256,
             .ring_slots = 64});
    ASSERT_TRUE(Await([this] { return cluster_->IsWhole(); }));
  }

  template <typename Predicate>
  bool Await(Predicate is_done) {
    const int64_t end_ns = world_->now_ns() + 30 * kSecond;
    while (!is_done()) {
      if (!world_->RunOne(end_ns)) return false;
    }
    return true;
  }

  void Add(const std::string& prefix, int count, int64_t lifetime_ms = 0) {
    Keys keys;
    for (int i = 0; i < count; ++i) {
      keys.push_back(absl::StrCat(prefix, i));
      if (lifetime_ms == 0) stored_.insert(keys.back());
      if (keys.size() < 10'000 && i + 1 < count) continue;
      PutAll(std::exchange(keys, {}), "value", lifetime_ms);
    }
  }
  Keys Stored() const { return {stored_.begin(), stored_.end()}; }

  void StartScan(const ScanOptions& options) {
    is_scanned_ = false;
    client_->core()->Scan(options, 10 * kSecond,
                          [this](absl::StatusOr<ScanResult>&& result) {
                            scanned_ = std::move(result);
                            is_scanned_ = true;
                          });
    client_->Wake();
  }
  Keys FinishScan() {
    EXPECT_TRUE(Await([this] { return is_scanned_; }));
    Keys keys;
    if (!scanned_.ok()) return {scanned_.status().ToString()};
    for (const ScanEntry& entry : scanned_->entries) keys.push_back(entry.key);
    return keys;
  }
  Keys Scan(const ScanOptions& options = {}) {
    StartScan(options);
    return FinishScan();
  }

  uint64_t Sum(uint64_t node::Counters::*counter) {
    uint64_t sum = 0;
    for (size_t i = 0; i < cluster_->server_count(); ++i) {
      ServerNode& server = cluster_->server(i);
      if (server.running()) sum += server.server()->counters().*counter;
    }
    return sum;
  }
  uint64_t SortedBytes() { return Sum(&node::Counters::sorted_bytes); }

  std::set<std::string> stored_;
  bool is_scanned_ = false;
  absl::StatusOr<ScanResult> scanned_;
};

TEST_F(ScansTest, PutsDuringTheBuildAreFound) {
  Begin(1);
  Add("old", 6000);
  // The build takes microseconds, so it begins amid a steady stream.
  int acknowledged = 0;
  for (int i = 0; i < 1000; ++i) {
    const std::string& key = *stored_.insert(absl::StrCat("new", i)).first;
    client_->Submit({.type = OperationType::kPut, .key = key},
                    [&acknowledged](const client::OperationResult& result) {
                      acknowledged += result.status.ok() ? 1 : 0;
                    });
    if (i == 500) StartScan({.limit = 1});
    Run(2 * kMicrosecond);
  }
  ASSERT_TRUE(Await([&] { return acknowledged == 1000; }));
  FinishScan();
  EXPECT_EQ(Scan(), Stored());
}

TEST_F(ScansTest, PrefixVisitsItsKeysAndAPutBringsAnExpiredOneBack) {
  // tests/full.sh asks for a million.
  int others = 1000;
  const char* const asked = std::getenv("WHALE_SCAN_KEYS");
  ASSERT_TRUE(asked == nullptr || absl::SimpleAtoi(asked, &others));
  Begin(3, /*segment_bytes=*/(32 << 10) << (others > 10'000 ? 5 : 0));
  Add("a", others / 2);
  Add("b", 100);
  Add("c", others / 2);
  Scan({.limit = 1});
  Add("b/expires", std::max(1500, others / 10), /*lifetime_ms=*/2000);
  EXPECT_GT(Scan({.prefix = "b"}).size(), 100U);
  Run(3 * kSecond);
  EXPECT_EQ(Scan({.prefix = "b"}).size(), 100U);
  const uint64_t visited = Sum(&node::Counters::scanned_keys);
  EXPECT_EQ(Scan({.prefix = "b"}).size(), 100U);
  EXPECT_EQ(Sum(&node::Counters::scanned_keys) - visited, 100U);
  Add("b/expires", 10);
  EXPECT_EQ(Scan({.prefix = "b"}),
            Keys(stored_.lower_bound("b"), stored_.lower_bound("c")));
}

TEST_F(ScansTest, OnlyAScanThatMayBuildCostsMemory) {
  Begin(2);
  Add("k", 100);
  EXPECT_TRUE(Do({.type = OperationType::kList, .key = "k"}).status.ok());
  Scan({.if_sorted = true});
  EXPECT_TRUE(absl::IsFailedPrecondition(scanned_.status()));
  EXPECT_EQ(SortedBytes(), 0U);
  EXPECT_EQ(Scan(), Stored());
  EXPECT_GT(SortedBytes(), 0U);
  EXPECT_EQ(Scan({.if_sorted = true}), Stored());
}

TEST_F(ScansTest, ClientWithTheMapFromBeforeASplitGetsAllKeys) {
  Begin(1);
  Add("k", 200);
  EXPECT_EQ(Scan(), Stored());
  proto::SplitRequest request;
  request.set_shards(3);
  request.set_end_atomicity(true);
  ASSERT_TRUE(cluster_->coordinator().Split(request).ok());
  ASSERT_TRUE(Await([this] {
    const proto::StoredState& state = *cluster_->store().state();
    return CountsOf(state).kept == 3 && !state.has_split();
  }));
  ASSERT_EQ(CountsOf(client_->core()->map()).routed, 1U);
  EXPECT_EQ(Scan(), Stored());
}

TEST_F(ScansTest, CallContinuesAtTheNextPrimaryAndTheLastKeepsItsCopy) {
  Begin(1);
  Add("k", 2000);
  StartScan({});
  ASSERT_TRUE(Await([this] { return Sum(&node::Counters::scanned_keys) > 0; }));
  const auto member = [this](int position) {
    return cluster_->coordinator().map()->shards(0).members(position) - 1;
  };
  const size_t first_primary = member(0);
  cluster_->CrashServer(first_primary, /*power=*/false);
  EXPECT_EQ(FinishScan(), Stored());
  cluster_->StartServer(first_primary);
  ASSERT_TRUE(Await([this] { return cluster_->IsWhole(); }));
  Run(kSecond);
  EXPECT_EQ(Scan(), Stored());
  cluster_->CrashServer(member(2), /*power=*/false);
  Run(2 * kSecond);
  EXPECT_EQ(Scan({.if_sorted = true}), Stored());
}

// The client is in the zone of server 2, which is a backup.
class NearScansTest : public ScansTest {
 protected:
  void SetUp() override {
    ClusterSetup setup{.shards = 1, .lease_us = 10'000'000};
    setup.network.has_costly_packets = setup.network.has_zones = true;
    setup.key_life_ns = 600 * kSecond;
    setup.scrub_bytes_per_second = 0;
    Form(1, setup);
    ASSERT_TRUE(Await([this] { return cluster_->IsWhole(); }));
    Add("k", 50);
    // The client finds the near server before its first scan.
    for (int i = 0; i < 4; ++i) {
      ASSERT_TRUE(Get("k0").ok());
      Run(10 * kMillisecond);
    }
  }
  const node::Counters& CountersOf(uint32_t server) {
    return cluster_->server(server - 1).server()->counters();
  }
  // Returns how many requests the primary got.
  uint64_t ScanAll() {
    const uint64_t before = CountersOf(1).lists;
    EXPECT_EQ(Scan(), Stored());
    return CountersOf(1).lists - before;
  }
  void ScanUntilNear() {
    for (int i = 0; i < 3; ++i) ScanAll();
    ASSERT_EQ(ScanAll(), 0U);
  }
  // The backup has the record, and does not know of its commit yet.
  void ExpectThatThePrimaryServesAPendingKey(const std::string& key) {
    Add(key, 1);
    EXPECT_EQ(ScanAll(), 1U);
  }
};

TEST_F(NearScansTest, PageWithAPendingKeyComesFromThePrimary) {
  ScanUntilNear();
  for (const char* key : {"a", "k2x", "z"}) {
    ExpectThatThePrimaryServesAPendingKey(key);
    Run(100 * kMillisecond);
    EXPECT_EQ(ScanAll(), 0U);
  }
  const uint64_t before = CountersOf(1).lists;
  Add("b", 1);
  EXPECT_EQ(Scan({.prefix = "k"}).size(), 51U);
  EXPECT_EQ(CountersOf(1).lists, before);
}

TEST_F(NearScansTest, PrimaryBuildsItsCopyAndKeepsItBeyondAnHour) {
  ScanAll();
  ASSERT_EQ(Scan({.if_sorted = true}), Stored());
  uint64_t at_primary = 0;
  for (int i = 0; i < 63 * 6; ++i) {
    Run(10 * kSecond);
    ASSERT_GT(CountersOf(1).sorted_bytes, 0U) << i;
    at_primary += ScanAll();
  }
  EXPECT_LE(at_primary, 70U);
  EXPECT_EQ(Scan({.if_sorted = true}), Stored());
  ExpectThatThePrimaryServesAPendingKey("a");
}

TEST_F(NearScansTest, ScansContinueAfterAFailover) {
  ScanUntilNear();
  cluster_->CrashServer(0, /*power=*/false);
  Add("a", 5);
  EXPECT_EQ(Scan(), Stored());
  EXPECT_EQ(Scan({.if_sorted = true}), Stored());
}

TEST_F(NearScansTest, ScansSeeEachKeyThroughoutASplit) {
  ScanUntilNear();
  proto::SplitRequest request;
  request.set_shards(2);
  request.set_end_atomicity(true);
  ASSERT_TRUE(cluster_->coordinator().Split(request).ok());
  for (int i = 0; CountsOf(*cluster_->store().state()).kept < 2; ++i) {
    ASSERT_LT(i, 2000);
    ASSERT_EQ(Scan(), Stored());
    Run(20 * kMillisecond);
  }
  for (int i = 0; i < 5; ++i) ASSERT_EQ(Scan(), Stored());
}

}  // namespace
}  // namespace whale::sim::scans_test
