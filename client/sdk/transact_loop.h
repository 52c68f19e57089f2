// Runs the attempts of a transaction, for Transact in C++ and C.
//
// Thread-safety: none.
#ifndef WHALE_CLIENT_SDK_TRANSACT_LOOP_H_
#define WHALE_CLIENT_SDK_TRANSACT_LOOP_H_

#include <cstdint>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "whale/client.h"
#include "whale/transaction.h"

namespace whale::client {

// C has its own transactions and its own way to wait. All steps act on the
// transaction that `begin` has returned last.
struct TransactSteps {
  absl::FunctionRef<Transaction&()> begin;
  absl::FunctionRef<Transaction::Reads(const std::vector<std::string_view>&)>
      get;
  absl::FunctionRef<absl::Status()> fill;  // the program's function
  absl::FunctionRef<absl::StatusOr<BatchResult>(Durability)> commit;
};

// As Transact. REQUIRES: `max_attempts` is at least 1.
absl::StatusOr<BatchResult> RunAttempts(const TransactSteps& steps,
                                        uint32_t max_attempts,
                                        Durability durability);

}  // namespace whale::client

#endif  // WHALE_CLIENT_SDK_TRANSACT_LOOP_H_
