#include "whale/transact.h"

#include <algorithm>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include "absl/time/clock.h"
#include "client/sdk/transact_loop.h"
#include "common/check.h"

namespace whale {

class TransactionInternals {
 public:
  // The function has failed with `error`. Returns true if gets of different
  // moments may be the cause. Then the next commit only checks them.
  static bool PrepareCheck(absl::StatusCode error, Transaction* transaction) {
    // A write that the function has made by itself must not be repeated.
    if (error == absl::StatusCode::kCancelled ||
        error == absl::StatusCode::kDeadlineExceeded ||
        error == absl::StatusCode::kDataLoss || transaction->last_ != nullptr) {
      return false;
    }
    // One get is of one moment. And in an outage, the check would only take a
    // second timeout.
    if (transaction->reads_.size() < 2 || transaction->is_unavailable_)
      return false;
    transaction->batch_.mutations.clear();
    transaction->writes_.clear();
    transaction->misuse_ = absl::OkStatus();
    return true;
  }

  // The commit has failed. Returns the keys that it has read, or none if it
  // also writes.
  static std::vector<std::string> KeysOfReader(const Transaction& lost) {
    std::vector<std::string> keys;
    if (!lost.last_->batch.mutations.empty()) return keys;
    for (const Condition& read : lost.last_->batch.conditions)
      keys.push_back(read.key);
    return keys;
  }

  // The first MultiGet of `next` then asks for a snapshot, and its commit omits
  // the check if all its reads are of one moment.
  static void PrepareReader(Transaction* next) { next->needs_no_check_ = true; }
};

namespace {

// Only every second attempt reads together, so that keys which the function no
// longer reads do not pile up.
bool ReadsTogetherAfter(uint32_t conflicts) {
  return conflicts >= 4 && conflicts % 2 == 0;
}

template <typename AnyClient>
absl::StatusOr<BatchResult> TransactOn(AnyClient* any_client,
                                       TransactFunction function,
                                       const TransactOptions& options) {
  if (options.max_attempts == 0) {
    return absl::InvalidArgumentError("max_attempts is 0; give at least 1");
  }
  std::optional<Transaction> current;
  return client::RunAttempts(
      {.begin = [&]() -> Transaction& {
         current.emplace(any_client).set_timeout(options.timeout);
         return *current;
       },
       .get = [&](const auto& keys) { return current->MultiGet(keys); },
       .fill = [&] { return function(*current); },
       .commit = [&](Durability level) { return current->Commit(level); }},
      options.max_attempts, options.durability);
}

}  // namespace

absl::StatusOr<BatchResult> client::RunAttempts(const TransactSteps& steps,
                                                uint32_t max_attempts,
                                                Durability durability) {
  WHALE_CHECK(max_attempts > 0);
  absl::Duration max_pause = absl::Milliseconds(1);
  std::vector<std::string> keys;
  for (uint32_t attempt = 1;; ++attempt) {
    Transaction& transaction = steps.begin();
    if (!keys.empty()) {
      TransactionInternals::PrepareReader(&transaction);
      // The function's own gets report an error.
      steps.get({keys.begin(), keys.end()}).IgnoreError();
      keys.clear();
    }
    const absl::Status filled = steps.fill();
    if (!filled.ok() &&
        !TransactionInternals::PrepareCheck(filled.code(), &transaction)) {
      return filled;
    }
    absl::StatusOr<BatchResult> result =
        steps.commit(filled.ok() ? durability : Durability::kCommitted);
    const bool has_lost = FailedCondition(result.status()).has_value();
    if (!filled.ok() && !has_lost) return filled;
    if (!has_lost || attempt == max_attempts) return result;
    // The pause is random, or the same transactions would meet again.
    std::random_device random;
    absl::SleepFor(max_pause * std::uniform_real_distribution<>()(random));
    max_pause = std::min(2 * max_pause, absl::Milliseconds(100));
    if (ReadsTogetherAfter(attempt))
      keys = TransactionInternals::KeysOfReader(transaction);
  }
}

absl::StatusOr<BatchResult> Transact(Client* client, TransactFunction function,
                                     const TransactOptions& options) {
  return TransactOn(client, function, options);
}

absl::StatusOr<BatchResult> Transact(SharedClient* client,
                                     TransactFunction function,
                                     const TransactOptions& options) {
  return TransactOn(client, function, options);
}

}  // namespace whale
