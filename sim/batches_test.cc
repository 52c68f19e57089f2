// Batches, typed values, key tags and waiting reads in whole clusters, at
// moments that random seeds rarely come to.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/base/batch_request.h"
#include "client/base/log_part.h"
#include "sim/cluster_fixture.h"

namespace whale::sim::batches_test {
namespace {

using client::BatchRequest;
using client::OperationResult;
using ::testing::HasSubstr;

BatchRequest Puts(const std::vector<std::string>& keys,
                  const std::string& value, bool typed = false) {
  BatchRequest batch;
  for (const std::string& key : keys) {
    batch.Write({.type = OperationType::kPut,
                 .key = key,
                 .value = value,
                 .typed = typed});
  }
  return batch;
}

class BatchesTest : public ClusterTest {
 protected:
  BatchesTest() {
    setup_.shards = 1;
    setup_.segment_bytes = 32 << 10;
    setup_.segment_slots = 12;
    setup_.network.min_delay_ns = 10 * kMicrosecond;
    setup_.network.max_delay_ns = 10 * kMicrosecond;
  }

  absl::AnyInvocable<void(OperationResult)> Keep() {
    result_.reset();
    client_->Wake();
    return [this](OperationResult result) { result_ = std::move(result); };
  }
  OperationResult Await() {
    while (!result_ && world_->RunOne(world_->now_ns() + 2 * kSecond)) {
    }
    return result_.value_or(
        OperationResult{.status = absl::InternalError("no reply")});
  }
  void Start(const BatchRequest& batch) {
    client_->core()->SubmitBatch(batch, false, 30 * kSecond, Keep());
  }
  OperationResult Commit(const BatchRequest& batch) {
    Start(batch);
    return Await();
  }
  void StartReadLog(uint64_t lsn, uint64_t wait_ms = 0) {
    client_->core()->ReadLog(0, lsn, 8 << 10, 5 * kSecond, Keep(), wait_ms);
  }
  void ExpectEverywhere(const std::string& key, const std::string& value,
                        bool typed = false) {
    for (uint32_t id = 1; id <= setup_.servers; ++id) {
      const OperationResult got = Do({.key = key, .replica = id});
      EXPECT_EQ(got.value, value) << key << " at " << id << ": " << got.status;
      EXPECT_EQ(got.typed, typed) << key << " at " << id;
    }
  }

