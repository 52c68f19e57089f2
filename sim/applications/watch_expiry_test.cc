// A watch with expiry ends equal to the store, and calls no live key expired.
#include <gtest/gtest.h>

#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/readers/watcher.h"
#include "sim/applications/application_fixture.h"
#include "tests/support/test_size.h"

namespace whale::sim::watch_expiry_test {
namespace {

// The version and value of each key.
using Contents = std::map<std::string, std::pair<uint64_t, std::string>>;

struct Written {
  int64_t alive_until_ns = 0;  // at least
  int64_t acknowledged_ns = 0;
};

class WatchExpiryTest : public ApplicationTest {
 protected:
  void FormCache(uint64_t seed) {
    watcher_.reset();
    consumer_.reset();
    written_.clear();
    expiries_.clear();
    ClusterSetup setup{.shards = 1,
                       .segment_bytes = 64 << 10,
                       .segment_slots = 64,
                       .ring_slots = 64,
                       .max_drift_ppm = 5000};
    Prng random(seed);
    UseShippedDefaults(random, &setup);
    setup.evicts = true;
    Form(seed, setup);
    Run(kSecond);
    consumer_ = Connect();
  }

  void StartMirror() {
    mirror_.clear();
    marks_ = 0;
    watcher_ = std::make_shared<client::Watcher>(
        consumer_->node->core(), &consumer_->reads,
        WatchOptions{.prefix = "in/", .with_expiry = true});
    bool has_ended = false;
    watcher_->Begin([&](const absl::Status&) { has_ended = true; });
    consumer_->node->Wake();
    ASSERT_TRUE(RunUntil([&] { return has_ended; }, 60 * kSecond));
  }
  void Follow(int64_t for_ns) {
    const int64_t end_ns = world_->now_ns() + for_ns;
    while (world_->now_ns() < end_ns && !HasFailure()) {
      bool has_ended = false;
      watcher_->Wait(end_ns - world_->now_ns(),
                     [&](const absl::Status&) { has_ended = true; });
      consumer_->node->Wake();
      ASSERT_TRUE(RunUntil([&] { return has_ended; }, for_ns + kSecond));
      const absl::StatusOr<WatchResult> result = watcher_->Pop();
      if (!result.ok()) {  // it has not begun, or the log was cleaned
        ++restarts_;
        StartMirror();
        continue;
      }
      stalls_ += result->stalled.ok() ? 0 : 1;
      for (const Change& change : result->changes) Apply(change);
    }
  }
  void Apply(const Change& change) {
    if (change.synced) {
      EXPECT_EQ(++marks_, 1);
      return;
    }
    const uint64_t known = mirror_[change.key].first;
    if (change.expired) {
      EXPECT_EQ(change.version, known) << change.key;
      expiries_.emplace_back(change, world_->now_ns());
    } else {
      EXPECT_GT(change.version, known) << change.key;
    }
    if (change.value.has_value()) {
      mirror_[change.key] = {change.version, change.value.value_or("")};
    } else {
      mirror_.erase(change.key);
      evictions_ += change.key.starts_with("in/old") ? 1 : 0;
    }
  }

  // Does not wait.
  void Write(OperationType type, const std::string& key, int64_t ttl_ms = 0,
             size_t value_bytes = 8) {
    std::string value = absl::StrCat(++writes_);
    value.resize(type == OperationType::kPut ? value_bytes : 0, '.');
    // A TTL may be 3 % short, and the clocks of two primaries differ a little.
    const int64_t alive_until_ns =
        ttl_ms == 0
            ? INT64_MAX
            : world_->now_ns() + (ttl_ms * 97 / 100 - 10) * kMillisecond;
    ++unfinished_;
    client_->Submit(
        {.type = type,
         .key = key,
         .value = value,
         .lifetime_ms = ttl_ms,
         .timeout_ns = 60 * kSecond},
        [this, key, alive_until_ns](const client::OperationResult& result) {
          --unfinished_;
          if (result.status.ok() && key.starts_with("in/")) {
            written_[key][result.version] = {alive_until_ns, world_->now_ns()};
          }
        });
  }
  void RandomRound() {
    Prng& random = world_->random();
    for (int i = 0; i < 6; ++i) {
      const std::string key = absl::StrCat("in/", random.Below(40));
      const int64_t ttl_ms = random.Chance(0.15) ? 0 : world_->Between(1, 1500);
      if (random.Chance(0.15)) {
        Write(OperationType::kDelete, key);
      } else {
        Write(random.Chance(0.4) ? OperationType::kSetLifetime
                                 : OperationType::kPut,
              key, ttl_ms);
      }
    }
    if (random.Chance(0.03)) StartMirror();
    if (random.Chance(0.3)) {
      // After a pause, gets are due at once. So their replies are lost.
      Run(world_->Between(0, 300 * kMillisecond));
      Follow(world_->Between(1, 30 * kMicrosecond));
      cluster_->network().KillConnectionsOf(consumer_->node->node());
    }
    Follow(world_->Between(1, 200 * kMillisecond));
  }

