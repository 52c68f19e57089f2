// Lists of a shard's keys: complete however small the pages are, and however
// the index grows and the log is cleaned in between.
#include "replica/key_list.h"

#include <gtest/gtest.h>

#include <cstring>
#include <map>
#include <set>
#include <string>

#include "common/prng.h"
#include "replica/lost_pages.h"
#include "replica/test_store.h"

namespace whale::replica::key_list_test {
namespace {

class KeyListTest : public testing::Test, protected TestStore {
 protected:
  explicit KeyListTest(uint64_t segment_bytes = 4096)
      : TestStore(64, segment_bytes) {}

  // Adds the next page's keys to `keys_`. Returns false at the end.
  bool TakePage(const KeyListOptions& options) {
    KeyListOptions with_place = options;
    with_place.from = at_;
    std::string page;
    EXPECT_EQ(FillKeyListWithLosses(*state_, with_place, &page), nullptr);
    EXPECT_LE(page.size(), options.most_bytes);
    wire::ListPage header;
    std::memcpy(&header, page.data(), sizeof(header));
    EXPECT_LE(header.keys, options.most_keys);
    size_t at = sizeof(header);
    for (uint32_t i = 0; i < header.keys; ++i) {
      wire::ListedKey listed;
      std::memcpy(&listed, page.data() + at, sizeof(listed));
      at += sizeof(listed);
      keys_[page.substr(at, listed.key_bytes)] = listed.version;
      at += listed.key_bytes;
      ++seen_;
    }
    EXPECT_EQ(at, page.size());
    at_ = header.next;
    return at_.place < wire::kListEnd;
  }
  void ListAll(const KeyListOptions& options) {
    at_ = {};
    keys_.clear();
    seen_ = 0;
    while (TakePage(options)) {
    }
  }

  // Returns the sum of all pages, and leaves their number in `seen_`.
  wire::KeyCount Count(wire::ListMode mode, uint64_t now_ms = 0) {
    wire::KeyCount sum{};
    wire::ListPage header{};
    for (seen_ = 0; header.next.place < wire::kListEnd; ++seen_) {
      header.next.mode = mode;
      std::string page;
      EXPECT_EQ(
          FillKeyList(*state_, {.from = header.next, .now_ms = now_ms}, &page),
          nullptr);
      wire::KeyCount count;
      if (page.size() != sizeof(header) + sizeof(count)) return {};
      std::memcpy(&header, page.data(), sizeof(header));
      std::memcpy(&count, page.data() + sizeof(header), sizeof(count));
      sum.keys += count.keys;
      sum.expiring_keys += count.expiring_keys;
    }
    return sum;
  }

