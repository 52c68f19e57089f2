// A server's pool: opened and perhaps enlarged, or made when there is none yet.
#ifndef WHALE_DAEMON_SERVER_POOL_H_
#define WHALE_DAEMON_SERVER_POOL_H_

#include <cstdint>
#include <memory>
#include <set>
#include <string>

#include "absl/status/statusor.h"
#include "common/ids.h"
#include "common/units.h"
#include "logstore/pool.h"
#include "pmem/pool_file.h"

namespace whale::daemon {

// The name of the pool in a server's directory.
inline constexpr const char* kPoolName = "pool";

struct PoolOptions {
  // Takes domain pmem on a file system without DAX, too.
  bool allow_non_dax = false;
  // Domain disk: "always", or "interval=TIME" if the disk may be behind by
  // TIME.
  std::string persist = "always";
  // The others are for a pool that is made. An existing pool follows only a
  // larger `pool_bytes`, if that is in `given`.
  // "shm", "disk", "pmem", or "auto": disk if the directory is on a disk, else
  // shm.
  std::string domain = "auto";
  uint64_t pool_bytes = kGiB;
  uint64_t segment_bytes = 8 * kMiB;
  uint32_t ring_slots = 8192;
  uint32_t shards = 0;   // of the cluster
  uint32_t workers = 1;  // servers on each host (common/workers.h)
  // Names of the flags that the operator gave. A warning names those that an
  // existing pool cannot follow.
  std::set<std::string> given;
  // A NIC will pin the pool's memory.
  bool is_pinned = false;
};

struct OpenedPool {
  std::unique_ptr<pmem::PoolFile> file;
  std::unique_ptr<logstore::Pool> pool;  // in `file`
};

// Opens DIR/pool, or makes it. Errors: as PoolFile and Pool;
// kFailedPrecondition (the pool is another server's); kInvalidArgument (domain;
// too small for the shards, with the least size that would do);
// kResourceExhausted (disk or memory).
absl::StatusOr<OpenedPool> OpenPool(const std::string& dir, ServerId server,
                                    const PoolOptions& options);

// Returns the largest pool for a device or file that exists already. Logs if
// that leaves a part unused. Errors: kInvalidArgument, as OpenPool.
absl::StatusOr<logstore::Geometry> GeometryInMedium(uint64_t medium_bytes,
                                                    ServerId server,
                                                    const PoolOptions& options);

// Returns the size of a new pool file: options.pool_bytes, or the minimum size
// if options.pool_bytes is too small but holds half of the segments needed.
uint64_t NewPoolBytes(ServerId server, const PoolOptions& options);
// Tells the operator that NewPoolBytes has chosen the minimum.
std::string PoolBytesRaisedText(uint64_t given_bytes, uint64_t taken_bytes);

// From the system's random source.
uint64_t RandomNumber();

}  // namespace whale::daemon

#endif  // WHALE_DAEMON_SERVER_POOL_H_
