// Snapshots and sequences in whole clusters, beside writers, the cleaner and
// failovers.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/base/batch_request.h"
#include "client/base/snapshot_reader.h"
#include "proto/elements.h"
#include "proto/snapshot.h"
#include "sim/cluster_fixture.h"

namespace whale::sim::snapshots_test {
namespace {

using client::BatchRequest;
using client::OperationResult;
using ::testing::Each;
using ::testing::ElementsAre;

std::string Names(const std::vector<std::string>& keys) {
  std::string names;
  for (const std::string& key : keys) wire::AppendName(key, false, &names);
  return names;
}

class SnapshotsTest : public ClusterTest {
 protected:
  explicit SnapshotsTest(int64_t key_life_ns = ClusterSetup().key_life_ns) {
    ClusterSetup setup{
        .shards = 1, .segment_bytes = 32 << 10, .segment_slots = 12};
    setup.network.min_delay_ns = setup.network.max_delay_ns = 10 * kMicrosecond;
    setup.key_life_ns = key_life_ns;
    Form(1, setup);
    EXPECT_TRUE(Put("first", "v").ok());
  }

  OperationResult Await(const std::optional<OperationResult>& result) {
    client_->Wake();
    while (!result && world_->RunOne(world_->now_ns() + 2 * kSecond)) {
    }
    return result.value_or(
        OperationResult{.status = absl::InternalError("no reply")});
  }
  // Calls `between` before it asks for the second page.
  absl::StatusOr<std::string> Snapshot(
      const client::SnapshotRequest& request,
      const std::function<void()>& between = [] {}) {
    std::optional<std::pair<client::SnapshotRequest, client::Done>> next;
    absl::StatusOr<std::string> bytes = "";
    client::ReadSnapshot(
        [&](const client::SnapshotRequest& page, client::Done&& done) {
          next.emplace(page, std::move(done));
        },
        request,
        [&](const absl::StatusOr<client::SnapshotPart>& part) {
          if (part.ok()) {
            bytes->append(part->bytes);
          } else {
            bytes = part.status();
          }
          return true;
        });
    for (pages_ = 0; next; ++pages_) {
      auto [page, done] = *std::exchange(next, std::nullopt);
      if (pages_ == 1) between();
      std::optional<OperationResult> result;
      client_->core()->SubmitSnapshot(
          page, 10 * kSecond,
          [&](OperationResult&& got) { result = std::move(got); });
      done(Await(result));
    }
    return bytes;
  }
  static std::vector<std::string> ValuesIn(
      const absl::StatusOr<std::string>& snapshot) {
    if (!snapshot.ok()) return {snapshot.status().ToString()};
    std::vector<std::string> values;
    std::string_view bytes = *snapshot;
    for (std::optional<client::ValueView> found;
         client::TakeSnapshotEntry(&bytes, &found);)
      values.emplace_back(found ? found->value : "absent");
    EXPECT_EQ(bytes, "");
    return values;
  }

  void Start(const BatchRequest& batch) {
    committed_.reset();
    client_->core()->SubmitBatch(
        batch, false, 30 * kSecond,
        [this](OperationResult&& got) { committed_ = std::move(got); });
    client_->Wake();
  }
  // The number of entries that have taken effect, and the sums.
  std::vector<int64_t> AwaitNumbers() {
    const OperationResult result = Await(committed_);
    std::string_view reply = result.value;
    std::vector<int64_t> numbers;
    for (uint64_t number = 0;
         wire::TakeVarint(&reply, &number, wire::kMaxVarintBytes);) {
      numbers.push_back(numbers.empty() ? static_cast<int64_t>(number)
                                        : wire::SumOfZigzag(number));
    }
    return numbers;
  }