  wire::ListPosition at_{};
  std::map<std::string, uint64_t> keys_;  // with their versions
  size_t seen_ = 0;
};

TEST_F(KeyListTest, EachKeyComesOnceWithItsVersionWhateverTheSizeOfPages) {
  for (int i = 0; i < kKeys; ++i) ASSERT_TRUE(Put(Key(i), "value"));
  for (int i = 0; i < kKeys; i += 3) ASSERT_TRUE(Delete(Key(i)));
  for (int i = 0; i < kKeys; i += 4) ASSERT_TRUE(Put(Key(i), "again"));
  for (const KeyListOptions& options :
       {KeyListOptions{.most_bytes = 8000},
        KeyListOptions{.most_keys = 1, .most_bytes = 8000},
        KeyListOptions{.most_bytes = 80}}) {
    ListAll(options);
    EXPECT_EQ(seen_, model_.size());
    ASSERT_EQ(keys_.size(), model_.size());
    for (const auto& [key, expected] : model_) {
      EXPECT_EQ(Lsn(keys_.at(key)), expected.first) << key;
    }
  }
}

TEST_F(KeyListTest, PrefixSelectsKeys) {
  for (int i = 0; i < kKeys; ++i) ASSERT_TRUE(Put(Key(i), "value"));
  ListAll({.prefix = "key19", .most_bytes = 8000});
  EXPECT_EQ(seen_, 11u);  // key19, key190 .. key199
  ListAll({.prefix = "other", .most_bytes = 8000});
  EXPECT_EQ(seen_, 0u);
}

// Without a limit, a prefix that no key has would cost a turn of any length.
TEST_F(KeyListTest, WorkForOnePageIsLimited) {
  for (int i = 0; i < 2500; ++i) {
    ASSERT_TRUE(Put("x" + std::to_string(i), ""));
  }
  int pages = 1;
  at_ = {};
  while (TakePage({.prefix = "other", .most_bytes = 8000})) ++pages;
  EXPECT_GE(pages, 2);
  EXPECT_EQ(seen_, 0u);
}

TEST_F(KeyListTest, KeysThatStayAreListedWhileAllElseChanges) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    Prng prng(seed);
    std::set<std::string> stay;
    for (int i = 0; i < 50; ++i) {
      const std::string key = "stay" + std::to_string(i);
      ASSERT_TRUE(Put(key, "value"));
      stay.insert(key);
    }
    at_ = {};
    keys_.clear();
    uint64_t count = 0;
    do {
      // Makes the index grow, and records move.
      for (int i = 0; i < 40; ++i) {
        const std::string key = Key(prng.Below(1200));
        ASSERT_TRUE(prng.Chance(0.3) ? Delete(key) : Put(key, "v"));
        if (prng.Chance(0.2)) Clean();
      }
      ASSERT_TRUE(Put("stay" + std::to_string(prng.Below(50)), "new"));
      if (count++ % 50 == 49) Restart(prng);
    } while (TakePage({.most_keys = 3, .most_bytes = 8000}));
    for (const std::string& key : stay) {
      EXPECT_TRUE(keys_.contains(key)) << key << ", seed " << seed;
    }
  }
}

TEST_F(KeyListTest, ExpiredKeysAreAbsentByTheShardsTimeOnly) {
  ASSERT_TRUE(Put("stays", "v"));
  ASSERT_TRUE(PutUntil(100, "expires", "v"));
  std::string page;
  // By the clock it is time to ask the shard.
  const logstore::RecordHeader* stopped_at =
      FillKeyList(*state_, {.most_bytes = 8000, .now_ms = 100}, &page);
  ASSERT_NE(stopped_at, nullptr);
  EXPECT_EQ(logstore::KeyOf(*stopped_at), "expires");
  EXPECT_EQ(FillKeyList(*state_,
                        {.prefix = "stays", .most_bytes = 8000, .now_ms = 100},
                        &page),
            nullptr);
  ListAll({.most_bytes = 8000, .now_ms = 99});
  EXPECT_EQ(seen_, 2u);
  ASSERT_TRUE(PassTime(100));
  ListAll({.most_bytes = 8000, .now_ms = 100});
  EXPECT_EQ(seen_, 1u);
  EXPECT_TRUE(keys_.contains("stays"));
}

TEST_F(KeyListTest, CountEqualsTheListWhileTheLogIsCleaned) {
  uint64_t now_ms = 1;
  for (int i = 0; i < 20'000; ++i) {
    const std::string key = Key(i / 100 + i * 7919 % 101);
    if (i % 3 == 0) {
      ASSERT_TRUE(Delete(key));
    } else if (i % 5 == 0 && i % 4000 < 2000) {
      ASSERT_TRUE(PutUntil(now_ms + 1 + i % 7, key, "v"));
    } else {
      ASSERT_TRUE(Put(key, "v"));
    }
    if (i % 50 != 0) continue;
    ASSERT_TRUE(PassTime(++now_ms));
    ListAll({.most_bytes = 8000});
    ASSERT_EQ(Count(wire::ListMode::kCount, now_ms).keys, keys_.size()) << i;
  }
  EXPECT_GT(state_->cleaner.counters().freed_slots, 0u);
}

class LargeKeyListTest : public KeyListTest {
 protected:
  LargeKeyListTest() : KeyListTest(64 * 1024) {}
};

