// Reads one version of a key from a pool, without any request to its server.
//
// Thread-safety: none; the pool must not change meanwhile.
#ifndef WHALE_SIM_CHECKERS_STORED_VALUE_H_
#define WHALE_SIM_CHECKERS_STORED_VALUE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "common/ids.h"
#include "logstore/pool.h"

namespace whale::checkers {

// Returns nothing if the pool lacks that record, or has a hole or damage at or
// before it. REQUIRES: the pool holds the shard.
std::optional<std::string> StoredValue(logstore::Pool* pool, ShardId shard,
                                       uint64_t key_hash, uint64_t version);

}  // namespace whale::checkers

#endif  // WHALE_SIM_CHECKERS_STORED_VALUE_H_
