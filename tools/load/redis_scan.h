// Reads all strings, hashes and sets of a Redis database that may change
// meanwhile.
//
// A key that exists from the beginning to the end is visited at least once,
// with a value and a TTL that it had together. Others may be visited or not.
//
// A page of keys takes three round trips: SCAN; types and lengths; values and
// TTLs. The lengths bound the size of the replies, so a string that is too
// large is never fetched. For hashes and sets, two more round trips ask for
// their elements and memory, which bound them roughly. One with few elements is
// fetched like a string. Another one is read by HSCAN or SSCAN until it is too
// large, and so need not be of one moment. Without MEMORY USAGE, a hash or set
// may turn out huge, and its reply is then discarded as it arrives.
//
// Thread-safety: none.
#ifndef WHALE_TOOLS_LOAD_REDIS_SCAN_H_
#define WHALE_TOOLS_LOAD_REDIS_SCAN_H_

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "tools/load/redis_connection.h"
#include "tools/load/skipped_keys.h"

namespace whale::tools {

struct ScanOptions {
  size_t max_key_bytes = 0;
  // `expires` is infinite if the key stays. An error ends the scan.
  std::function<absl::Status(std::string_view key, std::string_view value,
                             bool is_typed, absl::Time expires)>
      visit;
  std::function<void(const std::string&)> warn;
  // Only in a Redis Cluster: whether another node owned the slot when the
  // import began.
  std::function<bool(size_t slot)> is_foreign_slot = nullptr;
};

// Adds the keys that Whale cannot take to `skipped`.
absl::Status ScanRedis(RedisConnection* redis, const ScanOptions& options,
                       SkippedKeys* skipped);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_LOAD_REDIS_SCAN_H_
