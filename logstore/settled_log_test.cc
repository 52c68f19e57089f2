#include "logstore/settled_log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstring>
#include <string>
#include <vector>

#include "common/prng.h"
#include "logstore/log.h"
#include "logstore/recovery.h"
#include "logstore/session_note.h"
#include "logstore/test_memory.h"

namespace whale::logstore::settled_log_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr ShardId kShard{0};

// A whole put, as it lies in a log.
std::string Put(uint64_t lsn, std::string_view key, size_t value_bytes) {
  std::string record(RecordBytes(key.size(), value_bytes), '\0');
  RecordHeader header{};
  header.magic = MagicOf(ShardId(0));
  header.type = RecordType::kPut;
  header.key_bytes = static_cast<uint16_t>(key.size());
  header.value_bytes = static_cast<uint32_t>(value_bytes);
  header.lsn = lsn;
  std::memcpy(record.data() + sizeof(header), key.data(), key.size());
  std::memset(record.data() + sizeof(header) + key.size(), 'v', value_bytes);
  header.checksum = ChecksumOf(
      header, reinterpret_cast<std::byte*>(record.data()) + sizeof(header));
  std::memcpy(record.data(), &header, sizeof(header));
  return record;
}
const RecordHeader& HeaderOf(const std::string& record) {
  return *reinterpret_cast<const RecordHeader*>(record.data());
}

class SettledLogTest : public ::testing::Test {
 protected:
  SettledLogTest()
      : test_(SmallGeometry(4096, 8, 1)),
        log_(std::make_unique<SettledLog>(test_.pool.get(), kShard)) {}

