// What servers answer: checked, matched with its attempt, turned into an
// outcome or another try.
//
// Thread-safety: that of its core.
#ifndef WHALE_CLIENT_CORE_TRANSPORT_REPLIES_H_
#define WHALE_CLIENT_CORE_TRANSPORT_REPLIES_H_

#include <cstdint>
#include <optional>

#include "client/core/route/dispatcher.h"
#include "client/core/route/messages.h"
#include "client/core/route/sessions.h"
#include "client/core/state/attempts.h"
#include "client/core/state/cluster_view.h"
#include "client/core/state/env.h"
#include "client/core/state/held_ticket.h"
#include "client/core/state/link.h"
#include "client/core/state/operation.h"
#include "client/core/state/operations.h"
#include "client/core/state/value_memory.h"
#include "client/core/transport/connections.h"
#include "client/core/transport/home_reads.h"
#include "fabric/fabric.h"
#include "proto/wire.h"

namespace whale::client {

class Replies {
 public:
  Replies(const Env* env, ValueMemory* memory, ClusterView* cluster,
          const HeldTicket* ticket, Attempts* attempts, Operations* operations,
          Sessions* sessions, const ErrorTexts* errors, Dispatcher* dispatcher,
          Connections* connections, HomeReads* home_reads)
      : env_(*env),
        memory_(*memory),
        cluster_(*cluster),
        ticket_(*ticket),
        attempts_(*attempts),
        operations_(*operations),
        sessions_(*sessions),
        errors_(*errors),
        dispatcher_(*dispatcher),
        connections_(*connections),
        home_reads_(*home_reads) {}

  void OnReply(Link* link, const fabric::Event& event);

 private:
  // Rare paths are not inlined: they would take the common one's registers.
  // Returns the reply's result, a refusal in its place, or nothing if the reply
  // is malformed.
  [[gnu::noinline]] std::optional<wire::Result> TakeListReply(
      const Attempt& attempt, const fabric::Event& event, wire::Result result);
  [[gnu::noinline]] void OnLateReply(Attempt* attempt,
                                     const wire::Reply& reply);
  void OnVoucher(const Attempt& attempt, const wire::Reply& reply);
  void OnAnswer(PendingOperation* operation, const wire::Reply& reply,
                uint64_t asked_epoch);
  void OnOutcome(PendingOperation* operation, const wire::Reply& reply);
  void OnSuccess(PendingOperation* operation, const wire::Reply& reply);
  [[gnu::noinline]] void OnRoomNeeded(PendingOperation* operation,
                                      const wire::Reply& reply);
  [[gnu::noinline]] void OnUnknownSession(PendingOperation* operation);
  [[gnu::noinline]] void OnResourceExhausted(PendingOperation* operation);
  [[gnu::noinline]] void OnInvalid(PendingOperation* operation);
  [[gnu::noinline]] void OnForbidden(PendingOperation* operation);

  const Env& env_;
  ValueMemory& memory_;
  ClusterView& cluster_;
  const HeldTicket& ticket_;
  Attempts& attempts_;
  Operations& operations_;
  Sessions& sessions_;
  const ErrorTexts& errors_;
  Dispatcher& dispatcher_;
  Connections& connections_;
  HomeReads& home_reads_;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_TRANSPORT_REPLIES_H_
