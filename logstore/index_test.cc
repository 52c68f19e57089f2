#include "logstore/index.h"

#include <gtest/gtest.h>

#include <cstring>
#include <map>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "common/hash.h"
#include "common/prng.h"
#include "tests/support/test_size.h"

namespace whale::logstore::index_test {
namespace {

// Memory with records in it, without a log around them.
class Records {
 public:
  explicit Records(uint64_t bytes) : memory_(bytes), end_(64) {}
  const std::byte* base() const { return memory_.data(); }

  // A record whose place says nothing about its LSN.
  const RecordHeader* Add(std::string_view key, uint64_t version,
                          RecordType type = RecordType::kPut,
                          uint64_t lsn = 0) {
    RecordHeader header{.magic = MagicOf(ShardId(0)),
                        .type = type,
                        .key_bytes = static_cast<uint16_t>(key.size()),
                        .lsn = type == RecordType::kRelocated ? lsn : version};
    if (type == RecordType::kRelocated) header.session = version;
    const uint64_t bytes = RecordBytes(key.size(), 0);
    EXPECT_LE(end_ + bytes, memory_.size());
    std::byte* record = memory_.data() + end_;
    std::memcpy(record, &header, sizeof(header));
    std::memcpy(record + sizeof(header), key.data(), key.size());
    end_ += bytes;
    return reinterpret_cast<const RecordHeader*>(record);
  }
  void Rewind() { end_ = 64; }

