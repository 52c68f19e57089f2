#include "client/lock/lock_core.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <string>

#include "absl/strings/match.h"

namespace whale::client::lock_core_test {
namespace {

using Phase = LockCore::Phase;
using Step = LockCore::Step;

constexpr int64_t kSecond = 1'000'000'000;
constexpr int64_t kUsable = 6'560'000'000;  // of a TTL of 10 s

class LockCoreTest : public ::testing::Test {
 protected:
  // Lets time pass until the core sends something.
  void Expect(Step step) {
    ASSERT_NE(core_.NextDeadlineNs(), INT64_MAX);
    now_ = std::max(now_, core_.NextDeadlineNs());
    const LockCore::Request request =
        core_.TakeRequest(now_, 0).value_or(LockCore::Request{});
    ASSERT_NE(request.id, 0U);
    EXPECT_EQ(request.step, step);
    id_ = request.id;
  }
  void Reply(const absl::Status& status, int64_t after = 0) {
    now_ += after;
    core_.OnReply(id_, {.status = status, .version = id_, .ttl_ns = kSecond},
                  now_);
  }
  void Exchange(Step step, const absl::Status& status, int64_t after = 0) {
    Expect(step);
    Reply(status, after);
  }
  void Take() {
    core_.Acquire(0, now_);
    Exchange(Step::kTake, ok_);
    ASSERT_EQ(core_.phase(), Phase::kHeld);
  }

