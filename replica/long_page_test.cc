// Pages that grow in steps: they have what short pages would have had, whatever
// happens between the steps.
#include "replica/long_page.h"

#include <gtest/gtest.h>

#include <cstring>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "common/cluster_clock.h"
#include "common/prng.h"
#include "proto/listed_type.h"
#include "proto/long_messages.h"
#include "replica/test_store.h"

namespace whale::replica::long_page_test {
namespace {

using Outcome = LongPage::Outcome;

constexpr int kManyKeys = 6000;
constexpr size_t kLongBytes = wire::kMaxLongValueBytes;
constexpr size_t kShortBytes = 8000;

class LongPageTest : public testing::Test, protected TestStore {
 protected:
  struct Seen {
    int times = 0;
    wire::ListedKey listed{};
    wire::ListedTtl ttl{};
    std::optional<std::string> value;
  };

  LongPageTest() : TestStore(64, 64 * 1024) {}

  void PutMany() {
    for (int i = 0; i < kManyKeys; ++i) {
      ASSERT_TRUE(Put("k" + std::to_string(i), std::to_string(i)));
    }
  }

  // Adds the keys of a page to `seen_`.
  wire::ListPage Take(std::string_view page) {
    const wire::ListPage header = HeaderOfList(page);
    page.remove_prefix(sizeof(header));
    const auto take = [&page](size_t bytes) {
      const std::string taken(page.substr(0, bytes));
      page = page.substr(bytes);
      return taken;
    };
    for (uint32_t i = 0; i < header.keys; ++i) {
      wire::ListedKey listed;
      std::memcpy(&listed, take(sizeof(listed)).data(), sizeof(listed));
      Seen& seen = seen_[take(listed.key_bytes)];
      ++seen.times;
      seen.listed = listed;
      if ((listed.flags & wire::kListedTtl) != 0) {
        std::memcpy(&seen.ttl, take(sizeof(seen.ttl)).data(), sizeof(seen.ttl));
      }
      if ((listed.flags & wire::kListedValue) != 0) {
        seen.value = take(listed.value_bytes);
      }
    }
    EXPECT_EQ(page.size(), 0u);
    return header;
  }

  // Returns the number of pages, and leaves that of steps in `steps_`.
  int ListAll(KeyListOptions options,
              const std::function<void(KeyListOptions*)>& before_step = {}) {
    seen_.clear();
    steps_ = 0;
    int pages = 0;
    for (; options.from.place < wire::kListEnd; ++pages) {
      if (pages > 2 * kManyKeys) {
        ADD_FAILURE() << "the list does not end";
        break;
      }
      LongPage page;
      Outcome outcome = Outcome::kMayGrow;
      for (; outcome == Outcome::kMayGrow; ++steps_) {
        if (before_step) before_step(&options);
        outcome = page.Grow(*state_, options, max_added_keys_);
        EXPECT_LE(page.bytes().size(), options.most_bytes);
      }
      EXPECT_EQ(outcome, Outcome::kComplete);
      const wire::ListPage header = Take(page.bytes());
      EXPECT_LE(header.keys, options.most_keys);
      options.from = header.next;
    }
    return pages;
  }

  void ExpectEachKeyOnce() {
    ASSERT_EQ(seen_.size(), model_.size());
    for (const auto& [key, seen] : seen_) {
      ASSERT_EQ(seen.times, 1) << key;
      ASSERT_EQ(Lsn(seen.listed.version), model_.at(key).first) << key;
    }
  }

