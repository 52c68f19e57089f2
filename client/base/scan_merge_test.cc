#include "client/base/scan_merge.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "client/testing/scan_pages.h"
#include "common/key_order.h"
#include "common/placement.h"
#include "common/prng.h"
#include "proto/wire.h"

namespace whale::client::scan_merge_test {
namespace {

using Keys = std::vector<std::string>;

// Shards that reply in any order, with pages of any length.
class ScanMergeTest : public testing::Test {
 protected:
  ScanResult Scan(const ScanOptions& options) {
    ScanMerge merge(options);
    merge.Plan(counts_, key_tags_);
    std::vector<std::pair<ScanMerge::Tag, std::string>> pages;
    while (!merge.is_done()) {
      while (const auto ask = merge.NextAsk()) {
        if (random_.Chance(split_chance_) && counts_.routed < 12) {
          counts_.named = counts_.kept = ++counts_.routed;
        }
        pages.emplace_back(ask->tag, Serve(*ask));
      }
      std::swap(pages[random_.Below(pages.size())], pages.back());
      const auto outcome =
          merge.OnPage(pages.back().first, pages.back().second);
      pages.pop_back();
      EXPECT_NE(outcome, ScanMerge::Outcome::kMalformed);
      if (outcome != ScanMerge::Outcome::kTaken) merge.Plan(counts_, key_tags_);
    }
    return merge.result();
  }

  std::string Serve(const ScanMerge::Ask& ask) {
    ++requests_;
    EXPECT_GE(ask.max_entries, 1U);
    EXPECT_LE(ask.end.size(), wire::kMaxScanEndBytes);
    const HashRange range = RangeOf(ask.shard, counts_.first, counts_.routed);
    const KeyPlacement placement{.key_tags = key_tags_};
    std::vector<ScanEntry> entries;
    std::string dead_key;
    uint64_t visits = 1 + random_.Below(max_visits_);
    uint16_t flags = wire::kScanEnded;
    for (auto at = keys_.lower_bound(std::string(ask.start));
         at != keys_.end() && IsBeforeEnd(at->first, ask.end); ++at) {
      const auto& [key, is_live] = *at;
      if (!range.Contains(placement.PlacingHash(key, HashKey(key)))) continue;
      if (visits-- == 0 || entries.size() == ask.max_entries) {
        flags = 0;
        break;
      }
      dead_key = is_live ? "" : key;
      if (is_live) entries.push_back({.key = key, .value_bytes = value_bytes_});
    }
    fetched_ += entries.size();
    return ScanPageOf(range, entries, flags, dead_key);
  }

  Keys ScanAll(ScanOptions options) {
    Keys keys;
    do {
      const ScanResult result = Scan(options);
      EXPECT_TRUE(result.next.empty() ||
                  result.entries.size() == options.limit);
      for (const ScanEntry& entry : result.entries) keys.push_back(entry.key);
      options.start = result.next;
    } while (!options.start.empty());
    return keys;
  }

  std::string RandomKey(const std::string& stem) {
    std::string key = stem;
    for (uint64_t i = random_.Below(4); i < 4; ++i) {
      key += "\0a{}\xff"[random_.Below(5)];
    }
    return key;
  }

