// Runs a transaction again until it commits without a conflict.
//
//   const auto result = whale::Transact(client, [](whale::Transaction& t) {
//     const auto from = t.Get("{bank}alice");
//     if (from.ok()) t.Put("{bank}bob", from->value);
//     return from.status();
//   });
//
// It repeats only after a conflict, when nothing was written, and never after
// an unknown outcome. So at most one attempt takes effect.
//
// Thread-safety: as the client. It blocks, also in the pauses between attempts.
#ifndef WHALE_CLIENT_INCLUDE_WHALE_TRANSACT_H_
#define WHALE_CLIENT_INCLUDE_WHALE_TRANSACT_H_

#include <cstdint>
#include <optional>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "whale/client.h"
#include "whale/transaction.h"

namespace whale {

struct TransactOptions {
  // After so many conflicts, the last one is returned (see FailedCondition).
  // The random pauses between them grow to at most 0.1 s.
  uint32_t max_attempts = 100;
  Durability durability = Durability::kCommitted;
  // Of each get and each commit: see Transaction::set_timeout.
  std::optional<absl::Duration> timeout = {};
};

// Fills a new transaction, and does not commit it. It may run several times,
// and may see gets that are not of one moment, so it should have no other
// effect.
//
// If it returns an error, nothing is written. If it has read several keys and
// one of them has changed, that is a conflict, since the error may rest on a
// state that never existed. Otherwise Transact returns the error. Exceptions
// pass on at once. So do kCancelled, kDeadlineExceeded and kDataLoss, which may
// be of a write that took effect.
//
// A function that only reads could lose to busy writers for ever. Before the
// fifth attempt, and before every second one after it, Transact therefore reads
// the keys of the last attempt at one moment. If the function needs no other
// key, it has no conflict. That is certain from cluster version 22 on, for
// values of up to 64 MiB together.
using TransactFunction = absl::FunctionRef<absl::Status(Transaction&)>;

// Errors: as Transaction::Commit.
absl::StatusOr<BatchResult> Transact(Client* client, TransactFunction function,
                                     const TransactOptions& options = {});
absl::StatusOr<BatchResult> Transact(SharedClient* client,
                                     TransactFunction function,
                                     const TransactOptions& options = {});

}  // namespace whale

#endif  // WHALE_CLIENT_INCLUDE_WHALE_TRANSACT_H_