 private:
  std::vector<std::byte> memory_;
  uint64_t end_;
};

std::string Key(uint64_t i) { return "user" + std::to_string(i); }

TEST(IndexTest, FindsWhatWasApplied) {
  Records records(4096);
  Index index(records.base());
  EXPECT_EQ(index.Find(HashKey("a"), "a"), nullptr);
  const RecordHeader* a = records.Add("a", 16);
  EXPECT_TRUE(index.Apply(HashKey("a"), a));
  EXPECT_EQ(index.Find(HashKey("a"), "a"), a);
  EXPECT_EQ(index.size(), 1u);
}

TEST(IndexTest, ShrinksUnderAWalkThatRemovesKeys) {
  constexpr uint64_t kKeys = 250'000;
  Records records(64 * (kKeys + 1));
  Index index(records.base());
  std::vector<const RecordHeader*> all(kKeys);
  for (uint64_t i = 0; i < kKeys; ++i) all[i] = records.Add(Key(i), i + 1);
  for (const uint64_t kept_part : {4, 1000}) {
    for (const auto* record : all) index.Apply(HashKey(KeyOf(*record)), record);
    ASSERT_EQ(index.size(), kKeys);
    const uint64_t full_bytes = index.memory_bytes();
    uint64_t visited = 0;
    for (Index::Cursor cursor; !cursor.at_end();) {
      for (const auto& [position, record] : index.NextPage(&cursor)) {
        ++visited;
        if (record->lsn % kept_part == 0) continue;
        ASSERT_TRUE(index.Replace(HashKey(KeyOf(*record)), record, nullptr));
      }
    }
    EXPECT_EQ(visited, kKeys);
    EXPECT_LT(index.memory_bytes(), full_bytes * 6 / 10);
    for (const RecordHeader* record : all) {
      ASSERT_EQ(index.Find(HashKey(KeyOf(*record)), KeyOf(*record)),
                record->lsn % kept_part == 0 ? record : nullptr);
    }
  }
}

TEST(IndexTest, NewestVersionWinsInAnyOrder) {
  Records records(4096);
  Index index(records.base());
  const RecordHeader* v2 = records.Add("a", 32);
  const RecordHeader* v1 = records.Add("a", 16);
  const RecordHeader* gone = records.Add("a", 48, RecordType::kDelete);
  EXPECT_TRUE(index.Apply(1, v2));
  EXPECT_FALSE(index.Apply(1, v1));
  EXPECT_EQ(index.Find(1, "a"), v2);
  EXPECT_TRUE(index.Apply(1, gone));
  EXPECT_FALSE(index.Apply(1, v2));
  EXPECT_EQ(index.Find(1, "a"), gone);
  EXPECT_TRUE(IsTombstone(*index.Find(1, "a")));
  EXPECT_EQ(index.size(), 1u);
}

TEST(IndexTest, RelocatedRecordReplacesItsOriginalOnly) {
  Records records(4096);
  Index index(records.base());
  const RecordHeader* v1 = records.Add("a", 16);
  const RecordHeader* v2 = records.Add("a", 32);
  const RecordHeader* moved_v1 =
      records.Add("a", 16, RecordType::kRelocated, 64);
  const RecordHeader* moved_v2 =
      records.Add("a", 32, RecordType::kRelocated, 80);
  EXPECT_TRUE(index.Apply(1, v1));
  EXPECT_TRUE(index.Apply(1, moved_v1));
  EXPECT_FALSE(index.Apply(1, v1));
  EXPECT_FALSE(index.Apply(1, moved_v1));  // again: nothing new
  EXPECT_TRUE(index.Apply(1, v2));
  EXPECT_FALSE(index.Apply(1, moved_v1));  // a higher LSN, an older version
  EXPECT_TRUE(index.Apply(1, moved_v2));
  EXPECT_EQ(index.Find(1, "a"), moved_v2);
}

TEST(IndexTest, KeysWithOneHashAreKeptApart) {
  Records records(1 << 20);
  Index index(records.base());
  std::vector<const RecordHeader*> added;
  for (uint64_t i = 0; i < 3000; ++i) {
    added.push_back(records.Add(Key(i), 16 * (i + 1)));
    ASSERT_TRUE(index.Apply(42, added.back()));
  }
  for (uint64_t i = 0; i < 3000; ++i) {
    ASSERT_EQ(index.Find(42, Key(i)), added[i]);
  }
  EXPECT_EQ(index.Find(42, "absent"), nullptr);
  EXPECT_EQ(index.size(), 3000u);
  uint64_t seen = 0;
  index.ForEach([&](const RecordHeader&) { ++seen; });
  EXPECT_EQ(seen, 3000u);
  // Taken out again, from the page and from the overflow.
  for (uint64_t i = 0; i < 3000; i += 2) {
    ASSERT_TRUE(index.Replace(42, added[i], nullptr));
  }
  for (uint64_t i = 0; i < 3000; ++i) {
    ASSERT_EQ(index.Find(42, Key(i)), i % 2 == 0 ? nullptr : added[i]);
  }
}

// Hashes that are alike in all bits that choose pages, and hashes that only
// differ in the highest of these: pages that fill again and again.
TEST(IndexTest, HostileHashes) {
  Records records(1 << 20);
  Index index(records.base());
  std::vector<std::pair<uint64_t, const RecordHeader*>> added;
  for (uint64_t i = 0; i < 4000; ++i) {
    const uint64_t hash = i % 2 == 0 ? i << 22 : (i << 40 | (i & 4) << 19);
    added.emplace_back(hash, records.Add(Key(i), 16 * (i + 1)));
    ASSERT_TRUE(index.Apply(hash, added.back().second));
  }
  for (uint64_t i = 0; i < 4000; ++i) {
    ASSERT_EQ(index.Find(added[i].first, Key(i)), added[i].second);
  }
  EXPECT_LT(index.memory_bytes(), 64 * kMiB);
}

TEST(IndexTest, ReplaceUndoesAnApply) {
  Records records(4096);
  Index index(records.base());
  const RecordHeader* v1 = records.Add("a", 16);
  const RecordHeader* v2 = records.Add("a", 32);
  index.Apply(1, v1);
  index.Apply(1, v2);
  EXPECT_FALSE(index.Replace(1, v1, nullptr));  // not the entry
  EXPECT_TRUE(index.Replace(1, v2, v1));
  EXPECT_EQ(index.Find(1, "a"), v1);
  EXPECT_TRUE(index.Replace(1, v1, nullptr));
  EXPECT_EQ(index.Find(1, "a"), nullptr);
  EXPECT_EQ(index.size(), 0u);
}

TEST(IndexTest, ClearForgetsEverything) {
  Records records(1 << 20);
  Index index(records.base());
  for (uint64_t i = 0; i < 5000; ++i) {
    index.Apply(HashKey(Key(i)), records.Add(Key(i), 16));
  }
  index.Clear();
  EXPECT_EQ(index.size(), 0u);
  EXPECT_EQ(index.Find(HashKey(Key(1)), Key(1)), nullptr);
  index.ForEach([](const RecordHeader&) { FAIL(); });
  EXPECT_TRUE(index.Apply(HashKey(Key(1)), records.Add(Key(1), 16)));
}

// `hash_bits`: how much of the hash is left, so that keys collide.
void CompareWithModel(uint64_t seed, uint64_t keys, int steps, int hash_bits) {
  Prng prng(seed);
  Records records(uint64_t{64} * (steps + 10) + 4096);
  Index index(records.base());
  std::unordered_map<std::string, const RecordHeader*> model;
  const auto hash_of = [&](const std::string& key) {
    return HashKey(key) &
           ((hash_bits == 64 ? 0 : uint64_t{1} << hash_bits) - 1);
  };
  for (int step = 0; step < steps; ++step) {
    const std::string key = Key(prng.Below(keys));
    const uint64_t hash = hash_of(key);
    const auto it = model.find(key);
    if (it != model.end() && prng.Chance(0.1)) {
      ASSERT_TRUE(index.Replace(hash, it->second, nullptr));
      model.erase(it);
    } else {
      const double dice = prng.NextDouble();
      const RecordType type = dice < 0.1   ? RecordType::kDelete
                              : dice < 0.3 ? RecordType::kRelocated
                                           : RecordType::kPut;
      const uint64_t version = 16 * (1 + prng.Below(1000));
      const RecordHeader* record =
          records.Add(key, version, type, version + 16 * prng.Below(100));
      const bool is_newer =
          it == model.end() || version > VersionOf(*it->second) ||
          (version == VersionOf(*it->second) && record->lsn > it->second->lsn);
      ASSERT_EQ(index.Apply(hash, record), is_newer);
      if (is_newer) model[key] = record;
    }
    const std::string asked = Key(prng.Below(keys));
    const auto expected = model.find(asked);
    ASSERT_EQ(index.Find(hash_of(asked), asked),
              expected == model.end() ? nullptr : expected->second);
    ASSERT_EQ(index.size(), model.size());
  }
  std::map<std::string, const RecordHeader*> seen;
  index.ForEach([&](const RecordHeader& record) {
    ASSERT_TRUE(seen.emplace(KeyOf(record), &record).second);
  });
  ASSERT_EQ(seen.size(), model.size());
  for (const auto& [key, record] : seen) ASSERT_EQ(model.at(key), record);
  for (uint64_t i = 0; i < keys; ++i) {
    const auto expected = model.find(Key(i));
    ASSERT_EQ(index.Find(hash_of(Key(i)), Key(i)),
              expected == model.end() ? nullptr : expected->second);
  }
}

TEST(IndexTest, AgreesWithAModelOnManyKeys) {
  CompareWithModel(1, 100'000, SampleOrFull(200'000, 1'000'000), 64);
}

TEST(IndexTest, AgreesWithAModelOnFewKeys) {
  CompareWithModel(2, 100, SampleOrFull(50'000, 500'000), 64);
}

TEST(IndexTest, AgreesWithAModelWhenHashesCollide) {
  CompareWithModel(3, 3000, SampleOrFull(40'000, 200'000), 10);
}

TEST(IndexTest, AgreesWithAModelWhenLinesAreCrowded) {
  // 20 bits: none of those that choose the line, so all pages fill from line 0.
  CompareWithModel(4, 20'000, SampleOrFull(80'000, 400'000), 20);
}

TEST(IndexTest, AtMost24BytesPerRecord) {
  constexpr uint64_t kKeys = 1'000'000;
  Records records(kKeys * 64 + 4096);
  Index index(records.base());
  uint64_t worst = 0;
  for (uint64_t i = 0; i < kKeys; ++i) {
    index.Apply(HashKey(Key(i)), records.Add(Key(i), 16));
    if (i >= 100'000 && i % 1000 == 0) {
      worst = std::max(worst, index.memory_bytes() * 100 / i);
    }
  }
  EXPECT_LE(worst, 2400u);
}

TEST(IndexTest, WalkVisitsEveryKeyOnceWhateverTheSize) {
  Records records(8 << 20);
  std::vector<std::string> order[2];
  for (const int others : {0, 40'000}) {
    Index index(records.base());
    for (int i = 0; i < 3000; ++i) {
      index.Apply(HashKey(Key(i)), records.Add(Key(i), 16 * (i + 1)));
    }
    for (int i = 0; i < others; ++i) {
      const std::string key = "x" + std::to_string(i);
      index.Apply(HashKey(key), records.Add(key, 16 * (i + 9000)));
    }
    std::vector<std::string>& seen = order[others == 0 ? 0 : 1];
    for (Index::Cursor cursor; !cursor.at_end();) {
      for (const Index::Walked& entry : index.NextPage(&cursor)) {
        const std::string key(KeyOf(*entry.record));
        if (key[0] != 'x') seen.push_back(key);
      }
    }
  }
  EXPECT_EQ(order[0].size(), 3000u);
  EXPECT_EQ(order[0], order[1]);
}

// The records of a walk, each of which must have the position of its key.
std::set<const RecordHeader*> Walk(const Index& index, bool is_sorted) {
  std::set<const RecordHeader*> seen;
  for (Index::Cursor cursor; !cursor.at_end();) {
    for (const auto& [position, record] :
         is_sorted ? index.NextPage(&cursor)
                   : index.NextPageUnsorted(&cursor)) {
      EXPECT_EQ(position, Index::PositionOfHash(HashKey(KeyOf(*record))));
      EXPECT_TRUE(seen.insert(record).second);
    }
  }
  return seen;
}

TEST(IndexTest, UnsortedWalkSkipsTombstonesAndNoKeyWhilePagesSplitAndMerge) {
  Records records(1 << 20);
  Index index(records.base());
  std::map<uint64_t, const RecordHeader*> entries;
  uint64_t version = 0;
  const auto write = [&](uint64_t i, RecordType type) {
    entries[i] = records.Add(Key(i), ++version, type);
    ASSERT_TRUE(index.Apply(HashKey(Key(i)), entries[i]));
  };
  const auto check = [&](bool are_marked) {
    std::set<const RecordHeader*> all, live;
    for (const auto& [i, record] : entries) {
      ASSERT_EQ(index.Find(HashKey(Key(i)), Key(i)), record);
      all.insert(record);
      if (!IsTombstone(*record)) live.insert(record);
    }
    EXPECT_EQ(Walk(index, /*is_sorted=*/true), all);
    EXPECT_EQ(Walk(index, /*is_sorted=*/false), are_marked ? live : all);
  };

  for (uint64_t i = 0; i < 1000; ++i) write(i, RecordType::kPut);
  for (uint64_t i = 0; i < 1000; i += 2) write(i, RecordType::kDelete);
  for (uint64_t i = 0; i < 1000; i += 10) write(i, RecordType::kPut);
  check(/*are_marked=*/true);

  for (uint64_t i = 1000; i < 5000; ++i) {
    write(i, i % 100 == 0 ? RecordType::kPut : RecordType::kDelete);
  }
  const_cast<RecordHeader*>(entries[1])->flags |= kFlagExpired;
  ASSERT_TRUE(index.Replace(HashKey(Key(1)), entries[1], entries[1]));
  check(/*are_marked=*/true);

  // One page is left, and then it splits again.
  for (uint64_t i = 100; i < 5000; ++i) {
    ASSERT_TRUE(index.Replace(HashKey(Key(i)), entries[i], nullptr));
    entries.erase(i);
  }
  write(3, RecordType::kDelete);
  check(/*are_marked=*/false);
  for (uint64_t i = 100; i < 1000; ++i) write(i, RecordType::kPut);
  check(/*are_marked=*/false);
}

TEST(IndexTest, WalkGoesOnBehindAnyRecord) {
  Records records(8 << 20);
  Index index(records.base());
  for (int i = 0; i < 2000; ++i) {
    index.Apply(HashKey(Key(i)), records.Add(Key(i), 16 * (i + 1)));
  }
  // Keys with one hash have one position.
  for (int i = 0; i < 20; ++i) {
    index.Apply(77, records.Add("same" + std::to_string(i), 16 * (i + 5000)));
  }
  size_t seen = 0;
  for (Index::Cursor cursor; !cursor.at_end();) {
    Index::Cursor next = cursor;
    const auto page = index.NextPage(&next);
    cursor = page.empty() ? next : page.front().After();
    seen += page.empty() ? 0 : 1;
  }
  EXPECT_EQ(seen, 2020u);
}

}  // namespace
}  // namespace whale::logstore::index_test
