// Snapshots keep their moment while keys are written, expire and are cleaned.
#include "proto/snapshot.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "common/hash.h"
#include "common/prng.h"
#include "replica/name_snapshot.h"
#include "replica/test_store.h"
#include "replica/value_snapshot.h"

namespace whale::replica::snapshot_test {
namespace {

class SnapshotTest : public testing::Test, protected TestStore {
 protected:
  SnapshotTest() : TestStore(/*slots=*/48, /*segment_bytes=*/16 << 10) {}

  // Calls `between` after each page but the last.
  template <typename Between>
  static std::string ReadAll(Snapshot* snapshot, size_t page_bytes,
                             Between between) {
    std::string bytes;
    while (snapshot->Read(bytes.size(), page_bytes, &bytes).value_or(0) > 0)
      between();
    return bytes;
  }
  static std::multiset<std::string> NamesIn(std::string_view bytes) {
    std::multiset<std::string> names;
    for (wire::Name name; !(name = wire::TakeName(&bytes)).key.empty();)
      names.emplace(name.key);
    EXPECT_EQ(bytes, "");
    return names;
  }
  void AddKeys(ValueSnapshot* snapshot, int count) {
    for (int i = 0; i < count; ++i) {
      snapshot->Add(state_->index.Find(HashKey(Key(i)), Key(i)),
                    /*wants_head=*/i % 7 == 0, /*now_ms=*/10);
    }
  }
  // Each slot is used several times.
  void CycleThroughPool() {
    for (int i = 0; i < 2000; ++i)
      ASSERT_TRUE(Put("hot", std::string(1000, 'h')));
  }
};

TEST_F(SnapshotTest, ValuesOutliveTheirSlots) {
  for (int i = 0; i < 90; ++i) {
    ASSERT_TRUE(PutUntil(i % 3 == 0 ? 500 : 0, Key(i),
                         std::string(i * 10, 'a' + i % 26)));
  }
  ValueSnapshot at_once(state_.get(), 0);
  AddKeys(&at_once, 100);
  const std::string expected = ReadAll(&at_once, 1 << 20, [] { FAIL(); });
  EXPECT_GT(expected.size(), 30'000u);
  EXPECT_EQ(ReadAll(&at_once, 7, [] {}), expected);

  ValueSnapshot slow(state_.get(), 0);
  AddKeys(&slow, 100);
  EXPECT_EQ(ReadAll(&slow, 15'000,
                    [this] {
                      for (int i = 0; i < 100; i += 2)
                        ASSERT_TRUE(Put(Key(i), "new"));
                      CycleThroughPool();
                    }),
            expected);
  std::string page;
  EXPECT_EQ(slow.Read(UINT64_MAX, 100, &page), std::nullopt);
}

TEST_F(SnapshotTest, NamesAreThoseOfTheFirstMoment) {
  Prng random(1);
  std::multiset<std::string> expected;
  for (int i = 0; i < 3000; ++i)
    ASSERT_TRUE(Put(*expected.insert(Key(i)), "v"));
  ASSERT_TRUE(Put("other", "v"));
  ASSERT_TRUE(Delete(expected.extract(Key(5)).value()));
  NameSnapshot snapshot(state_.get(), "key", /*with_reserved=*/false);
  EXPECT_EQ(NamesIn(ReadAll(&snapshot, 301,
                            [&] {
                              for (int i = 0; i < 100; ++i) {
                                const std::string key = Key(random.Below(4000));
                                ASSERT_TRUE(random.Chance(0.5) ? Put(key, "w")
                                                               : Delete(key));
                              }
                            })),
            expected);
}

TEST_F(SnapshotTest, NamesHaveKeysThatExpireLater) {
  std::multiset<std::string> expected;
  ASSERT_TRUE(PutUntil(100, "key that has expired", "v"));
  for (int i = 0; i < 2000; ++i)
    ASSERT_TRUE(PutUntil(200, *expected.insert(Key(i)), "v"));
  ASSERT_TRUE(PassTime(150));
  NameSnapshot snapshot(state_.get(), "key", /*with_reserved=*/false);
  ASSERT_TRUE(PassTime(250));
  EXPECT_EQ(NamesIn(ReadAll(&snapshot, 4000, [this] { CycleThroughPool(); })),
            expected);
  EXPECT_LT(state_->live.total().expiring, 100u);
}

}  // namespace
}  // namespace whale::replica::snapshot_test
