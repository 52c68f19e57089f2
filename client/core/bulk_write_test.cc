#include "client/core/bulk_write.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/testing/core_fixture.h"
#include "common/hash.h"
#include "logstore/record.h"
#include "proto/batch.h"
#include "proto/shard_counts.h"
#include "whale/write_outcome.h"

namespace whale::client::bulk_write_test {
namespace {

using wire::RequestType;
using wire::Result;

struct List final : WriteList {
  List(OperationType type, size_t count, size_t value_bytes = 0)
      : value(value_bytes, 'v'), writes(count), results(count) {
    for (size_t i = 0; i < count; ++i) keys.push_back(absl::StrCat("k", i));
    for (size_t i = 0; i < count; ++i) {
      writes[i] = {.type = type,
                   .key = keys[i],
                   .value = value,
                   .timeout_ns = kClientTimeout};
    }
  }
  size_t size() const override { return writes.size(); }
  Operation At(size_t index) const override { return writes[index]; }
  void OnResult(size_t index, OperationResult&& result) override {
    EXPECT_FALSE(results[index].has_value()) << "a second result";
    results[index] = std::move(result);
  }
  std::map<WriteOutcome, size_t> Outcomes() const {
    std::map<WriteOutcome, size_t> counts;
    for (const Outcome& result : results) {
      ++counts[WriteOutcomeOf(result.value().status)];
    }
    return counts;
  }

  const std::string value;
  std::vector<std::string> keys;
  std::vector<Operation> writes;
  std::vector<Outcome> results;
};
using Counts = std::map<WriteOutcome, size_t>;

class BulkWriteTest : public CoreTest {
 protected:
  void SetUp() override {
    fabric_.AddServer(1, 101, /*credits=*/256, kUuid);
    Ready();
  }
  void TearDown() override { core_ = nullptr; }

  void Start(List* list) {
    ASSERT_TRUE(CheckWrites(*list).ok());
    bulk_ = std::make_unique<BulkWrite>(list);
    is_done_ = false;
    bulk_->Start(core_.get(), 5 * kSecond, {.name = this},
                 [this](const OperationResult&) { is_done_ = true; });
    Run();
  }

  void SplitInto(uint32_t shards) {
    proto::ClusterMap map = MakeMap(2, 1, {1, 2, 3}, static_cast<int>(shards));
    SetShardCounts(
        {.first = 1, .named = shards, .routed = shards, .kept = shards}, &map);
    core_->OnMap(map);
    ASSERT_EQ(core_->placement().shards, shards);
  }

  std::vector<std::string> WrittenKeys(const SentRequest& request) const {
    if (request.header.type != RequestType::kBatch) return {request.key};
    std::vector<std::string> keys;
    const std::string batch =
        request.grant ? fabric_.ReadGrant(*request.grant) : request.value;
    EXPECT_TRUE(
        wire::ForEachEntry(batch, [&](const wire::BatchEntry& entry,
                                      std::string_view key, std::string_view) {
          if (!wire::IsCondition(entry.kind)) keys.emplace_back(key);
        }));
    return keys;
  }
  size_t KeysIn(const std::vector<SentRequest>& requests) const {
    size_t count = 0;
    for (const SentRequest& sent : requests) count += WrittenKeys(sent).size();
    return count;
  }
  void Acknowledge(const std::vector<SentRequest>& requests) {
    for (const SentRequest& sent : requests) Reply(sent, Result::kOk, 1024);
  }

