// Turns records of a log into the changes that programs get.
//
// Thread-safety: none.
#ifndef WHALE_CLIENT_READERS_CHANGES_H_
#define WHALE_CLIENT_READERS_CHANGES_H_

#include <cstdint>
#include <string_view>
#include <vector>

#include "logstore/record.h"
#include "whale/client.h"

namespace whale::client {

// When a key that a get has just found disappears. The arguments are those of
// its OperationResult.
absl::Time ExpiryOfGet(uint64_t lifetime_ms, uint64_t expires_ms);

struct ChangeCollector {
  // Ignores a record that is not asked for.
  void Add(const logstore::RecordHeader& record);

  std::string_view prefix = {};
  bool with_reserved = false;
  bool keys_only =
      false;              // records may have no values, and puts get empty ones
  uint64_t shard_ms = 0;  // the shard's clock at the reply
  std::vector<Change> changes = {};
  uint64_t last_batch = 0;  // the head of the last change's batch
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_READERS_CHANGES_H_
