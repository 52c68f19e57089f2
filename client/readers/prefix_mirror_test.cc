#include "client/readers/prefix_mirror.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"

namespace whale::client::prefix_mirror_test {
namespace {

using Gets = std::vector<PrefixMirror::Get>;

constexpr int64_t kMs = 1'000'000;
constexpr uint64_t kClockMs = 1'000'000;

Change PutOf(std::string key, uint64_t version) {
  return {.key = std::move(key), .version = version, .value = "value"};
}

class PrefixMirrorTest : public ::testing::Test {
 protected:
  PrefixMirrorTest() { mirror_.OnFeed(0, /*source=*/1, kClockMs, 0); }

  void List(std::vector<ListedKey> keys) {
    ASSERT_TRUE(mirror_.NextPage(0));
    mirror_.OnPage({.keys = std::move(keys)});
  }
  void ListNothing() {
    List({});
    ASSERT_EQ(Release(0), "synced ");
  }
  Gets GetsAt(int64_t ms) {
    return mirror_.NextGets(ms * kMs, [](std::string_view key) {
      return key.starts_with("child") ? 1U : 0U;
    });
  }
  std::string Release(uint64_t position) {
    std::string text;
    for (const Change& change : mirror_.Release(0, position)) {
      absl::StrAppend(&text, change.synced ? "synced" : "",
                      change.expired ? "-" : "", change.key, " ");
    }
    return text;
  }

  PrefixMirror mirror_;
};

TEST_F(PrefixMirrorTest, ListedKeyComesOnceUnlessTheFeedHasChangedIt) {
  List({{"twice", 1, 5}, {"deleted", 1, 5}, {"twice", 1, 5}});
  for (const PrefixMirror::Get& get : GetsAt(0)) {
    mirror_.OnGet(get, {.watermark = 10, .found = PutOf(get.key, 1)}, 0);
  }
  EXPECT_EQ(Release(9), "");
  mirror_.OnChange(0, {.key = "deleted", .version = 12}, 0);
  EXPECT_EQ(Release(13), "twice synced ");
  EXPECT_EQ(mirror_.size(), 0U);
}

TEST_F(PrefixMirrorTest, LargeValuesAreFetchedAFewAtATime) {
  List(std::vector<ListedKey>(100, {"key", 1, 1 << 20}));
  EXPECT_EQ(GetsAt(0).size(), 4U);
}

TEST_F(PrefixMirrorTest, OnlyAnAbsentKeyIsExpired) {
  ListNothing();
  mirror_.OnChange(0, PutOf("a", 1), kClockMs + 60'000);
  EXPECT_TRUE(GetsAt(100).empty());
  mirror_.OnFeed(0, 1, kClockMs + 61'000, 100 * kMs);  // the clock has jumped
  mirror_.OnGet(GetsAt(100).at(0), {.found = PutOf("a", 1), .lifetime_ms = 500},
                100 * kMs);
  EXPECT_EQ(Release(10), "");
  EXPECT_TRUE(GetsAt(599).empty());
  mirror_.OnGet(GetsAt(700).at(0), {.watermark = 10}, 700 * kMs);
  EXPECT_EQ(Release(10), "-a ");
}

TEST_F(PrefixMirrorTest, ReplyOfAnEarlierSourceIsAskedForAgain) {
  List({{"undone", 1, 5}});
  mirror_.OnGet(GetsAt(0).at(0), {.watermark = 10, .found = PutOf("undone", 9)},
                0);
  mirror_.OnFeed(0, /*source=*/2, kClockMs, 0);
  EXPECT_EQ(Release(10), "");
  mirror_.OnGet(GetsAt(0).at(0), {.watermark = 10}, 0);
  EXPECT_EQ(Release(10), "synced ");
}

TEST_F(PrefixMirrorTest, StalledChildDoesNotDelayItsParent) {
  ListNothing();
  for (int i = 1; i <= 1000; ++i) {
    mirror_.OnChange(0, PutOf(absl::StrCat("child", i), i), kClockMs);
  }
  mirror_.OnChange(0, PutOf("parent", 1001), kClockMs + 200);
  EXPECT_EQ(GetsAt(100).size(), PrefixMirror::kMaxOpenGets);
  EXPECT_GT(mirror_.NextDeadlineNs(100 * kMs), 200 * kMs);
  EXPECT_EQ(GetsAt(300).at(0).key, "parent");
}

TEST_F(PrefixMirrorTest, KeysThatExpireTogetherCostOneGetEach) {
  constexpr size_t kKeys = 100'000;
  ListNothing();
  for (size_t i = 0; i < 3 * kKeys; ++i) {  // each is renewed twice
    mirror_.OnChange(0, PutOf(absl::StrCat(i % kKeys), i + 1),
                     kClockMs + i / kKeys);
  }
  size_t visited = 0, expired = 0;
  const auto visit = [&visited](std::string_view) {
    ++visited;
    return 0U;
  };
  for (size_t round = 0; round <= kKeys / PrefixMirror::kMaxOpenGets; ++round) {
    for (PrefixMirror::Get& get : mirror_.NextGets(100 * kMs, visit)) {
      mirror_.OnGet(std::move(get), {.watermark = 1}, 100 * kMs);
    }
    ASSERT_LE(visited - expired, PrefixMirror::kMaxOpenGets);
    ASSERT_LE(mirror_.size(), 2 * (kKeys - expired));
    expired += mirror_.Release(0, 1).size();
  }
  EXPECT_EQ(visited, kKeys);
  EXPECT_EQ(expired, kKeys);
  EXPECT_EQ(mirror_.size(), 0U);
}

}  // namespace
}  // namespace whale::client::prefix_mirror_test
