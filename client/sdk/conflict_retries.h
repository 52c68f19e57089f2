// Decides whether a transaction runs again, for Transact in C++ and C.
//
// Thread-safety: none.
#ifndef WHALE_CLIENT_SDK_CONFLICT_RETRIES_H_
#define WHALE_CLIENT_SDK_CONFLICT_RETRIES_H_

#include <algorithm>
#include <cstdint>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "whale/client.h"
#include "whale/transaction.h"

namespace whale {

class TransactionInternals {
 public:
  // The function has failed with `error`. Returns true if gets of different
  // moments may be the cause. Then the next commit only checks them.
  static bool PrepareCheck(absl::StatusCode error, Transaction* transaction);
  // The commit has failed. Returns the keys that it has read, or none if it
  // also writes.
  static std::vector<std::string> KeysOfReader(const Transaction& lost);
  // Returns the keys for the first MultiGet of `next`, whose commit then omits
  // the check if all its reads are of one moment.
  static std::vector<std::string_view> PrepareReader(
      const std::vector<std::string>& keys, Transaction* next);
};

}  // namespace whale

namespace whale::client {

class ConflictRetries {
 public:
  explicit ConflictRetries(uint32_t max_attempts) : left_(max_attempts) {}

  // Returns true, after a pause, if the commit met a conflict and an attempt is
  // left. The pause is random, or the same transactions would meet again.
  bool PauseAfter(const absl::Status& commit) {
    if (left_ <= 1 || !FailedCondition(commit)) return false;
    --left_;
    ++conflicts_;
    std::random_device random;
    absl::SleepFor(max_pause_ * std::uniform_real_distribution<>()(random));
    max_pause_ = std::min(2 * max_pause_, absl::Milliseconds(100));
    return true;
  }
  // Returns true if a function that only reads is to get its keys at one moment
  // now.
  bool ReadsTogether() const { return conflicts_ == 4; }

 private:
  uint32_t left_;
  uint32_t conflicts_ = 0;
  absl::Duration max_pause_ = absl::Milliseconds(1);
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_SDK_CONFLICT_RETRIES_H_
