// The text of errors: what happened, at which server, and what cures it.
//
// Thread-safety: that of its core.
#ifndef WHALE_CLIENT_CORE_ROUTE_MESSAGES_H_
#define WHALE_CLIENT_CORE_ROUTE_MESSAGES_H_

#include <string>

#include "absl/status/status.h"
#include "client/core/state/cluster_view.h"
#include "client/core/state/env.h"
#include "client/core/state/held_ticket.h"
#include "client/core/state/operation.h"
#include "client/core/state/shard.h"
#include "client/core/state/value_memory.h"
#include "proto/wire.h"

namespace whale::client {

// Errors of operations that need no state of the client.
absl::Status NoEffectStatus(const PendingOperation& operation,
                            const wire::Reply& reply);
absl::Status DataLossStatus(const PendingOperation& operation);
absl::Status CanceledStatus(const PendingOperation& operation);

class ErrorTexts {
 public:
  ErrorTexts(const Env* env, const ClusterView* cluster,
             const HeldTicket* ticket, const ValueMemory* memory)
      : env_(*env), cluster_(*cluster), ticket_(*ticket), memory_(*memory) {}

  std::string Describe(const PendingOperation& operation) const;
  absl::Status ExpiredStatus(const PendingOperation& operation) const;

 private:
  std::string DescribeTurn(const Shard& shard) const;
  std::string DescribeSilence(const PendingOperation& operation) const;

  const Env& env_;
  const ClusterView& cluster_;
  const HeldTicket& ticket_;
  const ValueMemory& memory_;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_ROUTE_MESSAGES_H_
