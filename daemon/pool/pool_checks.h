// Whether a server's pool suits its host and its flags.
//
// Thread-safety: any thread.
#ifndef WHALE_DAEMON_POOL_POOL_CHECKS_H_
#define WHALE_DAEMON_POOL_POOL_CHECKS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "common/ids.h"
#include "daemon/host/memory_room.h"
#include "daemon/pool/pool_options.h"

namespace whale::daemon {

// Returns true if a new pool at `path` would take memory that the kernel cannot
// drop. `domain`: as in PoolOptions.
bool NewPoolIsInMemory(const std::string& path, const std::string& domain);
// Memory that is allocated beyond `room` would end processes. An existing pool
// may count on swap. Errors: kResourceExhausted.
absl::Status CheckPoolFitsMemory(uint64_t pool_bytes, bool is_new,
                                 const std::optional<MemoryRoom>& room);

// A NIC cannot use a file on a disk that is mapped through the page cache.
// Errors: kFailedPrecondition.
absl::Status CheckNewPoolCanBePinned(const std::string& path,
                                     const PoolOptions& options);
absl::Status CheckPoolCanBePinned(const pmem::PoolFile& file);

// Returns true if no coordinator has ever accepted the pool, so it has no data.
bool IsBlankPool(const logstore::Pool& pool);

// Errors: kFailedPrecondition (it is another server's pool).
absl::Status CheckPoolOwner(const OpenedPool& opened, ServerId server);

// Returns a warning for each given flag that an existing pool does not follow,
// except for a larger --pool-bytes (pool_growth.h).
std::vector<std::string> IgnoredPoolFlags(const OpenedPool& opened,
                                          const PoolOptions& options);

// Removes memory of deleted pools from /dev/shm, and logs it.
void CleanUpMemory(const std::string& pool_path);

}  // namespace whale::daemon

#endif  // WHALE_DAEMON_POOL_POOL_CHECKS_H_
