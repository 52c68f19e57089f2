// Copies of a client from one memory snapshot never take each other's writes
// for retries, and need no coordinator to part.
#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "sim/applications/application_fixture.h"

namespace whale::sim::copies_test {
namespace {

class CopiesTest : public ApplicationTest {
 protected:
  // The original has a session and a connection, and the counter is 1.
  void Begin(uint64_t seed) {
    copies_.clear();
    sums_.clear();
    unknown_ = 0;
    FormShipped(seed);
    Increment(*client_);
    Await();
  }
  void TakeSnapshot(size_t copies) {
    for (size_t i = 0; i < copies; ++i) {
      copies_.emplace_back(cluster_->AddClient())->BecomeCopyOf(*client_);
    }
  }
  void Increment(ClientNode& node) {
    ++in_flight_;
    node.Submit({.type = OperationType::kIncrement, .key = "n", .increment = 1},
                [this](const client::OperationResult& result) {
                  --in_flight_;
                  if (!result.status.ok()) {
                    ++unknown_;
                    return;
                  }
                  EXPECT_TRUE(sums_.insert(result.value).second)
                      << "two increments have returned " << result.value;
                });
  }
  void Await() {
    ASSERT_TRUE(RunUntil([this] { return in_flight_ == 0; }, 10 * kSecond));
  }
  size_t Counter() { return std::stoul(Get("n").value_or("0")); }

  std::vector<std::shared_ptr<ClientNode>> copies_;
  std::set<std::string> sums_;  // of the increments that have succeeded
  size_t unknown_ = 0;
  size_t in_flight_ = 0;
};

TEST_F(CopiesTest, HundredWriteInTurn) {
  Begin(1);
  TakeSnapshot(100);
  for (auto& copy : copies_) {
    Increment(*copy);
    Await();
    copy.reset();
  }
  EXPECT_EQ(unknown_, 0U);
  EXPECT_EQ(Counter(), 101U);
}

TEST_F(CopiesTest, HundredWriteAtOnceWithoutACoordinator) {
  Begin(2);
  ServerNode& primary =
      cluster_->server(cluster_->coordinator().map()->shards(0).members(0) - 1);
  TakeSnapshot(100);
  cluster_->coordinator().Crash();
  for (int round = 0; round < 3; ++round) {
    for (const auto& copy : copies_) Increment(*copy);
    Await();
  }
  EXPECT_EQ(unknown_, 0U);
  EXPECT_EQ(sums_.size(), 301U);
  EXPECT_EQ(primary.server()->counters().connections, 100U);
}

TEST_F(CopiesTest, RetriesAfterAFailoverFindOnlyTheirOwnOutcomes) {
  size_t unknown = 0;
  for (int64_t crash_us = 0; crash_us < 400; crash_us += 20) {
    SCOPED_TRACE(crash_us);
    Begin(3 + crash_us);
    TakeSnapshot(3);
    // Each copy has a connection before its write, so that all three are sent.
    for (const auto& copy : copies_)
      copy->Submit({.key = "n"}, [](const auto&) {});
    Run(10 * kMillisecond);
    for (const auto& copy : copies_) Increment(*copy);
    Run(crash_us * kMicrosecond);
    CrashPrimary();
    Await();
    const size_t counter = Counter();
    EXPECT_GE(counter, sums_.size());
    EXPECT_LE(counter, sums_.size() + unknown_);
    unknown += unknown_;
  }
  EXPECT_GT(unknown, 0U) << "no retry has met the write of a copy";
}

// The first hello of each copy closes the original's connection.
TEST_F(CopiesTest, HundredReconnectionsCostNoWrite) {
  Begin(4);
  for (int i = 0; i < 100; ++i) {
    TakeSnapshot(1);
    copies_.back()->Submit({.key = "n"}, [](const auto&) {});
    Run(i * 5 * kMicrosecond);
    Increment(*client_);
    Await();
    Run(10 * kMillisecond);
    copies_.clear();
    ASSERT_TRUE(Get("n").ok());
  }
  EXPECT_EQ(unknown_, 0U);
  EXPECT_EQ(Counter(), 101U);
}

}  // namespace
}  // namespace whale::sim::copies_test