TEST_F(LargeKeyListTest, DeletedKeysCostAListNoSteps) {
  for (int i = 0; i < 4000; ++i) ASSERT_TRUE(Put(std::to_string(i), "v"));
  for (int i = 5; i < 4000; ++i) ASSERT_TRUE(Delete(std::to_string(i)));
  ASSERT_EQ(state_->index.size(), 4000u);
  EXPECT_FALSE(TakePage({.most_bytes = 8000}));
  EXPECT_EQ(seen_, 5u);
}

TEST_F(LargeKeyListTest, ListSkipsKeysThatHaveBecomeTombstonesInPlace) {
  for (int i = 0; i < 4000; ++i) {
    ASSERT_TRUE(PutUntil(i % 10 == 0 ? 100 : 0, std::to_string(i), "v"));
  }
  // Only a record that has left the run is changed in place.
  for (int i = 0; i < 300; ++i) ASSERT_TRUE(Put("1", std::string(40'000, 'v')));
  ASSERT_TRUE(PassTime(100));
  for (int i = 0; i < 100; ++i) {
    state_->expired_keys.Turn(now_ns_ += 5'000'000, ExpiredKeys::Need::kNow,
                              [] {});
  }
  size_t tombstones = 0;
  state_->index.ForEach([&](const logstore::RecordHeader& record) {
    tombstones += logstore::IsTombstone(record) ? 1 : 0;
  });
  ASSERT_EQ(tombstones, 400u);
  size_t walked = 0;
  for (logstore::Index::Cursor cursor; !cursor.at_end();) {
    walked += state_->index.NextPageUnsorted(&cursor).size();
  }
  EXPECT_EQ(walked, 3600u);
}

TEST_F(LargeKeyListTest, CountWalksOnlyIfAKeyMayHaveExpired) {
  for (int i = 0; i < 10'000; ++i) {
    const std::string key = std::to_string(i);
    ASSERT_TRUE(i % 2 == 0 ? Put(key, "v") : PutUntil(100 + i % 4, key, "v"));
  }
  ASSERT_TRUE(Delete("0"));
  EXPECT_EQ(Count(wire::ListMode::kCount, 100).keys, 9999u);
  EXPECT_EQ(Count(wire::ListMode::kCount, 100).expiring_keys, 5000u);
  EXPECT_EQ(seen_, 1u);
  // Half of the keys with a TTL have expired by the clock.
  EXPECT_NEAR(Count(wire::ListMode::kEstimate, 101).keys, 7499, 400);
  EXPECT_EQ(seen_, 1u);
  std::string page;
  EXPECT_NE(
      FillKeyList(*state_,
                  {.from = {.mode = wire::ListMode::kCount}, .now_ms = 101},
                  &page),
      nullptr);
  ASSERT_TRUE(PassTime(101));
  EXPECT_EQ(Count(wire::ListMode::kCount, 101).keys, 7499u);
  EXPECT_GT(seen_, 1u);
}

TEST_F(KeyListTest, ALostPageOfAVolumeIsToldByItsPrefix) {
  const std::string prefix = std::string(kReservedPrefix) + "vpdisk/";
  const std::string key = prefix + "123456789012";
  ASSERT_TRUE(Put(key, "page"));
  const KeyListOptions options = {
      .prefix = prefix, .most_bytes = 4096, .with_reserved = true};
  ListAll(options);
  ASSERT_EQ(keys_.size(), 1u);

  const logstore::LostValue lost{.hash = HashKey(key),
                                 .key_bytes = static_cast<uint16_t>(key.size()),
                                 .type = logstore::RecordType::kPut};
  const Lsn lsn = state_->log.Reserve(0, sizeof(lost));
  state_->log.Write(lsn,
                    {.type = logstore::RecordType::kLost,
                     .session = SessionId(keys_.at(key))},
                    "", {reinterpret_cast<const char*>(&lost), sizeof(lost)});
  state_->missing.OnLost(state_->log.HeaderAt(lsn));
  ListAll(options);
  EXPECT_EQ(keys_, (decltype(keys_){{prefix, 0}}));
}

}  // namespace
}  // namespace whale::replica::key_list_test
