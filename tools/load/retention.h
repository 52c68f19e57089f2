// Finds out whether a cluster still has the keys that a load or restore wrote.
//
// Acknowledged writes go in two ways: a cluster that evicts deletes them to
// make space, and a failure may lose them.
//
// Thread-safety: none.
#ifndef WHALE_TOOLS_LOAD_RETENTION_H_
#define WHALE_TOOLS_LOAD_RETENTION_H_

#include <cstdint>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "whale/client.h"

namespace whale::tools {

class Retention {
 public:
  // Before the first write. The client outlives it.
  explicit Retention(Client* client)
      : client_(client), before_(client->cluster()) {}

  // Takes memory for each key, but only if the cluster evicts.
  void Add(std::string_view key, const WriteOptions& options);
  // The write of this key has turned out to have no effect.
  void Remove(std::string_view key);
  // After the last write. Lists all keys if the cluster evicts. Errors:
  // kDataLoss, kResourceExhausted (keys are gone), those of the listing.
  absl::Status Check();

 private:
  Client* const client_;
  const ClusterInfo before_;
  absl::flat_hash_map<uint64_t, absl::Time> expiries_;  // by the key's hash
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_LOAD_RETENTION_H_
