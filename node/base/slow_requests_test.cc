#include "node/base/slow_requests.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "primary/wait_reason.h"

namespace whale::node::slow_requests_test {
namespace {

using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr int64_t kMs = 1'000'000;
constexpr ShardId kShard(3);
constexpr Wait kWindow{WaitStage::kWindow, ServerId(3)};
constexpr Wait kCommit{WaitStage::kCommit, ServerId(2)};
constexpr Wait kReplicas{WaitStage::kReplicas, ServerId(3)};

TEST(WaitStages, BeginWithTheReasonsOfWriteWaits) {
  for (size_t i = 0; i < primary::kWaitReasonNames.size(); ++i) {
    EXPECT_EQ(kWaitStageNames[i], primary::kWaitReasonNames[i]);
  }
}

TEST(WaitHistory, EachWriteHasTheStagesOfItsOwnPosition) {
  WaitHistory history;
  history.Add(0, 300 * kMs, {Lsn(200), Lsn(100), kWindow, kCommit, kReplicas});
  history.Add(300 * kMs, 400 * kMs, {Lsn(300), Lsn(200), {}, kCommit});
  EXPECT_EQ(history.Longest({0, Lsn(50)}), kReplicas);
  EXPECT_EQ(history.Longest({0, Lsn(150)}), kCommit);
  EXPECT_EQ(history.Longest({0, Lsn(250)}), kWindow);
  EXPECT_EQ(history.Longest({250 * kMs, Lsn(250)}), kCommit);
  EXPECT_EQ(history.Longest({0, Lsn(250), 280 * kMs}).stage, WaitStage::kValue);
  EXPECT_FALSE(history.Longest({400 * kMs, Lsn(250)}));
  EXPECT_FALSE(history.Longest({0}));
}

TEST(WaitHistory, PacingIsBlamedOnlyWhileWritesCommit) {
  constexpr Wait kPacing{WaitStage::kPacing, ServerId(2)};
  for (const uint64_t step : {0, 16}) {
    WaitHistory history;
    for (int64_t i = 0; i < 1000; ++i) {
      const Lsn committed(16 + step * static_cast<uint64_t>(i));
      history.Add(i * kMs, (i + 1) * kMs,
                  {committed + 64, committed, kPacing, kCommit});
    }
    EXPECT_EQ(history.Longest({0, kMaxLsn}), step == 0 ? kCommit : kPacing);
  }
}

TEST(SlowRequests, EachCauseHasItsOwnLimitAndAllRequestsCount) {
  std::vector<std::string> lines;
  ServerOptions options;
  options.warn = [&lines](std::string_view line) { lines.emplace_back(line); };
  Counters counters;
  SlowRequests slow(&options, &counters);
  slow.HistoryOf(kShard).Add(0, 60'000 * kMs,
                             {Lsn(200), Lsn(100), kWindow, kCommit});
  const auto write = [&slow](uint64_t lsn, int64_t at_ms) {
    slow.OnReply(kShard, {0, Lsn(lsn)}, SlowRequests::RequestId(), at_ms * kMs);
  };
  for (int i = 0; i < 100; ++i) write(150, 500);
  EXPECT_THAT(slow.Recurring(500 * kMs), IsEmpty());
  write(250, 600);
  write(150, 10'400);
  write(150, 10'500);
  EXPECT_THAT(lines,
              ElementsAre(EndsWith("server 2 (commit)"), EndsWith("(window)"),
                          HasSubstr("took 10500 ms")));
  EXPECT_EQ(counters.slow_requests[static_cast<size_t>(WaitStage::kCommit)],
            102U);
}

}  // namespace
}  // namespace whale::node::slow_requests_test
