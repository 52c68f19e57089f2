// Decides an operation's next step: it waits for the map, its session or a
// link, or it ends.
//
// It sends nothing and runs no callback, so it never re-enters its caller.
//
// Thread-safety: that of its core.
#ifndef WHALE_CLIENT_CORE_ROUTE_DISPATCHER_H_
#define WHALE_CLIENT_CORE_ROUTE_DISPATCHER_H_

#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/core/route/messages.h"
#include "client/core/route/router.h"
#include "client/core/route/sessions.h"
#include "client/core/state/cluster_view.h"
#include "client/core/state/env.h"
#include "client/core/state/link.h"
#include "client/core/state/operation.h"
#include "client/core/state/operations.h"
#include "client/core/state/read_habits.h"
#include "client/core/state/shard.h"
#include "client/core/state/value_memory.h"

namespace whale::client {

class Dispatcher {
 public:
  Dispatcher(const Env* env, ValueMemory* memory, ClusterView* cluster,
             ReadHabits* habits, Operations* operations, Router* router,
             Sessions* sessions, const ErrorTexts* errors)
      : env_(*env),
        memory_(*memory),
        cluster_(*cluster),
        habits_(*habits),
        operations_(*operations),
        router_(*router),
        sessions_(*sessions),
        errors_(*errors) {}

  // Finds the shard of a new operation, and places it.
  void Route(PendingOperation* operation) {
    cluster_.has_map() ? ToShard(operation) : Place(operation);
  }
  // Moves an operation to the queue or timer from which it can go on.
  void Place(PendingOperation* operation);
  void Finish(PendingOperation* operation, absl::Status status);
  void FinishInDoubt(PendingOperation* operation);
  [[gnu::noinline]] void OnWrongEpoch(PendingOperation* operation);
  [[gnu::noinline]] void OnMoved(PendingOperation* operation);

  // These move operations on whose wait is over.
  bool awaits_map() const { return !without_map_.empty(); }
  void RouteWaiting();
  void RerouteOperations(const std::vector<bool>& changed);
  void Disperse(Link* link);
  void ResumeBackedOff();

  // These end operations without a reply.
  void ExpireOperations();
  void ExpireAll();
  // All but those of Sleep.
  void FailAll(const absl::Status& why);
  void EndCanceled(const absl::flat_hash_set<const void*>& callers);
  void FailWithoutMap(const absl::Status& why);
  [[gnu::noinline]] void FailQueue(Link* link, const absl::Status& why);

 private:
  void ToShard(PendingOperation* operation);
  // By the newest map. Errors: a batch has keys of several groups.
  absl::StatusOr<Shard*> ShardOfKeys(const PendingOperation& operation);
  void RouteBatch(PendingOperation* operation);
  void Expire(PendingOperation* operation);

  const Env& env_;
  ValueMemory& memory_;
  ClusterView& cluster_;
  ReadHabits& habits_;
  Operations& operations_;
  Router& router_;
  Sessions& sessions_;
  const ErrorTexts& errors_;

  OperationQueue without_map_;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_ROUTE_DISPATCHER_H_
