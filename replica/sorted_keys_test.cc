#include "replica/sorted_keys.h"

#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

#include "common/prng.h"
#include "common/units.h"
#include "replica/key_buckets.h"

namespace whale::replica::sorted_keys_test {
namespace {

std::vector<std::string> From(const SortedKeys& keys, const std::string& start,
                              size_t count = SIZE_MAX) {
  std::vector<std::string> found;
  for (auto at = keys.Seek(start); !at.at_end() && found.size() < count;
       at.Next()) {
    found.emplace_back(at.key());
  }
  return found;
}

// Few letters make long common prefixes, and keys that come again.
std::string RandomKey(Prng& random, size_t max_padding) {
  std::string key(random.Chance(0.2) ? random.Below(max_padding) : 0, 'p');
  for (uint64_t i = random.Below(6); i < 6; ++i) {
    key += "\0a\x80\xff"[random.Below(4)];
  }
  return key;
}

std::string YcsbKey(Prng& random) {
  return "user" + std::to_string(random.Next() >> 1U);
}

TEST(SortedKeysTest, BehavesAsASetWhileItGrowsAndShrinks) {
  for (const size_t max_padding : {size_t{1}, size_t{300}, kMaxKeyBytes - 6}) {
    Prng random(max_padding);
    SortedKeys keys;
    const uint64_t empty_bytes = keys.memory_bytes();
    std::set<std::string> model;
    for (int step = 0; step < 8000; ++step) {
      const std::string key = RandomKey(random, max_padding);
      const auto next = model.lower_bound(key);
      ASSERT_EQ(From(keys, key, 1), next == model.end()
                                        ? std::vector<std::string>()
                                        : std::vector<std::string>{*next});
      if (random.Chance(step < 4000 ? 0.8 : 0.3)) {
        keys.Insert(key);
        model.insert(key);
      } else {
        const std::string gone =
            next == model.end() || random.Chance(0.2) ? key : *next;
        keys.Erase(gone);
        model.erase(gone);
      }
    }
    ASSERT_EQ(From(keys, ""),
              std::vector<std::string>(model.begin(), model.end()));
    for (const std::string& key : model) keys.Erase(key);
    EXPECT_TRUE(keys.Seek("").at_end());
    EXPECT_EQ(keys.memory_bytes(), empty_bytes);
  }
}

TEST(SortedKeysTest, KeyOfYcsbTakesAtMost50BytesInAnyOrder) {
  constexpr size_t kCount = 20'000;
  Prng random(1);
  SortedKeys shuffled;
  for (size_t i = 0; i < kCount; ++i) shuffled.Insert(YcsbKey(random));
  EXPECT_LE(shuffled.memory_bytes(), 50 * kCount);
  SortedKeys ascending;
  for (const std::string& key : From(shuffled, "")) ascending.Insert(key);
  EXPECT_LE(ascending.memory_bytes(), 35 * kCount);
}

TEST(SortedKeysTest, BlocksMergeWhenMostKeysAreErased) {
  Prng random(2);
  SortedKeys keys;
  for (int i = 0; i < 10'000; ++i) keys.Insert(YcsbKey(random));
  const uint64_t full_bytes = keys.memory_bytes();
  for (const std::string& key : From(keys, "")) {
    if (random.Chance(0.95)) keys.Erase(key);
  }
  EXPECT_LT(keys.memory_bytes(), full_bytes / 6);
}

TEST(SortedKeysTest, IsFreedInSteps) {
  Prng random(3);
  SortedKeys keys;
  const uint64_t empty_bytes = keys.memory_bytes();
  for (int i = 0; i < 1000; ++i) keys.Insert(YcsbKey(random));
  int steps = 0;
  while (keys.EraseSome(10)) ++steps;
  EXPECT_GE(steps, 5);
  EXPECT_TRUE(keys.Seek("").at_end());
  EXPECT_EQ(keys.memory_bytes(), empty_bytes);
}

TEST(SortedKeysTest, TakesBucketsBesideKeysThatItHas) {
  for (uint64_t seed = 0; seed < 30; ++seed) {
    Prng random(seed);
    const auto next = [&] {
      return seed % 2 == 0 && random.Chance(0.95)
                 ? YcsbKey(random)
                 : RandomKey(random, 1 + seed * 130);
    };
    SortedKeys keys;
    std::set<std::string> model;
    while (model.size() < seed) keys.Insert(*model.insert(next()).first);
    KeyBuckets buckets({model.begin(), model.end()});
    for (int i = 0; i < 1000; ++i) {
      const std::string_view key = *model.insert(next()).first;
      buckets.Add({&key, 1});
    }
    while (buckets.size() > 0) {
      buckets.TakeLast([&](auto sorted) { keys.InsertSorted(sorted); });
      keys.Insert(*model.insert(next()).first);
    }
    ASSERT_EQ(From(keys, ""), std::vector(model.begin(), model.end())) << seed;
    for (const std::string& key : model) keys.Erase(key);
    EXPECT_EQ(keys.memory_bytes() + buckets.memory_bytes(),
              SortedKeys().memory_bytes());
  }
}

}  // namespace
}  // namespace whale::replica::sorted_keys_test
