// Pools with values of mixed sizes: their capacity depends only on the live
// records, and a full one takes every write that adds no data.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <map>
#include <string>
#include <vector>

#include "common/prng.h"
#include "replica/settled_copy.h"
#include "replica/test_store.h"
#include "tests/support/test_size.h"

namespace whale::replica::capacity_test {
namespace {

// As in a default pool, the largest value has half of a segment.
constexpr uint64_t kSegmentBytes = 32 << 10;
constexpr uint64_t kMaxBytes = kSegmentBytes / 2;

class Pool {
 public:
  explicit Pool(uint32_t slots) : slots_(slots), store_(slots, kSegmentBytes) {}

  const ShardSpace& space() const { return store_.state_->space; }
  uint32_t fullness() const { return space().fullness(); }
  uint64_t live_bytes() const { return store_.state_->live.total().live; }
  TestStore& store() { return store_; }
  std::vector<size_t>& sizes() { return sizes_; }  // by key

  // By the rule of the primary.
  bool HasRoom(size_t value_bytes) const {
    const uint32_t free = kMostForPuts - std::min(kMostForPuts, fullness());
    return logstore::RecordBytes(8, value_bytes) <=
           free * space().capacity() / 1000;
  }
  // Returns false if the cleaner finds no segment for it.
  bool Put(size_t key, size_t value_bytes) {
    sizes_.resize(std::max(sizes_.size(), key + 1));
    sizes_[key] = value_bytes;
    // As servers do, it takes segments ahead of use, and cleans meanwhile.
    logstore::Log& log = store_.state_->log;
    const uint64_t current = log.SegmentOf(log.end());
    if (log.AddSegment(current + 1)) log.AddSegment(current + 2);
    store_.Clean();
    return store_.Put(KeyOf(key), std::string(value_bytes, 'v'));
  }
  bool Delete(size_t key) { return store_.Delete(KeyOf(key)); }

  // Copies the records into a new pool of the same size, as a learner does.
  uint32_t FullnessOfCopy() {
    logstore::TestPool pool(logstore::SmallGeometry(kSegmentBytes, slots_, 1));
    ReplicaState copy(pool.pool.get(), TestStore::kShard);
    const logstore::Log& log = store_.state_->log;
    const Lsn below = log.SegmentStart(log.SegmentOf(log.end()) + 1);
    copy.history = store_.state_->history;
    copy.BeginCopy(below);
    std::vector<std::byte> buffer(2 * kSegmentBytes);
    for (wire::CopyPosition at{}; at.part != wire::kCopyEnd;) {
      const size_t bytes = FillCopy(*store_.state_, below, &at, buffer);
      if (TakeCopy(std::span(buffer).first(bytes), &copy) !=
          CopyResult::kTaken) {
        return UINT32_MAX;
      }
    }
    return copy.space.fullness();
  }