  void CheckEnd() {
    while (unfinished_ > 0 && !HasFailure()) Follow(100 * kMillisecond);
    Follow(4 * kSecond);
    Contents stored;
    for (const auto& [key, versions] : written_) {
      const client::OperationResult got = Do(OperationType::kGet, key, "");
      ASSERT_TRUE(got.status.ok() || absl::IsNotFound(got.status))
          << got.status;
      if (got.status.ok()) stored[key] = {got.version, got.value};
    }
    EXPECT_EQ(mirror_, stored);
    EXPECT_EQ(marks_, 1);
    for (const auto& [change, reported_ns] : expiries_) {
      const std::map<uint64_t, Written>& versions = written_[change.key];
      const auto write = versions.find(change.version);
      ASSERT_NE(write, versions.end()) << change.key;
      const int64_t alive_until_ns = write->second.alive_until_ns;
      EXPECT_GE(reported_ns, alive_until_ns) << change.key << " was alive";
      if (const auto next = std::next(write); next != versions.end()) {
        EXPECT_GE(next->second.acknowledged_ns, alive_until_ns)
            << change.key << " was renewed or deleted in time";
      }
    }
  }

  void RunSeed(uint64_t seed) {
    FormCache(seed);
    for (int i = 0; i < 300; ++i) {
      Write(OperationType::kPut, absl::StrCat("in/old", i), i % 2 * 3'600'000);
    }
    Run(world_->Between(0, 5 * kMillisecond));
    StartMirror();
    for (int i = 0; i < 10; ++i) RandomRound();
    BeginSplit(3);
    for (int i = 0; i < 500 && Shards() < 3 && !HasFailure(); ++i)
      RandomRound();
    ASSERT_EQ(Shards(), 3U);
    const size_t crashed = CrashPrimary(static_cast<int>(seed % 3));
    for (int i = 0; i < 20; ++i) RandomRound();
    cluster_->StartServer(crashed);
    for (int i = 0; i < 10; ++i) RandomRound();
    CheckEnd();
    for (int i = 0; i < 1200; ++i) {
      Write(OperationType::kPut, absl::StrCat("filler", i), 0, 4000);
      Follow(kMillisecond);
      if (i % 60 == 0) RandomRound();
    }
    CheckEnd();
    EXPECT_GT(expiries_.size(), 20U);
  }

  std::unique_ptr<Application> consumer_;
  std::shared_ptr<client::Watcher> watcher_;
  Contents mirror_;
  std::map<std::string, std::map<uint64_t, Written>> written_;  // by version
  std::vector<std::pair<Change, int64_t>> expiries_;  // and when they came
  int marks_ = 0, stalls_ = 0, restarts_ = 0, evictions_ = 0;
  int writes_ = 0, unfinished_ = 0;
};

TEST_F(WatchExpiryTest, MirrorFollowsTheStoreThroughAllFaults) {
  const int seeds = SampleOrFull(4, 200);
  for (int seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE(absl::StrCat("seed ", seed));
    RunSeed(seed);
  }
  EXPECT_GT(evictions_, 0);
  EXPECT_LE(restarts_, seeds);  // a new watch would hide a wrong mirror
}

TEST_F(WatchExpiryTest, WatchThatIsCutOffWaitsForTheTruth) {
  FormCache(1);
  StartMirror();
  Write(OperationType::kPut, "in/renewed", 1000);
  Write(OperationType::kPut, "in/dead", 1000);
  Follow(300 * kMillisecond);
  for (uint32_t server = 1; server <= 3; ++server) {
    cluster_->network().CutLink(server, consumer_->node->node());
  }
  Write(OperationType::kSetLifetime, "in/renewed", 60'000);
  Follow(8 * kSecond);
  cluster_->network().HealAllLinks();
  CheckEnd();
  EXPECT_EQ(expiries_.size(), 1U);
  EXPECT_GT(stalls_, 0);
  EXPECT_EQ(restarts_, 0);
}

TEST_F(WatchExpiryTest, DeleteThatTheFeedHasYetToBringIsNoExpiry) {
  FormCache(1);
  StartMirror();
  Write(OperationType::kPut, "in/deleted", 1000);
  Follow(100 * kMillisecond);
  for (int i = 0; i < 60; ++i) Write(OperationType::kPut, "in/busy", 0, 4000);
  Run(300 * kMillisecond);
  Write(OperationType::kDelete, "in/deleted");
  Run(kSecond);
  CheckEnd();
  EXPECT_EQ(restarts_, 0);
}

TEST_F(WatchExpiryTest, ExpiryDoesNotWaitForTheLongPoll) {
  FormCache(1);
  StartMirror();
  for (int i = 0; i < 8; ++i) {
    Write(OperationType::kPut, absl::StrCat("in/", i), 200 + 150 * i);
  }
  Follow(100 * kMillisecond);
  for (size_t left = 8; left > 0; --left) {
    EXPECT_EQ(mirror_.size(), left);
    Follow(150 * kMillisecond);
  }
  Write(OperationType::kPut, "in/new");
  Follow(20 * kMillisecond);
  EXPECT_TRUE(mirror_.contains("in/new"));
  CheckEnd();
}

}  // namespace
}  // namespace whale::sim::watch_expiry_test
