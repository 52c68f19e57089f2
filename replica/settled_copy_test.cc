// A learner copies settled records while the source goes on writing and
// cleaning; with the run it has all that the source has.
#include "replica/settled_copy.h"

#include <gtest/gtest.h>

#include <cstring>
#include <string>
#include <vector>

#include "common/hash.h"
#include "common/prng.h"
#include "logstore/missing.h"
#include "replica/test_store.h"

namespace whale::replica::settled_copy_test {
namespace {

using logstore::RecordHeader;

class SettledCopyTest : public testing::Test {
 protected:
  // The learner's run begins at `below`.
  SettledCopyTest()
      : pool_(logstore::SmallGeometry(4096, 64, 1)),
        learner_(pool_.pool.get(), TestStore::kShard) {}

  void Begin(Lsn below) {
    below_ = below;
    learner_.history = source_.state_->history;
    learner_.BeginCopy(below);
  }
  // One message's worth. Returns false at the end.
  bool CopySettled() {
    const wire::CopyPosition from = position_;
    const size_t bytes =
        FillCopy(*source_.state_, below_, &position_, std::span(buffer_));
    EXPECT_NE(position_, from);
    EXPECT_EQ(TakeCopy(std::span(buffer_).first(bytes), &learner_),
              CopyResult::kTaken);
    return position_.part != wire::kCopyEnd;
  }
  // The rest of the source's run.
  void CopyRun() {
    const logstore::Log& from = source_.state_->log;
    logstore::Log& to = learner_.log;
    for (Lsn lsn = learner_.backup_log.durable(); lsn < from.end();) {
      const uint64_t bytes = logstore::RecordBytes(from.HeaderAt(lsn));
      ASSERT_TRUE(to.AddSegment(to.SegmentOf(lsn)));
      std::memcpy(to.At(lsn), from.At(lsn), bytes);
      learner_.Learn(lsn, to.HeaderAt(lsn),
                     logstore::KeyHashOf(to.HeaderAt(lsn)), true);
      lsn = from.After(lsn, bytes);
      learner_.backup_log.OnAnnouncedUpTo(lsn);
    }
    learner_.committed = from.end();
    learner_.Apply();
  }
  void Compare() {
    for (const auto& [key, expected] : source_.model_) {
      const RecordHeader* found = learner_.index.Find(HashKey(key), key);
      ASSERT_NE(found, nullptr) << key;
      ASSERT_EQ(Lsn(found->lsn), expected.first) << key;
      ASSERT_EQ(logstore::ValueOf(*found), expected.second) << key;
    }
    learner_.index.ForEach([&](const RecordHeader& record) {
      ASSERT_TRUE(logstore::IsTombstone(record) ||
                  source_.model_.contains(std::string(KeyOf(record))));
    });
    const auto known = learner_.sessions.Lookup(
        TestStore::kSession, RequestNumber(source_.requests_));
    EXPECT_EQ(known.lsn, source_.outcomes_[source_.requests_]);
    for (const auto& [request, answer] : source_.answers_) {
      const auto outcome =
          learner_.sessions.Lookup(TestStore::kSession, RequestNumber(request));
      if (outcome.answer != logstore::SessionTable::Answer::kDuplicate) {
        continue;
      }
      EXPECT_EQ(FindAnswer(learner_, outcome.lsn), answer) << request;
      ++answers_;
    }
  }

