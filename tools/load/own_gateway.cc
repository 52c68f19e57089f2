#include "tools/load/own_gateway.h"

#include <random>
#include <string>

#include "absl/strings/str_format.h"
#include "absl/time/time.h"
#include "common/reserved_keys.h"
#include "common/status_macros.h"

namespace whale::tools {
namespace {

// Follows the reserved prefix.
constexpr char kProbeKeyTag = 'i';
// Removes the key of an import that was killed.
constexpr absl::Duration kProbeTtl = absl::Minutes(5);

std::string NewProbeKey() {
  std::random_device random;
  return std::string(kReservedPrefix) + kProbeKeyTag +
         absl::StrFormat("%08x%08x", random(), random());
}

absl::StatusOr<bool> SourceHasKey(RedisConnection* source, uint32_t database,
                                  const std::string& key) {
  // Only database 0 has keys under their stored names.
  if (database != 0) WHALE_RETURN_IF_ERROR(source->Select(0));
  WHALE_ASSIGN_OR_RETURN(const RedisReply type, source->Call({"TYPE", key}));
  if (database != 0) WHALE_RETURN_IF_ERROR(source->Select(database));
  // A user of Redis may be limited to some keys. Whale has no such rights.
  if (IsRedisError(*type, "NOPERM")) return false;
  if (type->type != REDIS_REPLY_STATUS) return UnexpectedReply("TYPE", *type);
  return TextOf(*type) != "none";
}

}  // namespace

absl::StatusOr<bool> IsOwnGateway(RedisConnection* source, uint32_t database,
                                  Client* target) {
  if (!source->may_be_whale()) return false;
  const std::string key = NewProbeKey();
  WHALE_RETURN_IF_ERROR(target->Put(key, "", {.lifetime = kProbeTtl}).status());
  const absl::StatusOr<bool> has_key = SourceHasKey(source, database, key);
  const absl::Status deleted = target->Delete(key).status();
  if (!has_key.ok() || *has_key) return has_key;
  // The cluster's own gateway would have missed an evicted key, too.
  if (absl::IsNotFound(deleted)) {
    return absl::AbortedError(
        "cannot tell whether this is a gateway of the target cluster, because "
        "the key that tests it has expired or was evicted; try again");
  }
  WHALE_RETURN_IF_ERROR(deleted);
  return false;
}

}  // namespace whale::tools
