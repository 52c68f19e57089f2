#include "common/turn_budget.h"

#include <algorithm>

namespace whale {
namespace {

constexpr int kMaxTurnsPerReply = 8;
constexpr int kTurnsPerSleep = 4;
constexpr int kTurnsPerLostSlice = 32;
constexpr int kTrialTurns = 16;
constexpr int kMaxCreditTurns = 256;
// Doubles with each trial that does not reach the full credit.
constexpr int kSleepsPerTrial = 16;
constexpr int kMaxFailedTrials = 8;

}  // namespace

bool TurnBudget::MayTakeTurn() const {
  return credit_ > 0 && turns_ < kMaxTurnsPerReply;
}

void TurnBudget::OnTurn(bool has_lost_slice) {
  ++turns_;
  credit_ -= has_lost_slice ? kTurnsPerLostSlice : 1;
}

void TurnBudget::OnReply(bool has_slept) {
  if (credit_ > 0) {
    if (turns_ > 0 && !has_slept) {
      credit_ = std::min(credit_ + kTurnsPerSleep, kMaxCreditTurns);
    }
    if (credit_ == kMaxCreditTurns) failed_trials_ = 0;
  } else if (has_slept && ++sleeps_ >= kSleepsPerTrial << failed_trials_) {
    credit_ = kTrialTurns;
    sleeps_ = 0;
    failed_trials_ = std::min(failed_trials_ + 1, kMaxFailedTrials);
  }
  turns_ = 0;
}

}  // namespace whale
