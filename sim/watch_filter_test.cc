// Watches of prefixes get all their changes, and little else.
#include <gtest/gtest.h>

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/base/batch_request.h"
#include "client/readers/watcher.h"
#include "common/prng.h"
#include "proto/shard_counts.h"
#include "sim/cluster_fixture.h"

namespace whale::sim::watch_filter_test {
namespace {

// The lengths of each key's values, in order.
using Changes = std::map<std::string, std::vector<size_t>>;

class FilteredWatchTest : public ClusterTest {
 protected:
  struct Watching {
    std::string prefix;
    std::shared_ptr<client::Watcher> watcher;
    bool keys_only = false;
    Changes expected = {};
    Changes seen = {};
  };

  void TearDown() override {
    is_over_ = true;
    reader_.reset();
    client_.reset();
    cluster_.reset();
  }
  void Begin() {
    Form(1, setup_);
    reader_ = cluster_->AddClient();
    Run(kSecond);
    reads_ = std::make_unique<client::SharedReads>(reader_->core(), &waits_,
                                                   10 * kSecond);
  }
  void Watch(const std::string& prefix, bool keys_only = false) {
    watches_.push_back(
        {prefix,
         std::make_shared<client::Watcher>(
             reader_->core(), reads_.get(),
             WatchOptions{.prefix = prefix, .keys_only = keys_only}),
         keys_only});
    Watching* const watch = &watches_.back();
    watch->watcher->Begin([=, this](const absl::Status&) { Take(watch); });
    reader_->Wake();
    Run(20 * kMillisecond);
  }
  void Take(Watching* watch) {
    if (is_over_) return;
    const absl::StatusOr<WatchResult> result = watch->watcher->Pop();
    ASSERT_TRUE(result.ok()) << result.status();
    for (const Change& change : result->changes) {
      watch->seen[change.key].push_back(change.value.value_or("").size());
    }
    watch->watcher->Wait(kSecond,
                         [=, this](const absl::Status&) { Take(watch); });
  }
  void Expect(const std::string& key, size_t bytes) {
    for (Watching& watch : watches_) {
      if (!key.starts_with(watch.prefix)) continue;
      watch.expected[key].push_back(watch.keys_only ? 0 : bytes);
    }
  }
  void Write(const std::vector<std::string>& keys, size_t bytes) {
    PutAll(keys, std::string(bytes, 'v'));
    for (const std::string& key : keys) Expect(key, bytes);
  }
  void WriteMix() {
    for (int round = 0; round < 12; ++round) {
      std::vector<std::string> keys(20);
      for (size_t i = 0; i < keys.size(); ++i) {
        keys[i] = absl::StrCat(random_.Below(5), "/", i);
      }
      Write(keys, 1 + random_.Below(round % 3 == 0 ? 12'000 : 500));
    }
  }
  // Much sooner than a waiting read ends.
  void ExpectAllSeen() {
    Run(50 * kMillisecond);
    for (const Watching& watch : watches_) {
      EXPECT_EQ(watch.seen, watch.expected) << watch.prefix;
    }
  }
  // Returns the bytes that servers send while 1 MB is written elsewhere.
  uint64_t BytesForOtherKeys() {
    const auto& counters = cluster_->server(0).server()->counters();
    const uint64_t before = counters.bytes_read;
    for (int i = 0; i < 1000; ++i) Write({"other"}, 1000);
    Write({watches_.front().prefix}, 1);
    ExpectAllSeen();
    return counters.bytes_read - before;
  }

  ClusterSetup setup_{.shards = 1,
                      .segment_bytes = 64 << 10,
                      .segment_slots = 256,
                      .ring_slots = 64};
  Prng random_{1};
  bool is_over_ = false;
  client::LogWaits waits_;
  std::unique_ptr<client::SharedReads> reads_;
  std::shared_ptr<ClientNode> reader_;
  std::deque<Watching> watches_;
};

TEST_F(FilteredWatchTest, QuietWatchesGetLittleAndStayAheadOfTheCleaner) {
  setup_.segment_slots = 12;
  Begin();
  for (int i = 0; i < 40; ++i) Watch(absl::StrCat("quiet/", i, "/"));
  EXPECT_LT(BytesForOtherKeys(), 10'000U);
}

TEST_F(FilteredWatchTest, NewWatchSharesNoReadThatSkipsItsKeys) {
  Begin();
  for (const std::string& prefix : {std::string("a"), std::string(300, 'b'),
                                    std::string("\xff"), std::string()}) {
    Watch(prefix);
    Write({prefix + "key"}, 1);
    ExpectAllSeen();
  }
}

TEST_F(FilteredWatchTest, AnyMemberOfABatchMatches) {
  Begin();
  Watch("m");
  client::BatchRequest batch;
  for (const char* key : {"a", "m", "z"}) {
    batch.Write({.type = OperationType::kPut, .key = key, .value = "v"});
  }
  client_->core()->SubmitBatch(batch, false, kSecond,
                               [](const client::OperationResult&) {});
  client_->Wake();
  Expect("m", 1);
  ExpectAllSeen();
  ASSERT_TRUE(Do(OperationType::kDelete, "m", "").status.ok());
  Expect("m", 0);
  ExpectAllSeen();
}

TEST_F(FilteredWatchTest, WatchOfKeysBringsNoValuesToItsClient) {
  Begin();
  Watch("small/");
  Watch("oth", /*keys_only=*/true);
  // A stub has 80 bytes, and its record has more than 1000.
  EXPECT_LT(BytesForOtherKeys(), 100'000U);
}

TEST_F(FilteredWatchTest, KeysOfABatchMayExceedAMessage) {
  Begin();
  Watch("", /*keys_only=*/true);
  client::BatchRequest batch;
  for (int i = 0; i < 60; ++i) {
    const std::string key = absl::StrCat(std::string(200, 'k'), i);
    batch.Write({.type = OperationType::kPut, .key = key, .value = "v"});
    Expect(key, 1);
  }
  client_->core()->SubmitBatch(batch, false, kSecond,
                               [](const client::OperationResult&) {});
  client_->Wake();
  ExpectAllSeen();
}

TEST_F(FilteredWatchTest, NoChangeIsSkippedInSplitsAndFailovers) {
  Begin();
  Watch("1/");
  Watch("3/1");
  Watch("1/", /*keys_only=*/true);
  Watch("", /*keys_only=*/true);
  WriteMix();
  ExpectAllSeen();
  proto::SplitRequest split;
  split.set_shards(3);
  split.set_end_atomicity(true);
  ASSERT_TRUE(cluster_->coordinator().Split(split).ok());
  WriteMix();
  Run(10 * kSecond);
  ASSERT_EQ(CountsOf(*cluster_->store().state()).kept, 3U);
  WriteMix();
  ExpectAllSeen();
  Write({"other"}, 1);
  cluster_->CrashServer(0, false);
  Run(3 * kSecond);
  WriteMix();
  ExpectAllSeen();
}

}  // namespace
}  // namespace whale::sim::watch_filter_test