  const std::string long_value_ = std::string(6000, 'o');
  int pages_ = 0;
  std::optional<OperationResult> committed_;
};

TEST_F(SnapshotsTest, LaterPagesKeepTheMomentBesideWritersAndTheCleaner) {
  const std::vector<std::string> keys = {"a", "b", "c", "d"};
  PutAll(keys, long_value_);
  const auto values = ValuesIn(Snapshot({.names = Names(keys)}, [&] {
    PutAll(keys, "new");
    CycleThroughPools();
  }));
  EXPECT_EQ(pages_, 2);
  EXPECT_EQ(values, std::vector(4, long_value_));
  EXPECT_THAT(ValuesIn(Snapshot({.names = Names({"a", "none", "a"})})),
              ElementsAre("new", "absent", "new"));
}

// An idle client loses its connection when its ticket ends.
class IdleSnapshotsTest : public SnapshotsTest {
 protected:
  IdleSnapshotsTest() : SnapshotsTest(/*key_life_ns=*/600 * kSecond) {}
};

TEST_F(IdleSnapshotsTest, ItEndsWithItsEpochOrItsClientsSilence) {
  PutAll({"a", "b"}, long_value_);
  const std::string names = Names({"a", "b"});
  EXPECT_EQ(Snapshot({.names = names}, [this] { Run(5 * kSecond); }).status(),
            absl::OkStatus());
  EXPECT_TRUE(absl::IsAborted(
      Snapshot({.names = names}, [this] { Run(11 * kSecond); }).status()));
  EXPECT_TRUE(absl::IsAborted(
      Snapshot({.names = names}, [this] { RestartAll(); }).status()));
}

TEST_F(SnapshotsTest, KeysThatHaveExpiredByTheClockAreAbsent) {
  for (const bool of_prefix : {false, true}) {
    PutAll({"brief"}, "v", /*lifetime_ms=*/20);
    Run(25 * kMillisecond);
    if (of_prefix) {
      EXPECT_EQ(Snapshot({.flags = wire::kOfPrefix, .shards = 1}).value_or(""),
                Names({"first"}));
    } else {
      EXPECT_THAT(ValuesIn(Snapshot({.names = Names({"first", "brief"})})),
                  ElementsAre("v", "absent"));
    }
  }
}

TEST_F(SnapshotsTest, RequestsBeyondTheLimitsAreRefused) {
  PutAll({"a"}, long_value_);
  EXPECT_TRUE(absl::IsOutOfRange(
      Snapshot({.names = Names(std::vector<std::string>(12'000, "a"))})
          .status()));
  EXPECT_TRUE(absl::IsInvalidArgument(
      Snapshot({.names = Names({"a"}) + "\7"}).status()));
  EXPECT_TRUE(absl::IsFailedPrecondition(
      Snapshot({.flags = wire::kOfPrefix, .shards = 2}).status()));
  EXPECT_TRUE(absl::IsOutOfRange(
      Snapshot({.names = Names({"a"}), .max_value_bytes = 5999}).status()));
  EXPECT_TRUE(absl::IsAborted(Snapshot({.id = 77}).status()));
}

TEST_F(SnapshotsTest, SequenceKeepsItsOrderAndTtlsAndStopsAtAnError) {
  PutAll({"ttl"}, "5", /*lifetime_ms=*/60'000);
  BatchRequest sequence(/*is_sequence=*/true);
  sequence.Increment("n", -3);
  sequence.Increment("ttl", 1);
  sequence.Write({.type = OperationType::kPut,
                  .key = "n",
                  .value = "10",
                  .lifetime_ms = 9000});
  sequence.Increment("n", 1);
  sequence.Increment("ttl", 1);
  sequence.Increment("first", 1);
  sequence.Write({.type = OperationType::kPut, .key = "n", .value = "late"});
  Start(sequence);
  EXPECT_THAT(AwaitNumbers(), ElementsAre(5, -3, 6, 11, 7));
  for (const uint32_t replica : {1, 2, 3}) {
    const OperationResult n = Do({.key = "n", .replica = replica});
    EXPECT_EQ(n.value, "11");
    EXPECT_NEAR(n.lifetime_ms, 9000, 500);
    const OperationResult ttl = Do({.key = "ttl", .replica = replica});
    EXPECT_EQ(ttl.value, "7");
    EXPECT_NEAR(ttl.lifetime_ms, 60'000, 500);
  }
  sequence.Clear();
  sequence.Increment("n", INT64_MAX);
  Start(sequence);
  EXPECT_TRUE(absl::IsFailedPrecondition(Await(committed_).status));
  sequence.IfVersion("n", 0);
  Start(sequence);
  EXPECT_TRUE(absl::IsInvalidArgument(Await(committed_).status));
}

TEST_F(SnapshotsTest, SequenceEndsWhereItsReplyIsFull) {
  BatchRequest sequence(/*is_sequence=*/true);
  for (int i = 0; i < 200; ++i)
    sequence.Increment(absl::StrCat("n", i), INT64_MIN);
  Start(sequence);
  const std::vector<int64_t> numbers = AwaitNumbers();
  ASSERT_EQ(numbers.size(), 103u);
  EXPECT_EQ(numbers[0], 102);
  EXPECT_THAT(std::vector(numbers.begin() + 1, numbers.end()), Each(INT64_MIN));
  EXPECT_EQ(Get("n101").value_or("absent"), absl::StrCat(INT64_MIN));
  EXPECT_EQ(Get("n102").value_or("absent"), "absent");
}

TEST_F(SnapshotsTest, RetryGetsItsSumsAfterCleaningARestartAndACopy) {
  BatchRequest sequence(/*is_sequence=*/true);
  sequence.Increment("a", 4);
  sequence.Increment("b", 5);
  Start(sequence);
  for (const uint32_t server : {1, 2, 3})
    cluster_->network().CutLink(server, client_->node());
  const auto deaf = std::exchange(client_, cluster_->AddClient());
  Run(10 * kMillisecond);
  ASSERT_EQ(Get("a").value_or("absent"), "4");
  ASSERT_TRUE(Put("a", "later").ok());
  CycleThroughPools();
  RestartAll();
  for (size_t i = 0; i < 3; ++i) {
    cluster_->CrashServer(i, false);
    cluster_->server(i).LosePool();
    cluster_->StartServer(i);
    Run(3 * kSecond);
  }
  ASSERT_FALSE(committed_.has_value());
  cluster_->network().HealAllLinks();
  EXPECT_THAT(AwaitNumbers(), ElementsAre(2, 4, 5));
  EXPECT_EQ(Get("b").value_or("absent"), "5");
}

TEST_F(SnapshotsTest, ReaderOfAKeyNeitherBeginsNorEndsItsHold) {
  const uint64_t old_version = Do({.key = "first"}).version;
  ASSERT_TRUE(Put("first", "w").ok());
  const auto writer = cluster_->AddClient();
  const auto send = [this](uint64_t version, const char* written) {
    BatchRequest batch;
    batch.IfVersion("first", version);
    batch.Write({.type = OperationType::kPut, .key = written, .value = "v"});
    Start(batch);
    return Await(committed_).status.ok();
  };
  const auto put_waits = [&] {
    const auto is_done = std::make_shared<bool>();
    writer->Submit({.type = OperationType::kPut, .key = "first", .value = "x"},
                   [is_done](const OperationResult&) { *is_done = true; });
    Run(5 * kMillisecond);
    return !*is_done;
  };
  put_waits();  // it connects
  Run(kSecond);
  ASSERT_FALSE(send(old_version, "report"));
  EXPECT_FALSE(put_waits());
  ASSERT_FALSE(send(old_version, "first"));
  ASSERT_TRUE(send(Do({.key = "first"}).version, "report"));
  EXPECT_TRUE(put_waits());
}

TEST_F(SnapshotsTest, QuickReaderOfABusyKeyGetsItsTurnAndASlowOneNone) {
  const auto writer = cluster_->AddClient();
  const auto unfinished_puts = std::make_shared<int>();
  // Each try reads the key, sees a put of it start, and writes another key.
  const auto tries_until_commit = [&](int64_t work_ns) {
    for (int tries = 1; tries < 10; ++tries) {
      BatchRequest batch;
      batch.IfVersion("first", Do({.key = "first"}).version);
      batch.Write({.type = OperationType::kPut, .key = "report", .value = "v"});
      ++*unfinished_puts;
      writer->Submit(
          {.type = OperationType::kPut, .key = "first", .value = "x"},
          [unfinished_puts](const OperationResult&) { --*unfinished_puts; });
      Run(2 * kMillisecond);
      const bool is_held = *unfinished_puts > 0;
      Run(work_ns);
      Start(batch);
      if (Await(committed_).status.ok() || is_held) return tries;
    }
    return 0;
  };
  writer->Submit({.type = OperationType::kPut, .key = "connects", .value = "x"},
                 [](const OperationResult&) {});
  Run(kSecond);
  EXPECT_EQ(tries_until_commit(/*work_ns=*/kMillisecond), 5);
  EXPECT_TRUE(committed_->status.ok());
  Run(2 * kMillisecond);
  EXPECT_EQ(*unfinished_puts, 0);
  EXPECT_EQ(tries_until_commit(/*work_ns=*/100 * kMillisecond), 0);
}

}  // namespace
}  // namespace whale::sim::snapshots_test