  TestStore source_{64};
  logstore::TestPool pool_;
  ReplicaState learner_;
  Lsn below_;
  int answers_ = 0;  // found at the learner
  wire::CopyPosition position_{};
  std::vector<std::byte> buffer_ = std::vector<std::byte>(2048);
};

TEST_F(SettledCopyTest, MissingRecordIsSkippedIfTheRunHasBroughtItsValue) {
  const logstore::Log& log = source_.state_->log;
  const Lsn version =
      source_.AppendMissing(logstore::RecordType::kDelete, "gone", "");
  ASSERT_TRUE(source_.MakeRoom(log.segment_bytes()));
  Begin(log.end());
  source_.Relocate(version, "gone", "", logstore::kFlagTombstone);
  CopyRun();
  EXPECT_EQ(TakeCopy({log.At(version), logstore::RecordBytes(4, 0)}, &learner_),
            CopyResult::kTaken);
  EXPECT_EQ(pool_.pool->used_slots(TestStore::kShard), 1u);
}

TEST_F(SettledCopyTest, LearnerHasEverythingThoughTheSourceGoesOn) {
  Prng prng(1);
  const auto write = [&](int count) {
    for (int i = 0; i < count; ++i) {
      const std::string key = TestStore::Key(prng.Below(TestStore::kKeys));
      ASSERT_TRUE(prng.Chance(0.3)
                      ? source_.Delete(key)
                      : source_.Put(key, std::string(prng.Below(300), 'v')));
    }
  };
  write(5000);
  Begin(source_.state_->limit);
  ASSERT_GT(source_.state_->log.floor(), 1u);
  while (CopySettled()) {
    write(3);
    CopyRun();
  }
  CopyRun();
  Compare();
}

TEST_F(SettledCopyTest, LearnerHasTheAnswersOfASilentClient) {
  Prng prng(2);
  for (int i = 0; i < 3000; ++i) {
    ASSERT_TRUE(source_.Put(TestStore::Key(i % 50), std::string(100, 'v')));
  }
  for (int i = 0; i < 8; ++i) {
    ASSERT_TRUE(source_.Update(TestStore::Key(i), std::string(300, 'u')));
  }
  for (int i = 0; i < 4000; ++i) {
    ASSERT_TRUE(source_.PassTime(i + 1));
    source_.Clean();
  }
  Begin(source_.state_->limit);
  while (CopySettled()) {
  }
  CopyRun();
  Compare();
  EXPECT_EQ(answers_, 8);
}

TEST_F(SettledCopyTest, DamagedRecordsAreNotTaken) {
  ASSERT_TRUE(source_.Put("key", "value"));
  const size_t bytes = FillCopy(*source_.state_, source_.state_->log.end(),
                                &position_, std::span(buffer_));
  ASSERT_GT(bytes, 0u);
  buffer_[bytes - 20] ^= std::byte{1};
  Begin(Lsn(8192));
  EXPECT_EQ(TakeCopy(std::span(buffer_).first(bytes), &learner_),
            CopyResult::kDamaged);
  EXPECT_EQ(learner_.index.size(), 0u);
}

TEST_F(SettledCopyTest, FullPoolIsTriedAgain) {
  for (int i = 0; i < 40; ++i) {
    ASSERT_TRUE(source_.Put(TestStore::Key(i), std::string(100, 'v')));
  }
  Begin(Lsn(1 << 20));
  std::vector<uint32_t> taken;
  while (const auto slot = pool_.pool->TakeSlot(TestStore::kShard)) {
    taken.push_back(*slot);
  }
  const size_t bytes =
      FillCopy(*source_.state_, below_, &position_, std::span(buffer_));
  const auto records = std::span(buffer_).first(bytes);
  for (uint32_t free = 0; free <= logstore::kCleanerSlots; ++free) {
    EXPECT_EQ(TakeCopy(records, &learner_), CopyResult::kNoRoom) << free;
    pool_.pool->Recycle(taken[free]);
  }
  EXPECT_EQ(TakeCopy(records, &learner_), CopyResult::kTaken);
  EXPECT_EQ(TakeCopy(records, &learner_), CopyResult::kTaken);  // once more
  EXPECT_GT(learner_.index.size(), 0u);
}

TEST_F(SettledCopyTest, SlotThatTheCleanerHasOpenedIsLeftToIt) {
  ASSERT_TRUE(source_.Put("cleaned", "value"));
  ASSERT_TRUE(source_.Put("copied", "value"));
  Begin(Lsn(1 << 20));
  while (pool_.pool->free_slots(TestStore::kShard) > logstore::kCleanerSlots) {
    ASSERT_TRUE(pool_.pool->TakeSlot(TestStore::kShard));
  }
  const logstore::RecordHeader* const cleaned =
      source_.state_->index.Find(HashKey("cleaned"), "cleaned");
  bool damaged = false;
  ASSERT_NE(learner_.settled.Append(*cleaned, Lsn(), &damaged), nullptr);
  const size_t bytes =
      FillCopy(*source_.state_, below_, &position_, std::span(buffer_));
  EXPECT_EQ(TakeCopy(std::span(buffer_).first(bytes), &learner_),
            CopyResult::kNoRoom);
}

}  // namespace
}  // namespace whale::replica::settled_copy_test