  Prng random_{1};
  std::map<std::string, bool> keys_;  // true: it is live
  ShardCounts counts_ = ShardCounts::Unsplit(3);
  bool key_tags_ = false;
  double split_chance_ = 0;
  uint64_t max_visits_ = UINT32_MAX;
  uint32_t value_bytes_ = 0;
  uint64_t requests_ = 0;
  uint64_t fetched_ = 0;
};

TEST_F(ScanMergeTest, ReturnsEachKeyOfTheRangeOnceInOrderAcrossSplits) {
  split_chance_ = 0.02;
  for (int round = 0; round < 150; ++round) {
    const std::string stem(round % 10 == 0 ? kMaxKeyBytes - 4 : 0, '\xff');
    counts_ = ShardCounts::Unsplit(1 + random_.Below(4));
    key_tags_ = random_.Chance(0.3);
    max_visits_ = 1 + random_.Below(20);
    keys_.clear();
    for (int i = 0; i < 100; ++i) keys_[RandomKey(stem)] = random_.Chance(0.6);
    const auto bound = [&] {
      return random_.Chance(0.4) ? RandomKey(stem) : "";
    };
    ScanOptions options{.start = bound(),
                        .end = bound(),
                        .prefix = bound(),
                        .limit = 1 + random_.Below(40)};
    if (!CheckScan(options).ok()) std::swap(options.start, options.end);
    Keys expected;
    for (const auto& [key, is_live] : keys_) {
      if (is_live && key >= options.start && IsBeforeEnd(key, options.end) &&
          key.starts_with(options.prefix)) {
        expected.push_back(key);
      }
    }
    ASSERT_EQ(ScanAll(options), expected) << "round " << round;
  }
}

TEST_F(ScanMergeTest, ScansOfYcsbTakeAboutOneRequestPerShard) {
  const auto user = [this] { return "user" + std::to_string(random_.Next()); };
  for (int i = 0; i < 20'000; ++i) keys_[user()] = true;
  constexpr int kScans = 500;
  uint64_t returned = 0;
  for (int i = 0; i < kScans; ++i) {
    returned +=
        Scan({.start = user(), .limit = 1 + random_.Below(100)}).entries.size();
  }
  EXPECT_LE(requests_ * 10, kScans * 33U);
  EXPECT_LE(fetched_ * 10, returned * 17);
}

TEST_F(ScanMergeTest, PrefixWithAWholeTagAsksOneShard) {
  key_tags_ = true;
  keys_ = {{"{a}1", true}, {"{a}2", true}, {"{ab}1", true}, {"{b}1", true}};
  EXPECT_EQ(KeysOf(Scan({.prefix = "{a}"})), (Keys{"{a}1", "{a}2"}));
  EXPECT_EQ(requests_, 1U);
  EXPECT_EQ(Scan({.prefix = "{a"}).entries.size(), 3U);
}

TEST_F(ScanMergeTest, CallEndsAtItsLimitsOfEntriesAndBytes) {
  for (uint64_t i = 0; i <= kMaxScanEntries; ++i) {
    keys_["k" + std::to_string(i)] = true;
  }
  for (const uint64_t limit : {uint64_t{0}, UINT64_MAX}) {
    const ScanResult result = Scan({.limit = limit});
    EXPECT_EQ(result.entries.size(), kMaxScanEntries);
    EXPECT_EQ(KeysOf(Scan({.start = result.next})), Keys{"k9999"});
  }
  value_bytes_ = 4 << 20;
  EXPECT_EQ(Scan({}).entries.size(), 4U);
  EXPECT_EQ(Scan({.limit = 9, .keys_only = true}).entries.size(), 9U);
}

TEST(ScanPageTest, MalformedPagesAreRefused) {
  const std::string good = ScanPageOf({}, {{"b", "1"}, {"c", "2"}}, 0, "d");
  EXPECT_TRUE(ReadScanPage(good, "b").has_value());
  for (size_t size = 0; size < good.size(); ++size) {
    EXPECT_FALSE(ReadScanPage(good.substr(0, size), "b").has_value()) << size;
  }
  for (const std::string& bad :
       {good + "x", ScanPageOf({}, {{"a", ""}}, 0), ScanPageOf({}, {}, 0),
        ScanPageOf({}, {{"c", ""}, {"c", ""}}, 0),
        ScanPageOf({}, {{"c", ""}}, 0, "b")}) {
    EXPECT_FALSE(ReadScanPage(bad, "b").has_value());
  }
}

}  // namespace
}  // namespace whale::client::scan_merge_test
