// A watch that starts from a stored position misses and repeats nothing.
#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/base/batch_request.h"
#include "client/readers/watcher.h"
#include "sim/applications/application_fixture.h"
#include "tests/support/test_size.h"

namespace whale::sim::watch_resume_test {
namespace {

// The values of each key, in order.
using Values = std::map<std::string, std::vector<std::string>>;

class WatchResumeTest : public ApplicationTest {
 protected:
  void Kill() {
    watcher_.reset();
    consumer_.reset();
  }
  // A new process continues at `position_`.
  absl::Status Restart(const std::string& prefix = "in/") {
    Kill();
    consumer_ = Connect();
    watcher_ = std::make_shared<client::Watcher>(
        consumer_->node->core(), &consumer_->reads,
        WatchOptions{.prefix = prefix, .position = position_});
    absl::Status begun;
    bool has_begun = false;
    watcher_->Begin([&](const absl::Status& status) {
      begun = status;
      has_begun = true;
    });
    EXPECT_TRUE(RunUntil([&] { return has_begun; }, 10 * kSecond));
    if (begun.ok()) position_ = watcher_->position();
    return begun;
  }
  absl::StatusOr<WatchResult> Next(int64_t wait_ns) {
    bool has_ended = false;
    watcher_->Wait(wait_ns, [&](const absl::Status&) { has_ended = true; });
    consumer_->node->Wake();
    EXPECT_TRUE(RunUntil([&] { return has_ended; }, wait_ns + kSecond));
    // The replies of the other shards pile up meanwhile.
    Run(2 * kMillisecond);
    return watcher_->Pop();
  }
  // Handles the next result. It may die at any change.
  void Consume(double death_chance) {
    const absl::StatusOr<WatchResult> result = Next(50 * kMillisecond);
    ASSERT_TRUE(result.ok()) << result.status();
    size_t unhandled = result->changes.size();
    bool is_in_batch = false;
    for (const Change& change : result->changes) {
      if (world_->random().Chance(death_chance / 4)) break;
      seen_[change.key].push_back(change.value.value_or(""));
      is_in_batch = change.batch_continues;
      --unhandled;
    }
    deaths_in_batches_ += is_in_batch ? 1 : 0;
    position_ = watcher_->position(unhandled);
    if (unhandled > 0 || world_->random().Chance(death_chance)) {
      ASSERT_EQ(Restart(), absl::OkStatus());
    }
  }

  // A batch of one to three keys for each of some tags.
  void Write() {
    size_t left = 4;
    const uint64_t first_tag = world_->random().Below(8);
    for (uint64_t tag = first_tag; tag < first_tag + 4; ++tag) {
      const std::string value = absl::StrCat(++writes_);
      const auto done = [&](const client::OperationResult& result) {
        EXPECT_EQ(result.status, absl::OkStatus());
        --left;
      };
      const uint64_t keys = 1 + world_->random().Below(3);
      client::BatchRequest batch;
      std::string key;
      for (uint64_t i = 0; i < keys; ++i) {
        key = absl::StrCat("in/{", tag, "}", i);
        batch.Write({.type = OperationType::kPut, .key = key, .value = value});
        written_[key].push_back(value);
      }
      if (keys == 1) {
        client_->Submit({.type = OperationType::kPut,
                         .key = key,
                         .value = value,
                         .timeout_ns = 60 * kSecond},
                        done);
      } else {
        client_->core()->SubmitBatch(batch, false, 60 * kSecond, done);
      }
    }
    client_->Wake();
    ASSERT_TRUE(RunUntil([&] { return left == 0; }, 61 * kSecond));
  }
  void WriteAndConsume() {
    Write();
    for (uint64_t i = world_->random().Below(6); i > 0; --i) Consume(0.4);
    Run(50 * kMillisecond);
  }

  void RunSeed(uint64_t seed) {
    Kill();
    FormShipped(seed);
    position_.clear();
    seen_.clear();
    written_.clear();
    ASSERT_EQ(Restart(), absl::OkStatus());
    for (int i = 0; i < 5; ++i) WriteAndConsume();
    BeginSplit(3);
    // With an odd seed, the consumer is down for the whole split.
    for (int i = 0; i < 300 && Shards() < 3 && !HasFailure(); ++i) {
      seed % 2 == 0 ? WriteAndConsume() : Write();
      Run(100 * kMillisecond);
    }
    ASSERT_EQ(Shards(), 3U);
    for (int i = 0; i < 30 && !HasFailure(); ++i) {
      if (i == 15) CrashPrimary(static_cast<int>(seed % 3));
      WriteAndConsume();
    }
    for (int i = 0; i < 1000 && seen_ != written_ && !HasFailure(); ++i) {
      Consume(0.2);
    }
    Consume(0);
    EXPECT_EQ(seen_, written_);
  }

  void ExpectEnd(const char* cause) {
    ASSERT_EQ(Restart(), absl::OkStatus());
    const absl::Status status = Next(20 * kSecond).status();
    EXPECT_TRUE(absl::IsOutOfRange(status)) << status;
    EXPECT_TRUE(absl::StrContains(status.message(), cause)) << status;
  }

  std::unique_ptr<Application> consumer_;
  std::shared_ptr<client::Watcher> watcher_;
  std::string position_;
  Values seen_, written_;
  int writes_ = 0;
  int deaths_in_batches_ = 0;
};

TEST_F(WatchResumeTest, KilledConsumerSeesEachChangeOnce) {
  const int seeds = SampleOrFull(4, 200);
  for (int seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE(absl::StrCat("seed ", seed));
    RunSeed(seed);
  }
  EXPECT_GT(deaths_in_batches_, 0);
}

TEST_F(WatchResumeTest, QuietPositionSurvivesCleaningOnlyIfItIsStoredAgain) {
  FormShipped(1);
  ASSERT_EQ(Restart(), absl::OkStatus());
  const std::string first = position_;
  for (int round = 0; round < 30; ++round) {
    for (int i = 0; i < 50; ++i) {
      ASSERT_TRUE(Put("other", std::string(4000, 'v')).ok());
    }
    ASSERT_TRUE(Next(1100 * kMillisecond).ok());
    position_ = watcher_->position();
  }
  ASSERT_TRUE(Put("in/key", "value").ok());
  ASSERT_EQ(Restart(), absl::OkStatus());
  Consume(0);
  EXPECT_EQ(seen_, (Values{{"in/key", {"value"}}}));
  position_ = first;
  ExpectEnd("has missed changes");
}

// The same seed gives the same cluster, as a snapshot would.
TEST_F(WatchResumeTest, PositionOfAnotherHistoryEndsTheWatch) {
  FormShipped(1);
  ASSERT_TRUE(Put("in/key", "old").ok());
  ASSERT_EQ(Restart(), absl::OkStatus());
  for (const int writes : {0, 3}) {
    Kill();
    FormShipped(1);
    for (int i = 0; i < writes; ++i) ASSERT_TRUE(Put("in/key", "new").ok());
    ExpectEnd("put back to an earlier state");
  }
}

TEST_F(WatchResumeTest, PositionOfOtherKeysOrAnotherClusterIsRefused) {
  FormShipped(1);
  ASSERT_EQ(Restart(), absl::OkStatus());
  EXPECT_TRUE(absl::IsInvalidArgument(Restart("other/")));
  client::WatchPosition foreign = client::ParsePosition(position_).value();
  foreign.cluster_uuid[0] ^= 1;
  position_ = client::PositionText(foreign);
  EXPECT_TRUE(absl::IsFailedPrecondition(Restart()));
}

}  // namespace
}  // namespace whale::sim::watch_resume_test
