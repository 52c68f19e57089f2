// Tells whether the source of an import is a gateway of the target cluster.
//
// It puts a reserved key with a random name into the target, asks the source
// for it, and deletes it. Unlike a comparison of ids, that works with gateways
// of every release and through proxies, and tells a cluster from one that was
// started on a copy of its files.
//
// Thread-safety: none.
#ifndef WHALE_TOOLS_LOAD_OWN_GATEWAY_H_
#define WHALE_TOOLS_LOAD_OWN_GATEWAY_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "tools/load/redis_connection.h"
#include "whale/client.h"

namespace whale::tools {

// `source` is open on `database`, and is so again after a success. Writes
// nothing if the source is known to be another program. An error means that the
// result is unknown.
absl::StatusOr<bool> IsOwnGateway(RedisConnection* source, uint32_t database,
                                  Client* target);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_LOAD_OWN_GATEWAY_H_
