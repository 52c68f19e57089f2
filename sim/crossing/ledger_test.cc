#include "sim/crossing/ledger.h"

#include <gtest/gtest.h>

#include "sim/crossing/stage.h"

namespace whale::sim::crossing::ledger_test {
namespace {

using Outcome = Ledger::Outcome;

// Write N of the key "k" takes from 10 N to 10 N + 5.
Ledger LedgerOf(std::initializer_list<Outcome> outcomes) {
  Ledger ledger;
  int64_t now_ns = 0;
  for (const Outcome outcome : outcomes) {
    now_ns += 10;
    ledger.EndWrite("k", ledger.BeginWrite("k", false, now_ns), outcome,
                    now_ns + 5);
  }
  return ledger;
}

TEST(LedgerTest, ReadFindsTheLastWriteOrOneThatOverlaps) {
  const Ledger ledger = LedgerOf({Outcome::kChanged, Outcome::kChanged});
  EXPECT_TRUE(ledger.MayFind("k", std::nullopt, {12, 13}));
  EXPECT_FALSE(ledger.MayFind("k", std::nullopt, {16, 17}));
  EXPECT_FALSE(ledger.MayFind("k", 2, {16, 17}));
  EXPECT_TRUE(ledger.MayFind("k", 1, {22, 30}));
  EXPECT_TRUE(ledger.MayFind("k", 2, {22, 23}));
  EXPECT_FALSE(ledger.MayFind("k", 1, {26, 30}));
  EXPECT_FALSE(ledger.MayFind("k", NumberIn("2:.x"), {26, 30}));
}

TEST(LedgerTest, UnknownWriteMayComeLateAndARefusedOneNever) {
  const Ledger ledger =
      LedgerOf({Outcome::kUnknown, Outcome::kChanged, Outcome::kRefused});
  EXPECT_TRUE(ledger.MayFind("k", 1, {40, 41}));
  EXPECT_TRUE(ledger.MayFind("k", 2, {40, 41}));
  EXPECT_FALSE(ledger.MayFind("k", 3, {40, 41}));
}

TEST(LedgerTest, LossCountsOnlyInItsRangeAndUntilTheNextWrite) {
  Ledger ledger = LedgerOf({Outcome::kChanged, Outcome::kChanged});
  ledger.Lose(Ledger::Loss::kVanish, HashRange(), 30);
  ledger.Lose(Ledger::Loss::kRevert, kAllHashes, 30);
  EXPECT_TRUE(ledger.MayFind("k", 1, {31, 32}));
  EXPECT_FALSE(ledger.MayFind("k", std::nullopt, {31, 32}));
  ledger.Lose(Ledger::Loss::kVanish, kAllHashes, 33);
  EXPECT_TRUE(ledger.MayFind("k", std::nullopt, {34, 35}));
  ledger.EndWrite("k", ledger.BeginWrite("k", false, 40), Outcome::kChanged,
                  45);
  EXPECT_FALSE(ledger.MayFind("k", 1, {46, 47}));
  EXPECT_FALSE(ledger.MayFind("k", std::nullopt, {46, 47}));
}

TEST(JudgeTest, ErrorNeedsItsOwnExcuseAtItsOwnTime) {
  const auto passes = [](const absl::Status& error, int64_t since_ns) {
    World world(1);
    Judge judge(&world);
    judge.Grant(Excuse::kOutage, /*after_ns=*/10);
    judge.OnError("a row", error, since_ns);
    return !judge.has_failed();
  };
  EXPECT_TRUE(passes(absl::UnavailableError(""), 10));
  EXPECT_FALSE(passes(absl::UnavailableError(""), 11));
  EXPECT_FALSE(passes(absl::DataLossError(""), 0));
  EXPECT_FALSE(passes(absl::InternalError(""), 0));
}

}  // namespace
}  // namespace whale::sim::crossing::ledger_test
