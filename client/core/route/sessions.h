// The session of each shard: opened before the first write there, kept alive,
// and replaced where it is lost.
//
// Only this class gives and takes request numbers, by which a write takes
// effect once (protocol, section 9).
//
// Thread-safety: that of its core.
#ifndef WHALE_CLIENT_CORE_ROUTE_SESSIONS_H_
#define WHALE_CLIENT_CORE_ROUTE_SESSIONS_H_

#include <cstdint>

#include "absl/status/status.h"
#include "client/core/route/router.h"
#include "client/core/state/cluster_view.h"
#include "client/core/state/env.h"
#include "client/core/state/held_ticket.h"
#include "client/core/state/operation.h"
#include "client/core/state/operations.h"
#include "client/core/state/shard.h"
#include "common/check.h"
#include "proto/wire.h"

namespace whale::client {

class Sessions {
 public:
  Sessions(const Env* env, ClusterView* cluster, const HeldTicket* ticket,
           Operations* operations, Router* router)
      : env_(*env),
        cluster_(*cluster),
        ticket_(*ticket),
        operations_(*operations),
        router_(*router) {}

  // Routes the write as soon as it can have a number.
  void Admit(PendingOperation* operation) {
    WHALE_DCHECK(operation->is_write && operation->number == 0);
    operation->stage = Stage::kTurn;
    operation->shard->turn.PushBack(operation);
    PumpTurn(operation->shard);
  }
  void ReleaseNumber(PendingOperation* operation);
  void FailTurn(Shard* shard, const absl::Status& why);
  // The server does not know the session of this write.
  void OnEnded(const PendingOperation& operation);
  void DropSessions();

  // The three ends of a request that opens a session or keeps it alive.
  [[gnu::noinline]] void OnInternalAnswer(PendingOperation* operation,
                                          wire::Result result);
  void ExpireInternal(PendingOperation* operation);
  void FailInternal(PendingOperation* operation, const absl::Status& why);

  void SetLease(int64_t lease_ns);
  bool awaits_ticket() const { return await_ticket_until_ns_ != INT64_MAX; }
  void StopAwaitingTicket();
  // Finds out whether the client has paused for too long to trust its sessions.
  void CatchUp();
  void SendKeepAlives();
  int64_t keep_alive_at_ns() const { return keep_alive_at_ns_; }

 private:
  int64_t KeepAlivePauseNs() const;
  void PumpTurn(Shard* shard);
  void OpenSession(Shard* shard);
  void DoubtSessions();
  void DropSession(Shard* shard);
  PendingOperation* SendInternal(Shard* shard, wire::RequestType type,
                                 int64_t deadline_ns);
  void EndInternal(PendingOperation* operation);
  void RefuseWrites(Shard* shard);

  const Env& env_;
  ClusterView& cluster_;
  const HeldTicket& ticket_;
  Operations& operations_;
  Router& router_;

  int64_t await_ticket_until_ns_ = INT64_MAX;  // max: writes do not wait
  int64_t session_lease_ns_ = 0;
  int64_t keep_alive_at_ns_ = INT64_MAX;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_ROUTE_SESSIONS_H_
