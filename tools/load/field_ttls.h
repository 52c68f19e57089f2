// Finds the fields of Redis's hashes that have TTLs of their own. Redis has
// them from 7.4 on. Whale does not, and would keep such a field for ever.
//
// Thread-safety: none.
#ifndef WHALE_TOOLS_LOAD_FIELD_TTLS_H_
#define WHALE_TOOLS_LOAD_FIELD_TTLS_H_

#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "gateway/store/collection.h"
#include "tools/load/redis_connection.h"

namespace whale::tools {

// Returns true if the server has such TTLs. An error if it does not tell them
// to this user.
absl::StatusOr<bool> HasFieldTtls(RedisConnection* redis);

// The questions for several hashes share a round trip.
void AskForFieldTtls(RedisConnection* redis, std::string_view key,
                     const gateway::Collection& hash);
// Takes the replies. Returns true if a field has a TTL. Removes the fields that
// are gone by now, since they may have expired.
absl::StatusOr<bool> ReceiveFieldTtls(RedisConnection* redis,
                                      gateway::Collection* hash);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_LOAD_FIELD_TTLS_H_
