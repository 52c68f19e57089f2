#include "sim/checkers/updates.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace whale::checkers::updates_test {
namespace {

using ::testing::HasSubstr;

Update Counted(int64_t number, int64_t invoked, int64_t answered) {
  return {.piece = "<000001>",
          .answer = Answer::kOk,
          .number = number,
          .invoked = invoked,
          .answered = answered};
}
Update Unknown(int64_t invoked) {
  return {.piece = "<unknown", .invoked = invoked};
}
Update Swapped(const std::string& piece, std::optional<std::string> old) {
  return {.piece = piece, .answer = Answer::kOk, .old_value = std::move(old)};
}

std::string Problem(UpdateKind kind, std::vector<Update> updates,
                    const std::string& final_value) {
  return CheckUpdates({{.key = "k",
                        .kind = kind,
                        .updates = std::move(updates),
                        .final_value = final_value}})
      .problem;
}

TEST(UpdatesCheckerTest, CountersThatAreRight) {
  EXPECT_EQ(Problem(UpdateKind::kIncrement,
                    {Counted(2, 1, 9), Counted(1, 2, 8), Unknown(3)}, "2"),
            "");
  EXPECT_EQ(
      Problem(UpdateKind::kIncrement, {Counted(1, 1, 2), Unknown(3)}, "2"), "");
}

TEST(UpdatesCheckerTest, AdditionsAndRemovalsTakeTurns) {
  const Update added = Counted(1, 1, 2);
  Update removed = added;
  removed.removes = true;
  EXPECT_EQ(Problem(UpdateKind::kToggle, {added, removed, added}, "set"), "");
  EXPECT_EQ(Problem(UpdateKind::kToggle, {Unknown(1)}, "set"), "");
  removed.number = 0;  // as a retry that runs again would say
  EXPECT_THAT(Problem(UpdateKind::kToggle, {added, removed, added}, "set"),
              HasSubstr("2 to 2"));
}

TEST(UpdatesCheckerTest, ReadsAgainstRealTime) {
  const auto is_right = [](const Update& read) {
    return CheckUpdates(
               {{"k", UpdateKind::kEditField, {Counted(1, 3, 6)}, "1", {read}}})
        .ok();
  };
  EXPECT_TRUE(is_right(Counted(0, 4, 8)));
  EXPECT_TRUE(is_right(Counted(1, 1, 4)));
  EXPECT_FALSE(is_right(Counted(0, 7, 8)));
  EXPECT_FALSE(is_right(Counted(1, 1, 2)));
}

TEST(UpdatesCheckerTest, SameAnswerTwice) {
  EXPECT_THAT(Problem(UpdateKind::kIncrement,
                      {Counted(1, 1, 9), Counted(1, 2, 8)}, "2"),
              HasSubstr("one number"));
}

TEST(UpdatesCheckerTest, AnswersAgainstRealTime) {
  EXPECT_THAT(Problem(UpdateKind::kIncrement,
                      {Counted(2, 1, 2), Counted(1, 3, 4)}, "2"),
              HasSubstr("smaller number"));
}

TEST(UpdatesCheckerTest, TooManyOrTooFewInTheEnd) {
  for (const char* value : {"0", "3"}) {
    EXPECT_THAT(
        Problem(UpdateKind::kIncrement, {Counted(1, 1, 2), Unknown(3)}, value),
        HasSubstr("took effect"));
  }
}

TEST(UpdatesCheckerTest, AppendsStandOnceAndWhereTheirAnswersSay) {
  const Update append = Counted(1, 1, 2);
  EXPECT_EQ(Problem(UpdateKind::kAppend, {append}, "<000001>"), "");
  EXPECT_EQ(
      Problem(UpdateKind::kAppend, {append, Unknown(1)}, "<000001><unknown"),
      "");
  EXPECT_THAT(
      Problem(UpdateKind::kAppend, {append, Unknown(1)}, "<unknown<000001>"),
      HasSubstr("not where"));
  EXPECT_THAT(Problem(UpdateKind::kAppend, {append}, "<000001><000001>"),
              HasSubstr("twice"));
  EXPECT_THAT(
      Problem(UpdateKind::kAppend,
              {{.piece = "<000001>", .answer = Answer::kRefused}}, "<000001>"),
      HasSubstr("refused"));
}

TEST(UpdatesCheckerTest, AValueIsReplacedOnce) {
  EXPECT_EQ(Problem(UpdateKind::kSwap,
                    {Swapped("a", std::nullopt), Swapped("b", "a")}, "b"),
            "");
  EXPECT_THAT(Problem(UpdateKind::kSwap,
                      {Swapped("a", std::nullopt), Swapped("b", "a"),
                       Swapped("c", "a")},
                      "c"),
              HasSubstr("replaced twice"));
  EXPECT_THAT(Problem(UpdateKind::kSwap,
                      {Swapped("a", std::nullopt), Swapped("b", "b")}, "b"),
              HasSubstr("replaced twice"));
}

TEST(UpdatesCheckerTest, LostAnswer) {
  EXPECT_THAT(Problem(UpdateKind::kIncrement, {{.lost_answer = true}}, "1"),
              HasSubstr("lost"));
}

}  // namespace
}  // namespace whale::checkers::updates_test