  ClusterSetup setup_;
  std::optional<OperationResult> result_;
};

TEST_F(BatchesTest, EachMemberHasItsVersionAtEveryReplica) {
  Form(1, setup_);
  const std::string value(3000, 'v');  // too long for a message
  const BatchRequest batch = Puts({"a", "b", "c"}, value);
  const OperationResult result = Commit(batch);
  ASSERT_EQ(result.status, absl::OkStatus());
  EXPECT_EQ(result.copies, 3);
  ExpectEverywhere("c", value);
  EXPECT_EQ(Do({.key = "a"}).version, result.version + batch.offsets()[0]);
  EXPECT_EQ(Do({.key = "c"}).version, result.version + batch.offsets()[2]);
}

TEST_F(BatchesTest, RetryRunsOnceAfterCleaningARestartAndACopy) {
  Form(1, setup_);
  ASSERT_TRUE(Put("a", "old").ok());
  Start(Puts({"a", "b"}, "batch"));
  for (uint32_t server = 1; server <= setup_.servers; ++server) {
    cluster_->network().CutLink(server, client_->node());
  }
  const auto deaf = std::exchange(client_, cluster_->AddClient());
  Run(10 * kMillisecond);
  ASSERT_EQ(Get("a").value_or("absent"), "batch");
  ASSERT_TRUE(Put("a", "later").ok());
  CycleThroughPools();
  RestartAll();
  // Whichever server is primary in the end has been a learner.
  for (size_t i = 0; i < setup_.servers; ++i) {
    cluster_->CrashServer(i, false);
    cluster_->server(i).LosePool();
    cluster_->StartServer(i);
    Run(3 * kSecond);
  }
  ASSERT_FALSE(result_.has_value());
  cluster_->network().HealAllLinks();
  EXPECT_EQ(Await().status, absl::OkStatus());
  ExpectEverywhere("a", "later");
  ExpectEverywhere("b", "batch");
}

TEST_F(BatchesTest, AbsentSinceFailsOnceTheTombstoneMayBeGone) {
  Form(1, setup_);
  BatchRequest batch;
  batch.IfAbsentSince("a", Do({.key = "a"}).watermark);
  EXPECT_EQ(Commit(batch).status, absl::OkStatus());
  ASSERT_TRUE(Put("a", "came").ok());
  ASSERT_TRUE(Do({.type = OperationType::kDelete, .key = "a"}).status.ok());
  CycleThroughPools();
  EXPECT_TRUE(absl::IsFailedPrecondition(Commit(batch).status));
}

TEST_F(BatchesTest, ErrorsNameTheirCause) {
  setup_.shards = 2;
  Form(1, setup_);
  const auto error = [this](const BatchRequest& batch) {
    const absl::Status status = Commit(batch).status;
    EXPECT_TRUE(absl::IsInvalidArgument(status)) << status;
    return std::string(status.message());
  };
  EXPECT_THAT(error(Puts({"{t}a", "{t}b"}, "")), HasSubstr("--key-tags"));
  EXPECT_THAT(error(Puts({"a", "a"}, "")), HasSubstr("twice"));
  EXPECT_THAT(error(Puts({""}, "")), HasSubstr("has 0 bytes"));
  EXPECT_THAT(error(Puts({"a"}, std::string(4 << 20, 'v'))),
              HasSubstr("the limit is 4194304"));
  EXPECT_TRUE(absl::IsNotFound(Get("a").status()));
}

TEST_F(BatchesTest, OnlyBytesLimitABatch) {
  setup_.segment_bytes = 4 << 20;
  Form(1, setup_);
  std::vector<std::string> keys(20'000);
  for (size_t i = 0; i < keys.size(); ++i) keys[i] = std::to_string(i);
  const BatchRequest batch = Puts(keys, "v");
  ASSERT_EQ(Commit(batch).status, absl::OkStatus());
  ExpectEverywhere(keys.back(), "v");
  RestartAll();
  ExpectEverywhere(keys.front(), "v");
}

TEST_F(BatchesTest, TypeSurvivesANewTtlAndCleaningButNotAPut) {
  Form(1, setup_);
  ASSERT_TRUE(Commit(Puts({"a", "b"}, "1", /*typed=*/true)).status.ok());
  ASSERT_TRUE(Do({.type = OperationType::kSetLifetime,
                  .key = "a",
                  .lifetime_ms = 600'000})
                  .status.ok());
  for (const client::Operation& refused : std::vector<client::Operation>{
           {.type = OperationType::kIncrement, .key = "a", .increment = 1},
           {.type = OperationType::kAppend, .key = "a", .value = "x"},
           {.type = OperationType::kDelete, .key = "a", .if_value = "1"},
           {.type = OperationType::kPut, .key = "a", .returns_old = true}}) {
    EXPECT_TRUE(Do(refused).status.GetPayload(client::kWrongTypePayload));
  }
  ASSERT_TRUE(Put("b", "string").ok());
  CycleThroughPools();
  RestartAll();
  ExpectEverywhere("a", "1", /*typed=*/true);
  ExpectEverywhere("b", "string");
  EXPECT_GT(Do({.key = "a"}).lifetime_ms, 500'000);
}

TEST_F(BatchesTest, KeyTagsSurviveTheLossOfTheStore) {
  setup_.shards = 2;
  setup_.segment_slots = 24;
  setup_.key_tags = true;
  Form(1, setup_);
  std::vector<std::string> keys;
  for (char c = 'a'; c <= 'p'; ++c) keys.push_back(std::string("{tag}") + c);
  ASSERT_EQ(Commit(Puts(keys, "v")).status, absl::OkStatus());
  EXPECT_THAT(std::string(Commit(Puts({"{a}x", "{b}x"}, "")).status.message()),
              HasSubstr("the same tag"));
  cluster_->coordinator().Crash();
  cluster_->store().PutBack(std::nullopt);
  RestartAll();
  cluster_->coordinator().Start();
  Run(3 * kSecond);
  proto::RecoverRequest request;
  request.set_confirm(true);
  for (int i = 0; i < 100 && cluster_->store().state() == nullptr; ++i) {
    (void)cluster_->coordinator().Recover(request);
    Run(kSecond);
  }
  Run(5 * kSecond);
  client_ = cluster_->AddClient();
  for (const std::string& key : keys) ExpectEverywhere(key, "v");
}

TEST_F(BatchesTest, ReadOfTheLogWaitsForARecordOrItsTime) {
  Form(1, setup_);
  ASSERT_TRUE(Put("a", "first").ok());
  StartReadLog(0);
  const uint64_t end = Await().version + 1;
  const int64_t begin_ns = world_->now_ns();
  StartReadLog(end, /*wait_ms=*/700);
  EXPECT_EQ(Await().value, "");
  EXPECT_GE(world_->now_ns() - begin_ns, 699 * kMillisecond);
  EXPECT_LE(world_->now_ns() - begin_ns, 710 * kMillisecond);

  StartReadLog(end, /*wait_ms=*/700);
  Run(300 * kMillisecond);
  ASSERT_FALSE(result_.has_value());
  ASSERT_TRUE(Put("a", "second").ok());
  Run(kMillisecond);
  ASSERT_TRUE(result_.has_value());
  EXPECT_THAT(Await().value, HasSubstr("second"));
}

TEST_F(BatchesTest, ChangesEndBetweenBatches) {
  Form(1, setup_);
  const uint64_t head = Commit(Puts({"a", "b", "c"}, "v")).version;
  StartReadLog(head);
  const OperationResult log = Await();
  for (size_t bytes = 48; bytes <= log.value.size(); bytes += 16) {
    int changes = 0;
    client::LogPart part(head, log.version + 1);
    EXPECT_TRUE(part.Read(std::string_view(log.value).substr(0, bytes),
                          [&changes](const auto&) { ++changes; })
                    .ok());
    const bool is_all = bytes == log.value.size();
    EXPECT_EQ(changes, is_all ? 3 : 0);
    EXPECT_EQ(part.needed_bytes(), is_all ? 0 : log.value.size());
  }
}

}  // namespace
}  // namespace whale::sim::batches_test
