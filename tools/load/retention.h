// Finds out whether a cluster still has the keys that a load or restore wrote.
//
// Acknowledged writes go in two ways: a cluster that evicts deletes them to
// make space, and a failure may lose them. A key that a client has deleted is
// no failure. It looks like an evicted one, so it is recognized only if no
// server has evicted anything meanwhile.
//
// Thread-safety: none.
#ifndef WHALE_TOOLS_LOAD_RETENTION_H_
#define WHALE_TOOLS_LOAD_RETENTION_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "tools/options/cluster_flags.h"
#include "whale/client.h"

namespace whale::tools {

class Retention {
 public:
  // Before the first write. The client outlives it.
  Retention(const ClusterFlags& flags, Client* client);

  // Takes memory for each key, but only if the cluster evicts.
  void Add(std::string_view key, const WriteOptions& options);
  // The write of this key has turned out to have no effect.
  void Remove(std::string_view key);
  // After the last write. Lists all keys if the cluster evicts, and waits for
  // the servers' next reports if one is gone. Errors:
  // kDataLoss, kResourceExhausted (keys are gone), those of the listing.
  absl::Status Check();

 private:
  // The evicted keys of each live server, by its incarnation.
  using Evictions = std::map<uint64_t, uint64_t>;

  // Waits for reports that the coordinator has got after `since`. Returns
  // nothing if the coordinator does not reply.
  std::optional<Evictions> CountEvictions(absl::Time since) const;
  bool MayHaveEvicted() const;

  const ClusterFlags flags_;
  Client* const client_;
  const ClusterInfo before_;
  std::optional<Evictions> evictions_before_;
  absl::flat_hash_map<uint64_t, absl::Time> expiries_;  // by the key's hash
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_LOAD_RETENTION_H_
