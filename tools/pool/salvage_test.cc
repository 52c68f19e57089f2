#include "tools/pool/salvage.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstring>
#include <filesystem>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/hash.h"
#include "common/version.h"
#include "logstore/log.h"
#include "logstore/pool_mapping.h"
#include "logstore/settled_log.h"

namespace whale::tools::salvage_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::Pair;

constexpr ShardId kShard{0};
constexpr Epoch kEpoch{3};

// The log of all replicas. An empty value is a delete.
const std::vector<std::pair<std::string, std::string>> kWrites = {
    {"a", "old"}, {"gone", "x"}, {"a", "1"},
    {"b", "2"},   {"gone", ""},  {"c", "3"}};

struct Replica {
  std::vector<size_t> corrupt;  // indices in kWrites
  bool settled = false;
  std::vector<size_t> cleaned;  // records that are marked dead
  size_t known_committed = kWrites.size();
  ShardCounts counts;
  bool is_learner = false;
  // Not 0: all keys expire at 2000, and the shard's clock showed 1000 when the
  // wall clock was so far ahead.
  uint64_t lag_ms = 0;
};

class SalvageTest : public testing::Test {
 protected:
  SalvageTest() : dir_(testing::TempDir() + "salvage-XXXXXX") {
    EXPECT_NE(mkdtemp(dir_.data()), nullptr);
  }
  ~SalvageTest() override { std::filesystem::remove_all(dir_); }

  static void Write(const Replica& replica, logstore::Pool* pool) {
    logstore::Log log(pool, kShard);
    ASSERT_TRUE(log.AddSegment(1));
    if (replica.lag_ms != 0) {
      log.Write(log.Reserve(0, 0),
                {.type = logstore::RecordType::kTime,
                 .epoch = kEpoch,
                 .session = SessionId(replica.lag_ms),
                 .request = RequestNumber(1000)},
                "", "");
    }
    std::vector<Lsn> lsns;
    for (const auto& [key, value] : kWrites) {
      lsns.push_back(log.Reserve(key.size(), value.size()));
      log.Write(lsns.back(),
                {.type = value.empty() ? logstore::RecordType::kDelete
                                       : logstore::RecordType::kPut,
                 .epoch = kEpoch,
                 .expiry = replica.lag_ms != 0 && !value.empty() ? 2000U : 0U},
                key, value);
    }
    lsns.push_back(log.end());
    for (const size_t i : replica.cleaned) {
      logstore::MarkDead(
          reinterpret_cast<logstore::RecordHeader*>(log.At(lsns[i])));
    }
    for (const size_t i : replica.corrupt) {
      log.At(lsns[i])[sizeof(logstore::RecordHeader)] ^= std::byte{1};
    }
    logstore::ShardState state;
    state.epoch = kEpoch;
    state.is_learner = replica.is_learner;
    state.history.Add(kEpoch, log.begin());
    state.committed = lsns[replica.known_committed];
    if (replica.settled) {
      ASSERT_TRUE(log.AddSegment(2));
      log.EnterNextSegment(kEpoch);
      state.floor = 2;
      state.committed = log.end();
    }
    state.announced = state.durable = state.committed;
    pool->StoreState(kShard, state);
    if (!replica.counts.was_split()) return;
    pool->FollowCluster({.version = kReleaseVersions.newest});
    pool->StoreShardCounts(replica.counts);
  }

  std::map<std::string, std::string> Salvage(
      const std::vector<Replica>& replicas, uint64_t wall_ms = 0) {
    std::vector<const PoolView*> pools;
    for (const Replica& replica : replicas) {
      const std::string path = dir_ + "/" + std::to_string(views_.size());
      const logstore::Geometry geometry{.pool_uuid = {1},
                                        .server = ServerId(1),
                                        .shard_count = 1,
                                        .segment_bytes = 1 << 16,
                                        .segment_slots = 4,
                                        .ring_slots = 64};
      auto file = *pmem::PoolFile::Create(
          path, logstore::Pool::BytesNeeded(geometry), pmem::DomainKind::kShm);
      Write(
          replica,
          logstore::Pool::Format(logstore::MappingOf(*file), geometry)->get());
      EXPECT_TRUE(file->CloseClean().ok());
      pools.push_back(views_.emplace_back(*PoolView::Open(path)).get());
    }
    salvaged_ = *SalvageShard(pools, kShard, wall_ms);
    std::map<std::string, std::string> keys;
    for (const logstore::RecordHeader* record : salvaged_.records) {
      EXPECT_TRUE(keys.emplace(KeyOf(*record), ValueOf(*record)).second);
    }
    return keys;
  }
  void ExpectEverything(const std::vector<Replica>& replicas) {
    EXPECT_THAT(Salvage(replicas),
                ElementsAre(Pair("a", "1"), Pair("b", "2"), Pair("c", "3")));
    EXPECT_THAT(salvaged_.lost, IsEmpty());
  }

