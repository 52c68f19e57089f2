// Chooses the server for an operation whose shard is known.
//
// Thread-safety: that of its core.
#ifndef WHALE_CLIENT_CORE_ROUTE_ROUTER_H_
#define WHALE_CLIENT_CORE_ROUTE_ROUTER_H_

#include <cstdint>

#include "client/core/state/cluster_view.h"
#include "client/core/state/env.h"
#include "client/core/state/link.h"
#include "client/core/state/operation.h"
#include "client/core/state/operations.h"
#include "client/core/state/shard.h"

namespace whale::client {

class Router {
 public:
  Router(Env* env, ClusterView* cluster, Operations* operations)
      : env_(*env),
        cluster_(*cluster),
        operations_(*operations),
        spread_(env->Random()) {}

  // Puts it into that server's queue, or backs off if there is none.
  void ToLink(PendingOperation* operation);

 private:
  Link* ChooseReplica(const Shard& shard);
  Link* ChooseLink(PendingOperation* operation);

  Env& env_;
  ClusterView& cluster_;
  Operations& operations_;

  uint64_t spread_;  // next replica to read from
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_ROUTE_ROUTER_H_
