// A server's pool: opened and perhaps enlarged, or made when there is none yet.
#ifndef WHALE_DAEMON_POOL_SERVER_POOL_H_
#define WHALE_DAEMON_POOL_SERVER_POOL_H_

#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "common/ids.h"
#include "daemon/pool/pool_options.h"
#include "logstore/pool.h"

namespace whale::daemon {

// Opens DIR/pool, or makes it. Errors: as PoolFile and Pool;
// kFailedPrecondition (the pool is another server's); kInvalidArgument (domain;
// too small for the shards, with the least size that would do);
// kResourceExhausted (disk or memory).
//
// `find_shards` may be empty. Otherwise its result replaces options.shards, and
// a pool that has never joined a cluster is made again if it has another
// number. It is not called for any other pool.
absl::StatusOr<OpenedPool> OpenPool(
    const std::string& dir, ServerId server, PoolOptions options,
    const std::function<uint32_t()>& find_shards = {});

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

#endif  // WHALE_DAEMON_POOL_SERVER_POOL_H_
