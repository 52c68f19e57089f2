// Which scripts and transactions need only their group, so that other commands
// of their connection may pass them. All others are barriers.
//
// Thread-safety: as the call.
#ifndef WHALE_GATEWAY_SESSION_BARRIERS_H_
#define WHALE_GATEWAY_SESSION_BARRIERS_H_

#include "common/placement.h"
#include "gateway/call/call.h"
#include "gateway/session/transaction.h"

namespace whale::gateway {

// Returns true if the call names keys, and all are of one group.
bool NamesOneGroup(const Call& call, int database,
                   const KeyPlacement& placement);
// Returns true if the gateway has the script of this call, and it lists no
// keys. That of EVAL is cached now, since an EVALSHA may pass the call.
bool PrepareToBePassed(const Call& script);
// Returns true if EXEC would use one group, and nothing of its connection.
bool StaysInOneGroup(const Transaction& transaction, int database,
                     const KeyPlacement& placement);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_SESSION_BARRIERS_H_
