#include "bench/verify/findings.h"

#include <gtest/gtest.h>

namespace whale::bench::verify::findings_test {
namespace {

using checkers::Answer;
using checkers::Operation;

Operation Put(const std::string& value, int64_t from_ms, int64_t until_ms) {
  return {.type = checkers::OperationType::kPut,
          .answer = Answer::kOk,
          .key = "k",
          .value = value,
          .invoked = from_ms * 1000,
          .answered = until_ms * 1000};
}

Operation TimedOutPut(const std::string& value, int64_t from_ms) {
  return {.type = checkers::OperationType::kPut,
          .key = "k",
          .value = value,
          .invoked = from_ms * 1000};
}

Operation Get(const std::string& value, int64_t at_ms, bool is_final = false) {
  return {.answer = Answer::kOk,
          .final_read = is_final,
          .key = "k",
          .value = value,
          .invoked = at_ms * 1000,
          .answered = at_ms * 1000};
}

Findings Of(const std::vector<Operation>& operations) {
  checkers::History history;
  for (const Operation& operation : operations) history.Invoke(operation);
  return Examine(history, /*end_us=*/2'000'000);
}

TEST(FindingsTest, TellsStaleReadsFromLostWrites) {
  for (const bool is_final : {false, true}) {
    const Findings found =
        Of({Put("a", 1, 2), Put("b", 3, 4), Get("a", 5, is_final)});
    EXPECT_EQ(found.outcome(), Outcome::kFailed);
    EXPECT_EQ(found.keys_with_lost_writes, is_final ? 1U : 0U);
    EXPECT_EQ(found.keys_not_linearizable, is_final ? 0U : 1U);
  }
}

TEST(FindingsTest, AValueThatWasDeclaredLostFails) {
  EXPECT_EQ(Of({Put("a", 1, 2), {.answer = Answer::kLost, .key = "k"}})
                .keys_with_lost_writes,
            1U);
}

TEST(FindingsTest, AWriteWithoutReplyMayOrMayNotHappen) {
  for (const char* value : {"a", "b"}) {
    EXPECT_EQ(
        Of({Put("a", 1, 2), TimedOutPut("b", 3), Get(value, 5)}).outcome(),
        Outcome::kPassed);
  }
}

TEST(FindingsTest, IsUndecidedWithoutWritesOrReads) {
  EXPECT_EQ(Of({TimedOutPut("a", 1), Get("a", 2)}).outcome(),
            Outcome::kUndecided);
  EXPECT_EQ(Of({Put("a", 1, 2)}).outcome(), Outcome::kUndecided);
}

TEST(FindingsTest, APauseLastsUntilAWriteSucceeds) {
  Operation overlapping = Put("x", 400, 700);
  overlapping.client = 1;
  EXPECT_EQ(Of({Put("a", 1, 2), TimedOutPut("b", 10), Put("c", 500, 501),
                TimedOutPut("d", 900), overlapping})
                .pauses,
            (std::vector<Pause>{{10'000, 700'000}, {900'000, 2'000'000}}));
}

}  // namespace
}  // namespace whale::bench::verify::findings_test
