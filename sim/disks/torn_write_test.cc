// The power fails everywhere during a large write, and takes the primary's
// copy: what `declare-lost --keep-previous` makes of its key.
#include <gtest/gtest.h>

#include <string>

#include "common/reserved_keys.h"
#include "common/units.h"
#include "sim/checkers/linearizability.h"
#include "sim/disks/disk_fixture.h"
#include "sim/operator.h"
#include "sim/pool_faults.h"
#include "sim/workload.h"

namespace whale::sim::torn_write_test {
namespace {

constexpr size_t kPageValueBytes = 8 + 4096;

class TornWriteTest : public DiskTest {
 protected:
  void Begin(uint64_t seed) {
    ClusterSetup setup = OnDisks();
    setup.segment_bytes = 64 * kKiB;
    setup.segment_slots = 12;
    setup.window_bytes = 128 * kKiB;
    setup.value_buffer_bytes = kMiB;
    setup.by_value_max_bytes = 4096;
    Form(seed, setup);
    ASSERT_TRUE(Await(20 * kSecond, [this] { return cluster_->IsWhole(); }));
  }
  // Only `old_key` has a value before. Chance decides which sectors survive.
  void Tear(PrimaryFate fate, const std::string& old_key,
            const std::string& key, size_t value_bytes = 20'000) {
    const std::string value(value_bytes, 't');
    for (uint64_t seed = 1; seed <= 30; ++seed) {
      Begin(seed);
      ASSERT_TRUE(Put(old_key, "older").ok());
      ASSERT_TRUE(Put(old_key, previous_).ok());
      Run(10 * kMillisecond);
      TearWrites(cluster_.get(), ShardId(0), fate, [&] {
        client_->Submit(
            {.type = OperationType::kPut, .key = key, .value = value},
            [](const client::OperationResult&) {});
      });
      Run(5 * kSecond);
      if (Missing().values() > 0) return;
    }
    FAIL() << "no seed tears the write";
  }
  proto::ShardMissing Missing() {
    const auto status = cluster_->coordinator().Status();
    if (!status || status->missing().empty()) return {};
    return status->missing(0);
  }
  void KeepPrevious() {
    ASSERT_EQ(Missing().first_size(), 1);
    proto::DeclareLostRequest request;
    request.add_reverted_lsns(Missing().first(0).lsn());
    ASSERT_TRUE(cluster_->coordinator().DeclareLost(request));
    ASSERT_TRUE(Await(20 * kSecond, [this] { return cluster_->IsWhole(); }));
  }
  void ExpectAcknowledged(const std::string& key) {
    for (const uint32_t server : {1, 2, 3}) {
      EXPECT_EQ(Get(key, server).value_or("none"), "acknowledged") << server;
    }
  }
  const proto::ShardEntry& OnlyShard() {
    return cluster_->coordinator().map()->shards(0);
  }