  const absl::Status ok_;
  const absl::Status unmet_ = absl::FailedPreconditionError("");
  const absl::Status absent_ = absl::NotFoundError("");
  const absl::Status unknown_ = absl::DeadlineExceededError("");
  LockCore core_{"me-", 10 * kSecond};
  int64_t now_ = 0;
  uint64_t id_ = 0;
};

TEST_F(LockCoreTest, TimeCountsFromTheSendingAndTheTokenStays) {
  core_.Acquire(0, now_);
  Exchange(Step::kTake, ok_, kSecond / 2);
  EXPECT_EQ(core_.valid_until_ns(), kUsable);
  Exchange(Step::kRenew, ok_, 2 * kSecond);
  EXPECT_EQ(core_.valid_until_ns(), kUsable / 9 + kUsable);
  EXPECT_EQ(core_.token(), 1U);
}

TEST_F(LockCoreTest, LateGrantIsRenewedBeforeItCounts) {
  core_.Acquire(0, now_);
  Exchange(Step::kTake, ok_, 7 * kSecond);
  EXPECT_EQ(core_.valid_until_ns(), 0);
  Exchange(Step::kRenew, ok_);
  EXPECT_EQ(core_.valid_until_ns(), 7 * kSecond + kUsable);
}

TEST_F(LockCoreTest, ClusterThatIsAlwaysLateEndsTheWait) {
  core_.Acquire(0, now_);
  Exchange(Step::kTake, ok_, 5 * kSecond);
  Exchange(Step::kRenew, ok_, 5 * kSecond);
  Exchange(Step::kDrop, ok_);
  EXPECT_EQ(core_.phase(), Phase::kIdle);
  EXPECT_TRUE(absl::IsDeadlineExceeded(core_.status()));
}

TEST_F(LockCoreTest, UnknownPutIsDroppedAndTheNextHasAnotherValue) {
  core_.Acquire(60 * kSecond, now_);
  Exchange(Step::kTake, unknown_);
  const std::string first = core_.owner();
  Exchange(Step::kDrop, unknown_);
  Exchange(Step::kDrop, absent_);
  EXPECT_EQ(core_.owner(), first);
  Exchange(Step::kTake, ok_);
  EXPECT_NE(core_.owner(), first);
}

TEST_F(LockCoreTest, WaiterLooksWhenTheKeyIsDeletedOrDueAndAtItsTimeout) {
  core_.Acquire(3 * kSecond / 2, now_);
  Exchange(Step::kTake, unmet_);
  Exchange(Step::kLook, ok_);
  core_.OnMaybeFree(now_);
  Exchange(Step::kLook, ok_);
  EXPECT_EQ(now_, 0);
  Exchange(Step::kLook, ok_);
  EXPECT_NEAR(now_, kSecond, kSecond / 100.0);
  Exchange(Step::kLook, ok_);
  EXPECT_EQ(now_, 3 * kSecond / 2);
  EXPECT_TRUE(absl::IsAlreadyExists(core_.status()));
}

TEST_F(LockCoreTest, ErrorThatIsNoOutageEndsTheWait) {
  core_.Acquire(60 * kSecond, now_);
  Exchange(Step::kTake, absl::UnavailableError(""));
  Exchange(Step::kTake, absl::PermissionDeniedError(""));
  EXPECT_EQ(core_.phase(), Phase::kIdle);
  EXPECT_TRUE(absl::IsPermissionDenied(core_.status()));
}

TEST_F(LockCoreTest, LossIsFinalNamesItsCauseAndLeavesTheKeyUntilRelease) {
  Take();
  Exchange(Step::kRenew, absl::ResourceExhaustedError("the pool is full"));
  Exchange(Step::kRenew, ok_, kUsable);
  EXPECT_EQ(core_.phase(), Phase::kLost);
  EXPECT_EQ(core_.NextDeadlineNs(), INT64_MAX);
  core_.Release(now_);
  Exchange(Step::kDrop, ok_);
  EXPECT_TRUE(absl::IsAborted(core_.status()));
  EXPECT_TRUE(absl::StrContains(core_.status().message(), "the pool is full"));
}

TEST_F(LockCoreTest, LostLockDropsItsKeyAndStillTriesOnce) {
  Take();
  core_.OnTime(now_ = kUsable);
  core_.Acquire(0, now_);
  Exchange(Step::kDrop, ok_);
  Exchange(Step::kTake, ok_);
  EXPECT_EQ(core_.phase(), Phase::kHeld);
}

TEST_F(LockCoreTest, ReleaseWaitsForAPutInFlight) {
  core_.Acquire(0, now_);
  Expect(Step::kTake);
  core_.Release(now_);
  EXPECT_EQ(core_.NextDeadlineNs(), INT64_MAX);
  Reply(ok_);
  EXPECT_EQ(core_.valid_until_ns(), 0);
  Exchange(Step::kDrop, ok_);
  EXPECT_EQ(core_.phase(), Phase::kIdle);
}

TEST_F(LockCoreTest, ReleaseReportsAKeyThatWentWhileItWasHeld) {
  for (const int64_t delay : {int64_t{0}, 20 * kSecond}) {
    Take();
    core_.Release(now_);
    Exchange(Step::kDrop, absent_, delay);
    EXPECT_EQ(absl::IsAborted(core_.status()), delay == 0);
  }
}

TEST_F(LockCoreTest, RenewalWithAnUnknownOutcomeIsSettledByTheNextRequest) {
  for (const Step next : {Step::kRenew, Step::kDrop}) {
    if (core_.phase() != Phase::kHeld) Take();
    const std::string old_value = core_.owner();
    Exchange(Step::kRenew, unknown_);
    const std::string new_value = core_.next_owner();
    if (next == Step::kDrop) core_.Release(now_);
    Expect(next);
    EXPECT_EQ(core_.owner(), old_value);
    Reply(unmet_);
    Expect(next);
    EXPECT_EQ(core_.owner(), new_value);
    Reply(ok_);
    EXPECT_EQ(core_.status(), ok_);
  }
  EXPECT_EQ(core_.phase(), Phase::kIdle);
}

// Lets the core send its next request to a key that has the value `key`.
void Serve(LockCore* core, uint64_t fresh_bits, std::string* key) {
  const int64_t now_ns = core->NextDeadlineNs();
  const LockCore::Request request =
      core->TakeRequest(now_ns, fresh_bits).value_or(LockCore::Request{});
  const bool is_met =
      *key == (request.step == Step::kTake ? "" : core->owner());
  if (is_met)
    *key = request.step == Step::kTake ? core->owner() : core->next_owner();
  core->OnReply(
      request.id,
      {.status = is_met ? absl::OkStatus() : absl::FailedPreconditionError("")},
      now_ns);
}

TEST_F(LockCoreTest, OnlyOneCopyOfAHolderKeepsTheLock) {
  std::string key;
  core_.Acquire(0, now_);
  Serve(&core_, 100, &key);
  LockCore copy = core_;
  const size_t length = key.size();
  Serve(&core_, 200, &key);
  Serve(&copy, 300, &key);
  Serve(&core_, 400, &key);
  EXPECT_EQ(core_.phase(), Phase::kHeld);
  EXPECT_EQ(copy.phase(), Phase::kLost);
  EXPECT_EQ(key.size(), length);
}

TEST_F(LockCoreTest, CopyWithAnUnknownPutDropsOnlyItsOwnKey) {
  core_.Acquire(0, now_);
  LockCore copy = core_;
  std::string key;
  Serve(&copy, 100, &key);
  Exchange(Step::kTake, unknown_);
  Expect(Step::kDrop);
  EXPECT_NE(core_.owner(), key);
}

TEST(LockMargins, CoverSlewingClocksAndLeaveTimeForAnOutage) {
  for (const int64_t ttl_s : {5, 6, 10, 30, 38, 3600, 315'360'000}) {
    LockCore core("me-", ttl_s * kSecond);
    core.Acquire(0, 0);
    core.OnReply(core.TakeRequest(0, 0).value_or(LockCore::Request{}).id, {},
                 0);
    const auto ttl = static_cast<double>(ttl_s);
    const double held = static_cast<double>(core.valid_until_ns()) / 1e9;
    const double renewal = static_cast<double>(core.NextDeadlineNs()) / 1e9;
    EXPECT_LT(2 + held * 13 / 11 * 1.02, ttl);
    EXPECT_GE(held - renewal, 0.7275 * ttl - 1.5);  // as in release 0.17.0
  }
}

}  // namespace
}  // namespace whale::client::lock_core_test