  std::unique_ptr<BulkWrite> bulk_;
  bool is_done_ = false;
};

TEST_F(BulkWriteTest, RefusesRepeatedKeysAndWritesOutsideTheLimits) {
  const auto refusal = [](auto change) {
    List list(OperationType::kPut, 3);
    change(list.writes[2]);
    const absl::Status status = CheckWrites(list);
    EXPECT_TRUE(absl::IsInvalidArgument(status));
    return std::string(status.message());
  };
  const std::string large(kMaxValueBytes + 1, 'v');
  EXPECT_TRUE(absl::StrContains(refusal([](Operation& w) { w.key = "k0"; }),
                                "\"k0\" occurs twice"));
  refusal([](Operation& write) { write.key = ""; });
  refusal([&](Operation& write) { write.value = large; });
  refusal([](Operation& write) { write.lifetime_ms = -1; });
  refusal([](Operation& write) { write.if_absent = write.if_present = true; });
}

TEST_F(BulkWriteTest, EachKeyOfABatchHasItsOwnVersion) {
  List list(OperationType::kPut, 2, 10);
  Start(&list);
  Reply(TakeOne(), Result::kOk, 1024);
  ASSERT_TRUE(is_done_ && bulk_->status().ok());
  const uint64_t first = 1024 + sizeof(logstore::RecordHeader);
  EXPECT_EQ(list.results[0].value().version, first);
  EXPECT_EQ(list.results[1].value().version,
            first + logstore::RecordBytes(2, 10));
}

TEST_F(BulkWriteTest, WritesWithOtherOptionsDoNotShareABatch) {
  List list(OperationType::kPut, 6);
  list.writes[0].type = OperationType::kCompareAndPut;
  list.writes[3].full_durability = list.writes[4].full_durability = true;
  list.writes[5].timeout_ns = kSecond;
  Start(&list);
  const std::vector<SentRequest> sent = Take();
  ASSERT_EQ(sent.size(), 4u);
  EXPECT_EQ(sent[0].header.type, RequestType::kCompareAndPut);
  EXPECT_EQ(sent[1].header.flags & wire::kFullDurability, 0);
  EXPECT_NE(sent[2].header.flags & wire::kFullDurability, 0);
  EXPECT_EQ(WrittenKeys(sent[2]), (std::vector<std::string>{"k3", "k4"}));
  Reply(sent[0], Result::kCompareFailed, 7);
  Acknowledge({sent.begin() + 1, sent.end()});
  EXPECT_TRUE(is_done_ && bulk_->status().ok());
  EXPECT_TRUE(absl::IsFailedPrecondition(list.results[0].value().status));
}

TEST_F(BulkWriteTest, BatchesStayLargeAndWithinTheirShards) {
  SplitInto(3);
  List list(OperationType::kPut, 5 * BulkWrite::kMaxKeys);
  Start(&list);
  std::multiset<std::string> seen;
  size_t requests = 0;
  for (auto sent = Take(); !sent.empty(); sent = Take()) {
    EXPECT_LE(KeysIn(sent), BulkWrite::kMaxKeys);
    for (const SentRequest& request : sent) {
      for (const std::string& key : WrittenKeys(request)) {
        seen.insert(key);
        ASSERT_EQ(core_->placement().ShardOf(key, HashKey(key)).value(),
                  request.header.shard);
      }
    }
    requests += sent.size();
    Acknowledge(sent);
  }
  EXPECT_TRUE(is_done_);
  EXPECT_TRUE(seen ==
              std::multiset<std::string>(list.keys.begin(), list.keys.end()));
  EXPECT_LT(requests, list.size() / 128);
}

TEST_F(BulkWriteTest, LargeCallLeavesRequestsAndBufferToOthers) {
  List large(OperationType::kPut, 10, kMaxValueBytes);
  List medium(OperationType::kPut, 300, 5000);
  for (List* const list : {&large, &medium}) {
    Start(list);
    std::vector<SentRequest> sent = Take();
    EXPECT_EQ(sent.size(), list == &large ? 2 : BulkWrite::kMaxRequests);
    EXPECT_EQ(core_->in_flight(), sent.size());
    Put("other", large.value);
    Reply(TakeOne(), Result::kOk, 1024);
    for (; !sent.empty(); sent = Take()) Acknowledge(sent);
    EXPECT_TRUE(is_done_ && bulk_->status().ok());
  }
}

TEST_F(BulkWriteTest, AbsentKeyMakesDeletesGoAlone) {
  List list(OperationType::kDelete, 3);
  Start(&list);
  const SentRequest batch = TakeOne();
  EXPECT_EQ(batch.value.size(), 6 * (sizeof(wire::BatchEntry) + 2));
  Reply(batch, Result::kCompareFailed, 1);
  for (const SentRequest& request : Take()) {
    EXPECT_EQ(request.header.type, RequestType::kDelete);
    Reply(request, request.key == "k1" ? Result::kNotFound : Result::kOk, 64);
  }
  ASSERT_TRUE(is_done_ && bulk_->status().ok());
  EXPECT_TRUE(list.results[0].value().status.ok());
  EXPECT_TRUE(absl::IsNotFound(list.results[1].value().status));
}

TEST_F(BulkWriteTest, ExistingKeyMakesPutsOfAbsentKeysGoAlone) {
  List list(OperationType::kPut, 3);
  for (Operation& write : list.writes) write.if_absent = true;
  Start(&list);
  const SentRequest batch = TakeOne();
  EXPECT_EQ(batch.value.size(), 6 * (sizeof(wire::BatchEntry) + 2));
  Reply(batch, Result::kCompareFailed, 1);
  for (const SentRequest& sent : Take()) {
    EXPECT_EQ(sent.header.type, RequestType::kCompareAndPut);
    Reply(sent, sent.key == "k1" ? Result::kCompareFailed : Result::kOk, 64);
  }
  ASSERT_TRUE(is_done_ && bulk_->status().ok());
  EXPECT_TRUE(list.results[0].value().status.ok());
  EXPECT_TRUE(absl::IsFailedPrecondition(list.results[1].value().status));
}

TEST_F(BulkWriteTest, DeletesAmongPutsPassAFullPool) {
  List list(OperationType::kPut, 4);
  list.writes[1].type = list.writes[3].type = OperationType::kDelete;
  Start(&list);
  const std::vector<SentRequest> sent = Take();
  ASSERT_EQ(sent.size(), 2u);
  EXPECT_EQ(WrittenKeys(sent[1]), (std::vector<std::string>{"k1", "k3"}));
  fabric_.Reply(sent[0],
                {.result = Result::kResourceExhausted,
                 .epoch = 1,
                 .detail = static_cast<uint32_t>(wire::Reason::kPoolFull)});
  Acknowledge({sent[1]});
  ASSERT_TRUE(is_done_ && absl::IsResourceExhausted(bulk_->status()));
  EXPECT_EQ(list.Outcomes(), (Counts{{WriteOutcome::kApplied, 2},
                                     {WriteOutcome::kNotApplied, 2}}));
}

TEST_F(BulkWriteTest, KeysThatASplitHasPartedGoAlone) {
  List list(OperationType::kPut, 20);
  Start(&list);
  const SentRequest batch = TakeOne();
  SplitInto(2);
  Reply(batch, Result::kMoved);
  const std::vector<SentRequest> sent = Take();
  EXPECT_EQ(sent.size(), 20u);
  Acknowledge(sent);
  EXPECT_TRUE(is_done_ && bulk_->status().ok());
}

TEST_F(BulkWriteTest, BatchInDoubtIsOnlyRetriedUnderItsNumber) {
  List list(OperationType::kDelete, 2);
  Start(&list);
  const SentRequest first = TakeOne();
  Reply(first, Result::kEpochEnded);
  const SentRequest retry = TakeRetry();
  EXPECT_EQ(retry.header.request, first.header.request);
  // The value is lost, and may be that of the first attempt.
  Reply(retry, Result::kDataLoss);
  EXPECT_TRUE(Take().empty());
  ASSERT_TRUE(is_done_);
  EXPECT_EQ(list.Outcomes(), (Counts{{WriteOutcome::kUnknown, 2}}));
}

TEST_F(BulkWriteTest, TimeoutCountsFromEachWritesStart) {
  List list(OperationType::kPut, 4 * BulkWrite::kMaxKeys);
  Start(&list);
  const int64_t start_ns = clock_.NowNs();
  for (auto sent = Take(); !sent.empty(); sent = Take()) {
    Advance(2 * kSecond);
    Acknowledge(sent);
  }
  EXPECT_GT(clock_.NowNs() - start_ns, 5 * kSecond);
  EXPECT_TRUE(is_done_ && bulk_->status().ok()) << bulk_->status();
}

TEST_F(BulkWriteTest, OutageEndsTheCallAfterOneTimeout) {
  List list(OperationType::kPut, 3 * BulkWrite::kMaxKeys);
  Start(&list);
  const std::vector<SentRequest> sent = Take();
  const size_t applied = WrittenKeys(sent[0]).size();
  const size_t started = KeysIn(sent);
  Acknowledge({sent[0]});
  Advance(5 * kSecond);
  ASSERT_TRUE(is_done_);
  EXPECT_TRUE(absl::IsDeadlineExceeded(bulk_->status()));
  EXPECT_EQ(list.Outcomes(),
            (Counts{{WriteOutcome::kApplied, applied},
                    {WriteOutcome::kUnknown, started - applied},
                    {WriteOutcome::kNotApplied, list.size() - started}}));
}

TEST_F(BulkWriteTest, CallWithWrittenKeysIsNotSaidToHaveNoEffect) {
  for (const bool writes_one : {false, true}) {
    List list(OperationType::kPut, 2, 5000);
    Start(&list);
    for (const SentRequest& request : Take()) {
      const bool is_taken = writes_one && request.key == "k0";
      fabric_.Reply(
          request,
          {.result = is_taken ? Result::kOk : Result::kForbidden, .epoch = 1});
    }
    Run();
    ASSERT_TRUE(is_done_);
    EXPECT_TRUE(absl::IsPermissionDenied(bulk_->status()));
    EXPECT_EQ(WriteOutcomeOf(bulk_->status()),
              writes_one ? WriteOutcome::kUnknown : WriteOutcome::kNotApplied);
  }
}

TEST_F(BulkWriteTest, CancelBetweenTwoWindowsStartsNoMore) {
  List list(OperationType::kPut, 2 * BulkWrite::kMaxKeys);
  Start(&list);
  for (const SentRequest& request : Take()) {
    fabric_.Reply(request, {.result = Result::kOk, .epoch = 1});
  }
  bulk_->Cancel();
  core_->Cancel(this);
  Run();
  EXPECT_TRUE(Take().empty());
  ASSERT_TRUE(is_done_ && absl::IsCancelled(bulk_->status()));
  EXPECT_EQ(list.Outcomes()[WriteOutcome::kNotApplied], BulkWrite::kMaxKeys);
}

TEST_F(BulkWriteTest, AbandonedCallKnowsWhatWasNeverSent) {
  List list(OperationType::kPut, BulkWrite::kMaxKeys + 5);
  Start(&list);
  core_ = nullptr;
  bulk_->Abandon(absl::CancelledError("closed"));
  EXPECT_EQ(list.Outcomes(),
            (Counts{{WriteOutcome::kUnknown, BulkWrite::kMaxKeys},
                    {WriteOutcome::kNotApplied, 5}}));
}

}  // namespace
}  // namespace whale::client::bulk_write_test