  std::string previous_ = "acknowledged";
};

TEST_F(TornWriteTest, KeyGetsItsAcknowledgedValueBack) {
  for (const PrimaryFate fate :
       {PrimaryFate::kLost, PrimaryFate::kOld, PrimaryFate::kCorrupt}) {
    SCOPED_TRACE(static_cast<int>(fate));
    ASSERT_NO_FATAL_FAILURE(Tear(fate, "key", "key"));
    EXPECT_TRUE(absl::IsUnavailable(Get("key").status()));
    EXPECT_NE(cluster_->coordinator().Warnings().find("--keep-previous"),
              std::string::npos);
    CycleThroughPools();
    RestartAll();
    KeepPrevious();
    ExpectAcknowledged("key");
    EXPECT_EQ(OnlyShard().lost_epoch(), 0U);
  }
}

// The writer got no answer, and only a failed comparison has told the version.
TEST_F(TornWriteTest, CheckersKnowARestoredValueThatNobodyHasRead) {
  using checkers::Answer;
  previous_ = MakeValue("unread", 100);
  for (const bool is_cleaned : {false, true}) {
    ASSERT_NO_FATAL_FAILURE(Tear(PrimaryFate::kOld, "key", "key"));
    if (is_cleaned) CycleThroughPools();
    checkers::History history;
    history.Invoke({.type = checkers::OperationType::kPut,
                    .key = "key",
                    .value = "unread"});
    history.Invoke({.type = checkers::OperationType::kCompareAndPut,
                    .answer = Answer::kCompareFailed,
                    .key = "key",
                    .value = "refused",
                    .version = Missing().first(0).previous_version(),
                    .invoked = 1,
                    .answered = 2});
    Operator admin(cluster_.get(), /*seed=*/1);
    admin.RecordLosses({"key"}, &history);
    admin.KeepPrevious();
    ASSERT_TRUE(Await(20 * kSecond, [this] { return cluster_->IsWhole(); }));
    const auto read = Do(OperationType::kGet, "key", "");
    ASSERT_EQ(read.status, absl::OkStatus());
    history.Invoke({.answer = Answer::kOk,
                    .key = "key",
                    .value = NameOfValue(read.value),
                    .version = read.version,
                    .invoked = world_->now_ns(),
                    .answered = world_->now_ns()});
    admin.RecordRestoredValues();
    EXPECT_EQ(checkers::CheckLinearizability(history).problem, "")
        << is_cleaned;
  }
}

TEST_F(TornWriteTest, NewKeyCanBeCreated) {
  ASSERT_NO_FATAL_FAILURE(Tear(PrimaryFate::kOld, "other", "key"));
  KeepPrevious();
  EXPECT_TRUE(absl::IsNotFound(Get("key").status()));
  client_ = cluster_->AddClient();
  EXPECT_TRUE(
      Do(OperationType::kCompareAndPut, "key", "acknowledged", 0).status.ok());
  ExpectAcknowledged("key");
  EXPECT_EQ(OnlyShard().lost_epoch(), 0U);
}

TEST_F(TornWriteTest, WriteOfAVolumeRaisesTheLossMark) {
  const std::string page = std::string(kReservedPrefix) + kVolumeKeyTag + "p";
  for (const std::string& old_key : {page, std::string("other")}) {
    ASSERT_NO_FATAL_FAILURE(
        Tear(PrimaryFate::kOld, old_key, page, kPageValueBytes));
    KeepPrevious();
    ExpectAcknowledged(old_key);
    EXPECT_EQ(OnlyShard().lost_epoch(), 1U);
  }
}

TEST_F(TornWriteTest, CorruptPreviousValueComesFromAnotherMember) {
  ASSERT_NO_FATAL_FAILURE(Tear(PrimaryFate::kOld, "key", "key"));
  ServerNode& primary = cluster_->server(OnlyShard().members(0) - 1);
  const Lsn previous(Missing().first(0).previous_version());
  int corrupted = 0;
  for (const StoredRecord& record : RecordsOfRun(primary, ShardId(0))) {
    if (record.lsn != previous) continue;
    const size_t end = record.offset + record.checked_bytes;
    primary.memory()->Rot(end - 1, end, world_->random());
    ++corrupted;
  }
  ASSERT_EQ(corrupted, 1);
  primary.ExpectDamage(0);
  KeepPrevious();
  ExpectAcknowledged("key");
}

// Below the durable floor, a restart knows that a bad record is corrupt, and
// the replica cannot lead. Above it, the key would seem to have had no value.
TEST_F(TornWriteTest, ValueIsCleanedOnlyOnceItsSuccessorCannotSeemTorn) {
  Begin(1);
  const std::string value(20'000, 'v');
  ServerNode& last = cluster_->server(OnlyShard().members(2) - 1);
  logstore::Pool& pool = *last.pool();
  int freed = 0;
  for (int i = 0; i < 100; ++i) {
    const Lsn applied(Do(OperationType::kPut, "key", value).version);
    Run(5 * kMillisecond);
    const uint64_t floor = pool.LoadState(ShardId(0))->floor;
    ASSERT_TRUE(Put("key", value).ok());
    Run(15 * kMillisecond);
    // All records below the floor are dead, so their slots are freed at once.
    const logstore::ShardState state = *pool.LoadState(ShardId(0));
    if (state.floor == floor) continue;
    ++freed;
    EXPECT_GT(state.durable, applied) << i;
  }
  EXPECT_GT(freed, 10);
}

}  // namespace
}  // namespace whale::sim::torn_write_test
