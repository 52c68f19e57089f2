#include "sim/checkers/listings.h"

#include <string>
#include <utility>

#include "gtest/gtest.h"

namespace whale::checkers::listings_test {
namespace {

Operation Make(OperationType type, Answer answer, uint64_t version,
               int64_t invoked, int64_t answered) {
  Operation o;
  o.type = type;
  o.answer = answer;
  o.key = "k";
  o.version = version;
  o.invoked = invoked;
  o.answered = answered;
  return o;
}

// From 100 to 200; one page for each key.
Listing List(std::vector<Listing::Key> keys) {
  return {.begun = 100, .ended = 200, .keys = std::move(keys)};
}
Listing::Key Listed(uint64_t version) {
  return {.key = "k", .version = version, .asked = 110, .answered = 120};
}

class ListingsTest : public testing::Test {
 protected:
  bool Accepts(Listing listing) const {
    History history = history_;
    history.AddListing(std::move(listing));
    return CheckListings(history).ok();
  }

  History history_;
};

TEST_F(ListingsTest, KeyThatWasThereAllTheTimeMustBeListed) {
  EXPECT_TRUE(Accepts(List({})));
  history_.Invoke(Make(OperationType::kPut, Answer::kOk, 16, 10, 20));
  EXPECT_FALSE(Accepts(List({})));
  EXPECT_TRUE(Accepts(List({Listed(16)})));
  // A put during the listing changes nothing.
  history_.Invoke(Make(OperationType::kPut, Answer::kOk, 32, 130, 140));
  EXPECT_FALSE(Accepts(List({})));
  EXPECT_TRUE(Accepts(List({Listed(16)})));
}

TEST_F(ListingsTest, ListedValueMustBeThatOfItsVersion) {
  Operation put = Make(OperationType::kPut, Answer::kOk, 16, 10, 20);
  put.value = "old";
  history_.Invoke(put);
  put = Make(OperationType::kPut, Answer::kUnknown, 0, 30, kNever);
  put.value = "new";
  history_.Invoke(put);
  const auto with = [](uint64_t version, const char* value) {
    Listing::Key key = Listed(version);
    key.value = value;
    return List({key});
  };
  EXPECT_TRUE(Accepts(with(16, "old")));
  EXPECT_TRUE(Accepts(with(32, "new")));
  EXPECT_FALSE(Accepts(with(16, "new")));
  EXPECT_FALSE(Accepts(with(32, "other")));
}

TEST_F(ListingsTest, KeyMayLackOnceItMayHaveBeenRemoved) {
  history_.Invoke(Make(OperationType::kPut, Answer::kOk, 32, 10, 20));
  // Before that put, after the listing, and without effect.
  history_.Invoke(Make(OperationType::kDelete, Answer::kOk, 16, 5, 25));
  history_.Invoke(Make(OperationType::kDelete, Answer::kOk, 48, 201, 210));
  history_.Invoke(
      Make(OperationType::kDeleteIf, Answer::kCompareFailed, 32, 30, 40));
  EXPECT_FALSE(Accepts(List({})));
  History before = history_;
  history_.Invoke(Make(OperationType::kDelete, Answer::kUnknown, 0, 3, kNever));
  EXPECT_TRUE(Accepts(List({})));
  history_ = before;
  Operation expires = Make(OperationType::kPut, Answer::kOk, 40, 30, 40);
  expires.expires = true;
  history_.Invoke(expires);
  EXPECT_TRUE(Accepts(List({})));
  history_ = std::move(before);
  history_.GiveUp("k", 32);
  EXPECT_TRUE(Accepts(List({})));
}

TEST_F(ListingsTest, OnlyPresentKeysMayBeListed) {
  EXPECT_FALSE(Accepts(List({Listed(16)})));
  history_.Invoke(Make(OperationType::kPut, Answer::kUnknown, 0, 90, kNever));
  EXPECT_TRUE(Accepts(List({Listed(16)})));
  history_.Invoke(Make(OperationType::kDelete, Answer::kOk, 32, 115, 118));
  EXPECT_TRUE(Accepts(List({Listed(16)})));
  EXPECT_FALSE(Accepts(List({Listed(32)})));
  history_.Invoke(Make(OperationType::kDelete, Answer::kOk, 48, 100, 109));
  EXPECT_FALSE(Accepts(List({Listed(16)})));
}

}  // namespace
}  // namespace whale::checkers::listings_test