  std::map<std::string, Seen> seen_;
  int steps_ = 0;
  size_t max_added_keys_ = SIZE_MAX;
};

TEST_F(LongPageTest, PagesAreFullAndHaveEachKeyOnce) {
  PutMany();
  // A key takes 21 bytes or less.
  EXPECT_LE(ListAll({.most_bytes = kLongBytes}),
            kManyKeys * 21 / kLongBytes + 1);
  ExpectEachKeyOnce();
  EXPECT_EQ(ListAll({.most_keys = 1000, .most_bytes = kLongBytes}), 6);
  ExpectEachKeyOnce();
  max_added_keys_ = 7;
  ListAll({.most_keys = 100, .most_bytes = kLongBytes});
  ExpectEachKeyOnce();
}

// A step ends after 400 entries, with the rest of an index page of up to 410.
TEST_F(LongPageTest, RarePrefixTakesOnePageOfManyShortSteps) {
  PutMany();
  EXPECT_EQ(ListAll({.prefix = "k599", .most_bytes = kShortBytes}), 1);
  EXPECT_EQ(seen_.size(), 11u);
  EXPECT_GE(steps_, kManyKeys / 810);
}

// With so many keys, a page of the index has about 375 entries.
TEST_F(LongPageTest, StepWithValuesTakesNoWholeLargeIndexPage) {
  PutMany();
  KeyListOptions options{.most_bytes = kLongBytes, .with_values = true};
  while (options.from.place < wire::kListEnd) {
    LongPage page;
    page.Grow(*state_, options);
    const wire::ListPage header = Take(page.bytes());
    EXPECT_LE(header.keys, 270u);
    options.from = header.next;
  }
  ExpectEachKeyOnce();
  ListAll({.most_bytes = kShortBytes, .with_values = true});
  ExpectEachKeyOnce();
}

TEST_F(LongPageTest, SmallMaxOfKeysGetsOneStep) {
  PutMany();
  const int pages =
      ListAll({.prefix = "other", .most_keys = 10, .most_bytes = kLongBytes});
  EXPECT_EQ(pages, steps_);
}

TEST_F(LongPageTest, StepsOfOnePageAreLimited) {
  PutMany();
  max_added_keys_ = 1;
  EXPECT_GE(ListAll({.most_bytes = kLongBytes}),
            kManyKeys / LongPage::kMaxSteps);
  ExpectEachKeyOnce();
}

TEST_F(LongPageTest, NoKeyIsLostIfTheSpaceForAPageShrinks) {
  PutMany();
  Prng random(1);
  for (int round = 0; round < 10; ++round) {
    ListAll({}, [&](KeyListOptions* options) {
      options->most_bytes = random.Chance(0.3) ? kShortBytes : kLongBytes;
    });
    ExpectEachKeyOnce();
  }
}

TEST_F(LongPageTest, KeysThatStayAreListedWhileTheIndexChangesBetweenSteps) {
  PutMany();
  Prng random(1);
  ListAll({.most_bytes = kLongBytes}, [&](KeyListOptions*) {
    for (int i = 0; i < 500; ++i) {
      const std::string key = "new" + std::to_string(random.Below(20'000));
      ASSERT_TRUE(random.Chance(0.2) ? Delete(key) : Put(key, "v"));
      ASSERT_TRUE(Put("k" + std::to_string(random.Below(kManyKeys)), "again"));
      if (random.Chance(0.1)) Clean();
    }
  });
  for (int i = 0; i < kManyKeys; ++i) {
    ASSERT_TRUE(seen_.contains("k" + std::to_string(i))) << i;
  }
}

TEST_F(LongPageTest, PageEndsBeforeAKeyThatOnlyTheClockHasExpired) {
  PutMany();
  // It must come late enough for a step before it.
  std::string late = "x";
  while (logstore::Index::PositionOfHash(HashKey(late)) < wire::kListEnd / 2) {
    late += 'x';
  }
  ASSERT_TRUE(PutUntil(100, late, "v"));
  KeyListOptions options{.most_bytes = 1 << 20, .now_ms = 100};
  LongPage first;
  while (first.Grow(*state_, options) == Outcome::kMayGrow) {
  }
  options.from = Take(first.bytes()).next;
  ASSERT_LT(options.from.place, wire::kListEnd);
  LongPage second;
  EXPECT_EQ(second.Grow(*state_, options), Outcome::kUndecided);
  EXPECT_EQ(second.bytes(), "");
  ASSERT_TRUE(PassTime(100));
  while (second.Grow(*state_, options) == Outcome::kMayGrow) {
  }
  EXPECT_EQ(Take(second.bytes()).next.place, wire::kListEnd);
  ExpectEachKeyOnce();
}

TEST_F(LongPageTest, CountAddsUpItsSteps) {
  PutMany();
  ASSERT_TRUE(PutUntil(100, "k", "v"));
  const KeyListOptions options{.from = {.mode = wire::ListMode::kCount},
                               .prefix = "k",
                               .most_bytes = kShortBytes};
  LongPage page;
  while (page.Grow(*state_, options) == Outcome::kMayGrow) ++steps_;
  EXPECT_GT(steps_, 0);
  EXPECT_EQ(HeaderOfList(page.bytes()).next.place, wire::kListEnd);
  wire::KeyCount count;
  ASSERT_EQ(page.bytes().size(), sizeof(wire::ListPage) + sizeof(count));
  std::memcpy(&count, &page.bytes()[sizeof(wire::ListPage)], sizeof(count));
  EXPECT_EQ(count.keys, kManyKeys + 1u);
  EXPECT_EQ(count.expiring_keys, 1u);
  EXPECT_GT(count.live_bytes, 0u);
}

TEST_F(LongPageTest, ShortValuesComeWithTheirKeysOnRequest) {
  ASSERT_TRUE(Put("empty", ""));
  ASSERT_TRUE(Put("short", std::string(1024, 's')));
  ASSERT_TRUE(Put("long", std::string(1025, 'l')));
  ASSERT_TRUE(Update("updated", "without its answer"));
  ASSERT_TRUE(PutUntil(500, "expiring", "e"));
  ASSERT_TRUE(Append(logstore::RecordType::kPut, "typed", "t", /*expiry=*/0,
                     logstore::kFlagTyped));
  ListAll({.most_bytes = kLongBytes, .with_values = true, .clock_ms = 200});
  EXPECT_EQ(seen_["empty"].value, "");
  EXPECT_EQ(seen_["short"].value, std::string(1024, 's'));
  EXPECT_EQ(seen_["short"].listed.flags,
            wire::kListedValue | wire::kListedPlain);
  EXPECT_EQ(seen_["long"].listed.flags, wire::kListedPlain);
  EXPECT_EQ(seen_["long"].listed.value_bytes, 1025u);
  EXPECT_EQ(seen_["updated"].value, "without its answer");
  EXPECT_EQ(seen_["expiring"].value, "e");
  EXPECT_EQ(seen_["expiring"].ttl.lifetime_ms, 300u);
  EXPECT_EQ(seen_["expiring"].ttl.expires_ms, kClusterTimeBeginsMs + 500u);
  EXPECT_EQ(seen_["typed"].listed.flags,
            wire::kListedValue | wire::kListedTyped | 't' << 8);
  // A client that has not asked for values gets none.
  ListAll({.most_bytes = kLongBytes});
  for (const auto& [key, seen] : seen_) {
    EXPECT_EQ(seen.listed.flags & (wire::kListedValue | wire::kListedTtl), 0)
        << key;
  }
}

TEST_F(LongPageTest, EachKeyComesWithItsTypeWhateverItsLength) {
  const auto put_typed = [this](std::string_view key, std::string_view value) {
    return Append(logstore::RecordType::kPut, key, value, /*expiry=*/0,
                  logstore::kFlagTyped);
  };
  ASSERT_TRUE(Put("plain", "hash"));
  ASSERT_TRUE(put_typed("long", "h" + std::string(5000, 'x')));
  ASSERT_TRUE(put_typed("high", "\xff"));
  ASSERT_TRUE(put_typed("empty", ""));
  ASSERT_TRUE(put_typed("replaced", "s"));
  ASSERT_TRUE(Put("replaced", "s"));
  ListAll({.most_bytes = kLongBytes});
  EXPECT_EQ(seen_["plain"].listed.flags, wire::kListedPlain);
  EXPECT_EQ(seen_["long"].listed.flags, wire::kListedTyped | 'h' << 8);
  EXPECT_EQ(wire::FirstByteOf(seen_["high"].listed), '\xff');
  EXPECT_EQ(seen_["empty"].listed.flags, wire::kListedTyped);
  EXPECT_EQ(seen_["replaced"].listed.flags, wire::kListedPlain);
}

}  // namespace
}  // namespace whale::replica::long_page_test
