#include "whale/transact.h"

#include <string>
#include <string_view>
#include <vector>

#include "client/sdk/conflict_retries.h"

namespace whale {
namespace {

template <typename AnyClient>
absl::StatusOr<BatchResult> TransactOn(AnyClient* any_client,
                                       TransactFunction function,
                                       const TransactOptions& options) {
  if (options.max_attempts == 0) {
    return absl::InvalidArgumentError("max_attempts is 0; give at least 1");
  }
  client::ConflictRetries retries(options.max_attempts);
  for (std::vector<std::string> keys;;) {
    Transaction transaction(any_client);
    transaction.set_timeout(options.timeout);
    if (!keys.empty()) {
      // The function's own gets report an error.
      transaction
          .MultiGet(TransactionInternals::PrepareReader(keys, &transaction))
          .IgnoreError();
      keys.clear();
    }
    const absl::Status filled = function(transaction);
    if (!filled.ok() &&
        !TransactionInternals::PrepareCheck(filled.code(), &transaction)) {
      return filled;
    }
    absl::StatusOr<BatchResult> result = transaction.Commit(
        filled.ok() ? options.durability : Durability::kCommitted);
    if (!filled.ok() && !FailedCondition(result.status())) return filled;
    if (!retries.PauseAfter(result.status())) return result;
    if (retries.ReadsTogether())
      keys = TransactionInternals::KeysOfReader(transaction);
  }
}

}  // namespace

bool TransactionInternals::PrepareCheck(absl::StatusCode error,
                                        Transaction* transaction) {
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

std::vector<std::string> TransactionInternals::KeysOfReader(
    const Transaction& lost) {
  std::vector<std::string> keys;
  if (!lost.last_->batch.mutations.empty()) return keys;
  for (const Condition& read : lost.last_->batch.conditions)
    keys.push_back(read.key);
  return keys;
}

std::vector<std::string_view> TransactionInternals::PrepareReader(
    const std::vector<std::string>& keys, Transaction* next) {
  next->needs_no_check_ = true;
  return {keys.begin(), keys.end()};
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