 private:
  static std::string KeyOf(size_t key) { return TestStore::Key(10'000 + key); }

  const uint32_t slots_;
  TestStore store_;
  std::vector<size_t> sizes_;
};

// Two to four sizes, or all. Sizes near a fraction of a segment pack worst.
class Mix {
 public:
  explicit Mix(Prng* prng) : prng_(prng) {
    if (prng->Chance(0.25)) return;
    for (uint64_t left = 2 + prng->Below(3); left > 0; --left) {
      const uint64_t part = kMaxBytes >> prng->Below(7);
      sizes_.insert(sizes_.end(), 1 + prng->Below(20),
                    part - prng->Below(2) * (60 + prng->Below(part / 3)));
    }
  }
  size_t Next() {
    return sizes_.empty() ? prng_->Below((kMaxBytes >> prng_->Below(6)) + 1)
                          : sizes_[prng_->Below(sizes_.size())];
  }

 private:
  Prng* const prng_;
  std::vector<size_t> sizes_;
};

// The notes of sessions are live records, too, and move with the floor.
constexpr double kNotesPerMille = 3;

void Fill(Mix* mix, Pool* pool) {
  for (size_t bytes = mix->Next(); pool->HasRoom(bytes); bytes = mix->Next()) {
    ASSERT_TRUE(pool->Put(pool->sizes().size(), bytes)) << pool->fullness();
  }
}

TEST(CapacityTest, FullPoolOfMixedSizesKeepsItsFullnessAndTakesOverwrites) {
  for (uint64_t seed = 1; seed <= SampleOrFull(40U, 2000U); ++seed) {
    SCOPED_TRACE(seed);
    Prng prng(seed);
    Pool pool(12 + static_cast<uint32_t>(prng.Below(30)));
    for (int round = 0; round < 3; ++round) {
      Mix mix(&prng);
      ASSERT_NO_FATAL_FAILURE(Fill(&mix, &pool));
      const uint32_t full = pool.fullness();
      // A load may overwrite only its small values, or only its large ones.
      std::vector<size_t> keys;
      const size_t border = mix.Next();
      const uint64_t part = prng.Below(3);
      for (size_t key = 0; key < pool.sizes().size(); ++key) {
        const size_t bytes = pool.sizes()[key];
        if (part == 0 || (part == 1) == (bytes <= border)) keys.push_back(key);
      }
      for (int i = 0; i < 400 && !keys.empty(); ++i) {
        const size_t key = keys[prng.Below(keys.size())];
        ASSERT_TRUE(pool.Put(key, pool.sizes()[key])) << pool.fullness();
        if (prng.Chance(0.005)) pool.store().Restart(prng);
        ASSERT_NEAR(pool.fullness(), full, kNotesPerMille);
      }
      ASSERT_NEAR(pool.FullnessOfCopy(), full, kNotesPerMille);
      for (size_t key = 0; key < pool.sizes().size(); ++key) {
        if (prng.Chance(0.5)) continue;
        const uint32_t before = pool.fullness();
        ASSERT_TRUE(pool.Put(key, prng.Below(pool.sizes()[key] + 1)));
        ASSERT_LE(pool.fullness(), before + kNotesPerMille);
      }
    }
    ASSERT_NO_FATAL_FAILURE(pool.store().Compare());
  }
}

TEST(CapacityTest, PromisedBytesFitWhateverThePoolHasHeldBefore) {
  Pool pool(40);
  for (const size_t bytes : {kMaxBytes, kMaxBytes / 8, kMaxBytes / 2,
                             kMaxBytes / 2 - 400, size_t{400}}) {
    SCOPED_TRACE(bytes);
    while (pool.fullness() < 100) {
      ASSERT_TRUE(pool.Put(pool.sizes().size(), bytes));
    }
    const uint64_t promised = pool.space().capacity() * kMostForPuts / 1000;
    while (pool.HasRoom(bytes)) {
      ASSERT_TRUE(pool.Put(pool.sizes().size(), bytes));
    }
    const uint64_t margin = promised / 100;
    EXPECT_LE(pool.live_bytes(), promised + margin);
    EXPECT_GE(pool.live_bytes() + bytes + margin, promised);
    for (size_t key = 0; key < pool.sizes().size(); ++key) {
      ASSERT_TRUE(pool.Delete(key));
    }
    pool.sizes().clear();
    EXPECT_EQ(pool.space().SlotCapacity(), kSegmentBytes);
  }
}

// Four of these values fill a slot, but the worst packing has only three.
// Release 0.20.0 went by the packing that it saw.
TEST(CapacityTest, PoolThatIsFullerThanItsWorstPackingTakesOverwrites) {
  constexpr size_t kBytes = kSegmentBytes / 4 - 100;
  Pool pool(40);
  while (pool.live_bytes() < 35 * kSegmentBytes * kMostForPuts / 1000) {
    ASSERT_TRUE(pool.Put(pool.sizes().size(), kBytes));
  }
  Prng prng(1);
  for (int i = 0; i < 1000; ++i) {
    ASSERT_GE(pool.fullness(), 950U);
    ASSERT_TRUE(pool.Put(prng.Below(pool.sizes().size()), kBytes)) << i;
  }
}

// Like values of 2,000,000 bytes in a default pool. Above 1000, the coordinator
// would not let a replica join, and from 960 on, 0.20.0 refuses overwrites.
TEST(CapacityTest, GapsThatOnlyCouldOccurDoNotMakeAPoolTooSmall) {
  constexpr size_t kBytes = 7800;
  Pool pool(40);
  for (size_t key = 0; key < 35 * 4 * 9 / 10; ++key) {
    ASSERT_TRUE(pool.Put(key, kBytes));
  }
  Prng prng(1);
  for (int i = 0; i < 300; ++i) {
    ASSERT_TRUE(pool.Put(prng.Below(pool.sizes().size()), kBytes)) << i;
    ASSERT_NEAR(pool.fullness(), 954, 5);
  }
  EXPECT_NEAR(pool.FullnessOfCopy(), 954, 5);
}

TEST(CapacityTest, CopyWithMoreLargestValuesThanSlotsForDataIsOverfull) {
  Pool pool(16);
  for (size_t key = 0; key < 11; ++key) ASSERT_TRUE(pool.Put(key, kMaxBytes));
  EXPECT_NEAR(pool.FullnessOfCopy(), 990, 10);
  ASSERT_TRUE(pool.Put(11, kMaxBytes));
  EXPECT_NEAR(pool.FullnessOfCopy(), 1080, 15);
}

// Each slot is half empty, and emptying it would win nothing.
TEST(CapacityTest, SlotsWithOneLargestValueAreNotCopied) {
  Pool pool(16);
  while (pool.HasRoom(kMaxBytes)) {
    ASSERT_TRUE(pool.Put(pool.sizes().size(), kMaxBytes));
  }
  for (int i = 0; i < 200; ++i) {
    ASSERT_TRUE(pool.Put(i % 3, kMaxBytes));
  }
  EXPECT_LT(pool.store().state_->cleaner.counters().copied_bytes,
            3 * kMaxBytes);
}

}  // namespace
}  // namespace whale::replica::capacity_test
