// Delivery cells outside the pool (protocol, section 4): what they save, and
// that a restart loses nothing without them.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "pmem/media_model.h"
#include "replica/cells.h"
#include "sim/cluster_fixture.h"
#include "sim/pool_faults.h"

namespace whale::sim::volatile_cells_test {
namespace {

constexpr ShardId kShard{0};

// A base class, so that the model outlives the cluster.
struct Media {
  pmem::MediaModel media_;
};

class VolatileCellsTest : protected Media, public ClusterTest {
 protected:
  static ClusterSetup OnPersistentMemory() {
    ClusterSetup setup;
    setup.shards = 1;
    setup.segment_bytes = 64 << 10;
    setup.lease_us = 100'000;
    setup.survives = pmem::Survives::kPower;
    setup.network.flush_method = fabric::FlushMethod::kNativeFlush;
    return setup;
  }

  // Bytes that one host's media write per byte of record, for lone puts.
  double Amplification(uint32_t shards, uint64_t seed = 1) {
    constexpr int kPuts = 1200;
    constexpr uint64_t kRecordBytes = 160;
    ClusterSetup setup = OnPersistentMemory();
    setup.shards = shards;
    setup.segment_bytes = 32 << 10;
    // No multiple of the modules, or all logs would begin in the same one.
    setup.segment_slots = shards * (shards < 10 ? 16 : 7);
    setup.ring_slots = 64;
    setup.lease_us = 2'000'000;
    Form(seed, setup);
    const auto put = [&](int number) {
      const std::string key = absl::StrCat(100'000 + number);
      const std::string value(
          kRecordBytes - sizeof(logstore::RecordHeader) - key.size(), 'v');
      EXPECT_TRUE(Put(key, value).ok());
    };
    // Opens the sessions.
    for (uint32_t i = 0; i < 5 * shards; ++i) put(static_cast<int>(i));
    media_ = pmem::MediaModel();
    cluster_->server(0).memory()->FeedMedia(&media_, 0);
    for (int i = 0; i < kPuts; ++i) put(i);
    return static_cast<double>(media_.media_bytes()) / (kPuts * kRecordBytes);
  }

  // Acknowledged puts of the given sizes follow the backups' stored cells.
  void PutAfterStoredCells(uint64_t seed, const ClusterSetup& setup,
                           const std::vector<size_t>& sizes) {
    Form(seed, setup);
    ASSERT_TRUE(Put("filler", "value").ok());
    values_.assign(sizes.size(), "old");
    for (size_t i = 0; i < sizes.size(); ++i) {
      ASSERT_TRUE(Put(absl::StrCat(i), values_[i]).ok());
    }
    members_.clear();
    for (const uint32_t id :
         cluster_->coordinator().map()->shards(0).members()) {
      members_.push_back(id - 1);
    }
    while (Member(1).server()->counters().stored_cells == 0) {
      ASSERT_TRUE(Put("filler", "value").ok());
      Run(2 * kMillisecond);
    }
    for (size_t i = 0; i < sizes.size(); ++i) {
      values_[i].assign(sizes[i], 'n');
      ASSERT_TRUE(Put(absl::StrCat(i), values_[i]).ok());
    }
  }
  // All lose power. One bit flips in the member's record of put `put`, or, if
  // the member has holes, in an earlier one.
  void LosePowerAndCorrupt(size_t position, size_t put) {
    const std::vector<StoredRecord> run =
        RecordsOfRun(Member(position), kShard);
    const size_t records = RecordsOfRun(Member(0), kShard).size();
    const StoredRecord record =
        run[std::min(records - values_.size() + put, run.size() - 1)];
    for (const size_t index : members_)
      cluster_->CrashServer(index, /*power=*/true);
    Member(position).memory()->Rot(
        record.offset, record.offset + record.checked_bytes, world_->random());
    Member(position).ExpectDamage(kShard.value());
  }
  // Members from `first` on start, and find their new configuration.
  void StartFrom(size_t first) {
    for (size_t i = first; i < members_.size(); ++i)
      cluster_->StartServer(members_[i]);
    Run(kSecond);
  }
  void ExpectAllPuts(bool may_be_unavailable = false) {
    for (size_t i = 0; i < values_.size(); ++i) {
      const absl::StatusOr<std::string> value = Get(absl::StrCat(i));
      if (may_be_unavailable && absl::IsUnavailable(value.status())) continue;
      EXPECT_EQ(value.value_or(value.status().ToString()), values_[i])
          << "put " << i;
    }
    EXPECT_EQ(cluster_->Failure(), "");
  }
  ServerNode& Member(size_t position) {
    return cluster_->server(members_[position]);
  }

  std::vector<size_t> members_;  // the primary first
  std::vector<std::string> values_;
};

// With the cells in the pool, it would be above 3.
TEST_F(VolatileCellsTest, AmplificationOfManyShardsIsLow) {
  const double amplification = Amplification(72);
  RecordProperty("amplification", absl::StrCat(amplification));
  EXPECT_LE(amplification, 2.5);
  EXPECT_GE(amplification, 1);
}

TEST_F(VolatileCellsTest, AmplificationOfFewShardsIsNearOne) {
  // Single seeds differ by 2 %, in either direction.
  constexpr int kSeeds = 8;
  double amplification = 0;
  for (int seed = 1; seed <= kSeeds; ++seed)
    amplification += Amplification(3, seed) / kSeeds;
  RecordProperty("amplification", absl::StrCat(amplification));
  EXPECT_LE(amplification, 1.1);
}

TEST_F(VolatileCellsTest, ChainAndProgressCellsStayOutOfThePool) {
  Form(1, OnPersistentMemory());
  ASSERT_TRUE(Put("key", std::string(2000, 'v')).ok());
  Run(kSecond);
  const proto::ShardReport& report =
      cluster_->server(0).server()->last_report().shards(0);
  EXPECT_EQ(report.replicated(), report.committed());
  const Epoch epoch(report.epoch());
  const auto progress = replica::NewestWhole<replica::ProgressCell>(
      cluster_->server(0).pool()->Area(kShard).progress_cells, epoch);
  const auto chain = replica::NewestWhole<replica::ChainCell>(
      cluster_->server(2).pool()->Area(kShard).chain_cells, epoch);
  EXPECT_FALSE(progress.has_value());
  EXPECT_FALSE(chain.has_value());
}

TEST_F(VolatileCellsTest, CorruptByteAfterTheStoredCellLosesNothing) {
  uint64_t seed = 0;
  for (const int64_t disk_write_ns : {int64_t{0}, 100 * kMicrosecond}) {
    ClusterSetup setup = OnPersistentMemory();
    setup.disk_write_ns = disk_write_ns;
    for (size_t position = 0; position < 3; ++position) {
      for (size_t put = 0; put < 4; ++put) {
        SCOPED_TRACE(++seed);
        ASSERT_NO_FATAL_FAILURE(
            PutAfterStoredCells(seed, setup, {20, 20, 2000, 20}));
        LosePowerAndCorrupt(position, put);
        StartFrom(0);
        ExpectAllPuts();
      }
    }
  }
}

// The chain backup has only the metadata of the large record, and the mirror's
// log ends before it.
TEST_F(VolatileCellsTest,
       CorruptMirrorLosesNothingWhileThePrimaryIsUnreachable) {
  for (size_t put = 0; put < 4; ++put) {
    SCOPED_TRACE(put);
    ASSERT_NO_FATAL_FAILURE(
        PutAfterStoredCells(put + 1, OnPersistentMemory(), {20, 2000, 20, 20}));
    LosePowerAndCorrupt(1, put);
    StartFrom(1);
    ExpectAllPuts(/*may_be_unavailable=*/true);
    StartFrom(0);
    Run(2 * kSecond);
    ExpectAllPuts();
  }
}

// The tail has the metadata of a value that only the primary has. In the
// primary's log, that value follows a corrupt record.
TEST_F(VolatileCellsTest, ValuesAfterThePrimarysCorruptRecordReturn) {
  ASSERT_NO_FATAL_FAILURE(PutAfterStoredCells(1, OnPersistentMemory(), {}));
  const auto stall_and_put = [this](size_t from, size_t to) {
    cluster_->network().FailLink(Member(from).node(), Member(to).node(),
                                 LinkFault::kStall);
    const std::string key = absl::StrCat(values_.size());
    values_.emplace_back(2000, 'n');
    client_->Submit(
        {.type = OperationType::kPut, .key = key, .value = values_.back()},
        [](const client::OperationResult&) {});
    Run(kMillisecond);
  };
  // The primary commits neither write, so no cell shows that it had them. The
  // mirror gets the first, and the tail the metadata of both.
  stall_and_put(1, 0);
  stall_and_put(0, 1);
  client_ = cluster_->AddClient();  // a retry would hide the loss
  LosePowerAndCorrupt(0, 0);
  cluster_->network().RepairLinks();
  StartFrom(0);
  Run(2 * kSecond);
  ExpectAllPuts();
  EXPECT_TRUE(cluster_->IsWhole());
}

TEST_F(VolatileCellsTest, CorruptionBelowTheStoredCellIsNoTornEnd) {
  ASSERT_NO_FATAL_FAILURE(PutAfterStoredCells(1, OnPersistentMemory(), {}));
  const StoredRecord record = RecordsOfRun(Member(1), kShard).at(3);
  ASSERT_LT(Member(1).pool()->LoadState(kShard)->announced, record.lsn);
  cluster_->CrashServer(members_[1], /*power=*/true);
  Member(1).memory()->Rot(record.offset, record.offset + 1, world_->random());
  Member(1).ExpectDamage(kShard.value());
  cluster_->StartServer(members_[1]);
  Run(10 * kMicrosecond);
  EXPECT_TRUE(Member(1).server()->last_report().shards(0).damaged());
}

TEST_F(VolatileCellsTest, StoredCellClaimsOnlyWhatHasCommitted) {
  ClusterSetup setup = OnPersistentMemory();
  setup.network.max_delay_ns = 300 * kMicrosecond;
  ASSERT_NO_FATAL_FAILURE(PutAfterStoredCells(1, setup, {}));
  const Epoch epoch(cluster_->coordinator().map()->shards(0).epoch());
  const auto committed_at = [&](size_t position) {
    const auto cell = replica::NewestWhole<replica::CommitCell>(
        Member(position).pool()->Area(kShard).commit_cells, epoch);
    return cell ? cell->committed : 0;
  };
  for (int i = 0; i < 300; ++i) {
    client_->Submit(
        {.type = OperationType::kPut, .key = "key", .value = "value"},
        [](const client::OperationResult&) {});
    Run(200 * kMicrosecond);
    ASSERT_LE(committed_at(1), committed_at(0));
  }
  EXPECT_GT(Member(1).server()->counters().stored_cells, 5u);
}

}  // namespace
}  // namespace whale::sim::volatile_cells_test