  const RecordHeader* Append(uint64_t lsn, std::string_view key = "key",
                             size_t value_bytes = 100) {
    bool damaged = false;
    const RecordHeader* copy = log_->Append(
        HeaderOf(Put(lsn, key, value_bytes)), Lsn(50'000), &damaged);
    EXPECT_FALSE(damaged);
    return copy;
  }
  void Reopen() {
    test_.Reopen();
    log_ = std::make_unique<SettledLog>(test_.pool.get(), kShard);
    log_->LoadGathered();
  }
  // LSNs of what a restart finds.
  std::vector<uint64_t> Visit() {
    std::vector<uint64_t> lsns;
    damaged_ = VisitSettled(log_.get(), [&](const RecordHeader& record) {
      lsns.push_back(record.lsn);
    });
    return lsns;
  }

  TestPool test_;
  std::unique_ptr<SettledLog> log_;
  std::vector<uint32_t> damaged_;
};

TEST_F(SettledLogTest, RestartFindsWhatWasPublished) {
  const RecordHeader* copy = Append(4096, "a");
  EXPECT_EQ(KeyOf(*copy), "a");
  Append(8192);
  log_->Publish();
  Append(12288);
  Reopen();
  EXPECT_THAT(Visit(), ElementsAre(4096, 8192));
  EXPECT_THAT(damaged_, IsEmpty());
  EXPECT_EQ(log_->slots()[0].newest, Lsn(8192));
  EXPECT_EQ(log_->slots()[0].clean_since, Lsn());
}

TEST_F(SettledLogTest, FullSlotIsFollowedByAnother) {
  for (uint64_t i = 1; i <= 5; ++i)
    ASSERT_NE(Append(i * 16, "k", 1900), nullptr);
  EXPECT_EQ(log_->slots().size(), 2u);
  log_->Publish();
  Reopen();
  EXPECT_THAT(Visit(), ::testing::UnorderedElementsAre(16, 32, 48, 64, 80));
}

TEST_F(SettledLogTest, AppendSaysWhenNoSlotIsFree) {
  for (uint64_t i = 1; i <= 16; ++i) {
    ASSERT_NE(Append(i * 16, "k", 1900), nullptr);
  }
  EXPECT_EQ(Append(17 * 16, "k", 1900), nullptr);
}

TEST_F(SettledLogTest, SegmentsAreReadToTheirEnd) {
  Log log(test_.pool.get(), kShard);
  ASSERT_TRUE(log.AddSegment(1));
  ASSERT_TRUE(log.AddSegment(2));
  const Lsn lsn = log.Reserve(3, 5);
  log.Write(lsn, {}, "key", "value");
  log.EnterNextSegment(Epoch(1));
  log_->AddSegment(log.RaiseFloor(2).front());
  EXPECT_EQ(Visit().front(), lsn.value());
  EXPECT_THAT(damaged_, IsEmpty());
  EXPECT_EQ(log_->slots()[0].clean_since, Lsn(4096));
}

TEST_F(SettledLogTest, DeadRecordsAreNotFoundAgain) {
  auto* dead = const_cast<RecordHeader*>(Append(4096));
  Append(8192);
  log_->Publish();
  MarkDead(dead);
  test_.pool->domain().Persist(dead, 8);
  Prng prng(1);
  test_.memory.Crash(prng);
  Reopen();
  EXPECT_THAT(Visit(), ElementsAre(8192));
  EXPECT_THAT(damaged_, IsEmpty());
}

// A learner would lose the request's outcome or answer with such a record.
TEST_F(SettledLogTest, MarkedRecordsAreNotValidInARun) {
  Log log(test_.pool.get(), kShard);
  ASSERT_TRUE(log.AddSegment(1));
  History history;
  history.Add(Epoch(1), log.begin());
  for (const auto mark : {MarkDead, MarkExpired}) {
    const Lsn lsn = log.Reserve(3, 5);
    log.Write(lsn, {.epoch = Epoch(1), .expiry = 1}, "key", "value");
    ASSERT_EQ(log.Check(lsn, history), RecordValidity::kValid);
    mark(reinterpret_cast<RecordHeader*>(log.At(lsn)));
    EXPECT_EQ(log.Check(lsn, history), RecordValidity::kNothing);
  }
}

TEST_F(SettledLogTest, DamagedRecordNamesItsSlot) {
  auto* record = const_cast<RecordHeader*>(Append(4096));
  log_->Publish();
  reinterpret_cast<char*>(record + 1)[10] ^= 1;
  Reopen();
  const uint32_t slot = log_->slots()[0].slot;
  EXPECT_THAT(Visit(), IsEmpty());
  EXPECT_THAT(damaged_, ElementsAre(slot));
}

TEST_F(SettledLogTest, RetiredSlotIsGone) {
  Append(4096);
  log_->Publish();
  Reopen();
  const uint32_t slot = log_->slots()[0].slot;
  log_->Retire(slot);
  EXPECT_THAT(log_->slots(), IsEmpty());
  Reopen();
  EXPECT_THAT(Visit(), IsEmpty());
}

TEST_F(SettledLogTest, OldestCleanSlotIsAskedWithoutOne) {
  log_->AddSegment({.number = 3, .slot = 0});
  log_->AddSegment({.number = 5, .slot = 1});
  EXPECT_EQ(log_->CleanSince(7), Lsn(3 * 4096));
  EXPECT_EQ(log_->CleanSince(0), Lsn(5 * 4096));
}

// ------------------------------------------------------------- session notes

TEST(SessionNoteTest, SaysWhatTheRecordsBelowTheFloorSay) {
  SessionTable sessions;
  const SessionId session(9);
  sessions.Open(session, Lsn(100));
  sessions.Record(session, RequestNumber(1), Lsn(200));
  sessions.Record(session, RequestNumber(3), Lsn(400));
  sessions.Record(session, RequestNumber(2), Lsn(600));
  const std::string note =
      MakeSessionNote(ShardId(0), sessions, session, Lsn(500));
  const RecordHeader& header = HeaderOf(note);
  EXPECT_TRUE(IsWellFormed(header));
  EXPECT_EQ(ChecksumInPlace(reinterpret_cast<const std::byte*>(note.data())),
            header.checksum);
  SessionTable after;
  TakeSessionNote(header, &after);
  EXPECT_EQ(after.OpenedAt(session), Lsn(100));
  EXPECT_EQ(after.Lookup(session, RequestNumber(1)).lsn, Lsn(200));
  EXPECT_EQ(after.Lookup(session, RequestNumber(3)).lsn, Lsn(400));
  EXPECT_EQ(after.Lookup(session, RequestNumber(2)).answer,
            SessionTable::Answer::kNew);
}

TEST(SessionNoteTest, KeepsStampsAndWhatIsForgotten) {
  SessionTable sessions;
  const SessionId session(9);
  const RequestNumber forgotten(wire::Stamped(1, 7));
  const RequestNumber kept(wire::Stamped(2, 8));
  sessions.Open(session, Lsn(100));
  sessions.Record(session, forgotten, Lsn(200));
  sessions.Record(session, kept, Lsn(400), /*unsettled=*/0);
  for (const Lsn floor : {Lsn(300), Lsn(500)}) {
    const std::string note =
        MakeSessionNote(ShardId(0), sessions, session, floor);
    SessionTable after;
    TakeSessionNote(HeaderOf(note), &after);
    EXPECT_EQ(after.Lookup(session, forgotten).answer,
              SessionTable::Answer::kTooOld);
    EXPECT_EQ(after.Lookup(session, kept).answer,
              floor > Lsn(400) ? SessionTable::Answer::kDuplicate
                               : SessionTable::Answer::kNew);
  }
}

TEST(SessionNoteTest, SessionsThatDidNotExistBelowTheFloorHaveNone) {
  SessionTable sessions;
  sessions.Open(SessionId(1), Lsn(500));
  EXPECT_EQ(MakeSessionNote(ShardId(0), sessions, SessionId(1), Lsn(500)), "");
  sessions.Open(SessionId(2), Lsn(100));
  sessions.End(SessionId(2), Lsn(300));
  EXPECT_EQ(MakeSessionNote(ShardId(0), sessions, SessionId(2), Lsn(500)), "");
  // A cut may undo the end.
  EXPECT_NE(MakeSessionNote(ShardId(0), sessions, SessionId(2), Lsn(300)), "");
}

}  // namespace
}  // namespace whale::logstore::settled_log_test
