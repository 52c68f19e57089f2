#include "whale/transact.h"

#include "client/conflict_retries.h"
#include "common/status_macros.h"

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
  while (true) {
    Transaction transaction(any_client);
    WHALE_RETURN_IF_ERROR(function(transaction));
    absl::StatusOr<BatchResult> result = transaction.Commit(options.durability);
    if (!retries.PauseAfter(result.status())) return result;
  }
}

}  // namespace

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