  std::string dir_;
  std::vector<std::unique_ptr<PoolView>> views_;
  SalvagedShard salvaged_;
};

TEST_F(SalvageTest, KeysExpireByTheClockOfTheShard) {
  const Replica lagging{.lag_ms = 60'000};
  EXPECT_EQ(Salvage({lagging}, /*wall_ms=*/61'999).size(), 3u);
  EXPECT_EQ(salvaged_.time_ms, 1999u);
  EXPECT_THAT(Salvage({lagging}, /*wall_ms=*/62'000), IsEmpty());
  EXPECT_EQ(Salvage({lagging}, /*wall_ms=*/5).size(), 3u);
  EXPECT_EQ(salvaged_.time_ms, 1000u);
}

TEST_F(SalvageTest, UnfinishedCopyAloneIsNotTheShard) {
  Salvage({{.is_learner = true}});
  EXPECT_THAT(salvaged_.lost,
              ElementsAre(testing::HasSubstr("unfinished copy")));
  ExpectEverything({{.is_learner = true}, {}});
}

TEST_F(SalvageTest, ParentOfASplitHasOnlyTheKeysThatItKeeps) {
  const auto all = Salvage({{}});
  // Until the child has taken over, the parent has all keys.
  EXPECT_EQ(Salvage({{.counts = {.named = 2, .routed = 2}}}), all);
  // A pool that has missed the split brings no key back.
  auto lower = all;
  std::erase_if(lower, [](const auto& entry) {
    return HashKey(entry.first) >= uint64_t{1} << 62U;
  });
  ASSERT_NE(lower, all);
  EXPECT_EQ(Salvage({{}, {.counts = {.named = 4, .routed = 4, .kept = 4}}}),
            lower);
}

TEST_F(SalvageTest, CorruptionInDifferentPlacesLosesNothing) {
  for (const bool settled : {false, true}) {
    for (size_t i = 0; i < kWrites.size(); ++i) {
      SCOPED_TRACE(testing::Message() << settled << " " << i);
      ExpectEverything(
          {{.corrupt = {i}, .settled = settled},
           {.corrupt = {(i + 1) % kWrites.size()}, .settled = settled},
           {.corrupt = {(i + 3) % kWrites.size()}, .settled = settled}});
    }
  }
}

TEST_F(SalvageTest, RecordThatNoPoolHasIsReported) {
  for (const bool settled : {false, true}) {
    const Replica replica{.corrupt = {3}, .settled = settled};
    EXPECT_THAT(Salvage({replica, replica, replica}),
                ElementsAre(Pair("a", "1"), Pair("c", "3")));
    EXPECT_EQ(salvaged_.lost.size(), 1u);
    Salvage({replica});
    EXPECT_EQ(salvaged_.lost.size(), 1u);
  }
}

TEST_F(SalvageTest, KeyStaysDeletedIfOthersHaveDroppedItsCorruptTombstone) {
  const Replica lost_tombstone{.corrupt = {4}, .settled = true};
  ExpectEverything({lost_tombstone, {.settled = true, .cleaned = {1, 4}}});
  EXPECT_THAT(salvaged_.disputed, IsEmpty());
  ExpectEverything({lost_tombstone,
                    {.corrupt = {0}, .settled = true, .cleaned = {1, 4}},
                    {.corrupt = {2}, .settled = true, .cleaned = {1, 4}}});
  EXPECT_THAT(salvaged_.disputed, ElementsAre("gone"));
}

TEST_F(SalvageTest, WritesAfterTheLastKnownCommitCount) {
  ExpectEverything({{.known_committed = 1}});
  ExpectEverything(
      {{.corrupt = {3}, .known_committed = 2}, {.known_committed = 1}});
}

}  // namespace
}  // namespace whale::tools::salvage_test
