#include "client/readers/list_walk.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/base/key_list.h"
#include "common/prng.h"

namespace whale::client::list_walk_test {
namespace {

constexpr uint32_t kKeys = 500;

// Key i has place i in whichever shard has it.
class SplittingCluster {
 public:
  explicit SplittingCluster(uint64_t seed)
      : random_(seed), counts_(ShardCounts::Unsplit(1 + random_.Below(3))) {
    for (uint32_t i = 0; i < kKeys; ++i) hashes_.push_back(random_.Next());
  }

  // Returns how often a listing meets each key.
  std::vector<int> List(std::optional<Lane> lane = std::nullopt) {
    std::vector<int> met(kKeys);
    ShardCounts known = counts_;
    std::string cursor = lane ? FirstCursorIn(*lane) : "";
    do {
      while (counts_.kept < 40 && random_.Chance(0.1)) {
        counts_.named = counts_.routed = ++counts_.kept;
      }
      const wire::ListPosition from =
          ParseCursor(cursor).value_or(wire::ListPosition{});
      // A client learns only what concerns the shard that it asks.
      if (known.Served(from.shard) != counts_.Served(from.shard))
        known = counts_;
      const wire::ListPosition next = Page(from, &met);
      cursor = lane ? CursorAfterPageIn(*lane, cursor, next, known)
                    : CursorAfterPage(cursor, next, known);
    } while (!cursor.empty());
    return met;
  }

 private:
  wire::ListPosition Page(wire::ListPosition at, std::vector<int>* met) {
    for (uint64_t left = 1 + random_.Below(kKeys); left > 0 && at.place < kKeys;
         --left, ++at.place) {
      (*met)[at.place] += counts_.Served(at.shard).Contains(hashes_[at.place]);
    }
    if (at.place < kKeys) return at;
    if (at.shard + 1U == counts_.named)
      return {.place = wire::kListEnd, .shard = at.shard};
    return {.shard = static_cast<uint16_t>(at.shard + 1)};
  }

  Prng random_;
  ShardCounts counts_;
  std::vector<uint64_t> hashes_;
};

TEST(ListWalkTest, EachKeyIsMetOnceWhileShardsAreSplit) {
  for (uint64_t seed = 1; seed <= 500; ++seed) {
    ASSERT_TRUE(SplittingCluster(seed).List() == std::vector<int>(kKeys, 1))
        << seed;
  }
}

TEST(ListWalkTest, LaneMeetsEachOfItsKeysOnceAndNoEarlierOne) {
  for (uint64_t seed = 1; seed <= 500; ++seed) {
    const Lane lane{.first = static_cast<uint32_t>(seed % 5 * 100),
                    .end = static_cast<uint32_t>(seed % 5 * 100 + 100)};
    std::vector<int> met = SplittingCluster(seed).List(lane);
    met.resize(lane.end);
    std::vector<int> expected(lane.first, 0);
    expected.resize(lane.end, 1);
    ASSERT_TRUE(met == expected) << seed;
  }
}

TEST(ListWalkTest, LanesHaveEachPlaceOnce) {
  uint32_t end = 0;
  for (uint32_t i = 0; i < 7; ++i) {
    EXPECT_EQ(LaneOf(i, 7).first, end);
    end = LaneOf(i, 7).end;
  }
  EXPECT_EQ(end, wire::kListEnd);
}

TEST(ListWalkTest, LaneLeavesAShardAtItsEnd) {
  const Lane lane{.first = 2, .end = 5};
  const ShardCounts counts = ShardCounts::Unsplit(2);
  EXPECT_EQ(CursorAfterPageIn(lane, "0-2-0.2", {.place = 4}, counts),
            "0-4-0.2");
  EXPECT_EQ(CursorAfterPageIn(lane, "0-2-0.2", {.place = 5}, counts),
            "1-2-0.2");
  EXPECT_EQ(CursorAfterPageIn(lane, "0-2-0", {.place = 5}, counts), "");
}

TEST(ListWalkTest, BarePositionFollowsTheServers) {
  EXPECT_EQ(CursorAfterPage("0-5-0", {.shard = 1}, ShardCounts::Unsplit(1)),
            "1-0-0");
}

}  // namespace
}  // namespace whale::client::list_walk_test
