// The power fails while one disk of three is behind, and the other two are
// replaced by older copies. The shards must wait for the operator's consent,
// name the writes that are lost, and use none of their versions again.
//
// This ends a run, because it loses writes, which the other checkers would have
// to excuse. It has a client and keys of its own.
//
// Thread-safety: none. Ownership: the cluster outlives it.
#ifndef WHALE_SIM_DISKS_OLD_POOLS_H_
#define WHALE_SIM_DISKS_OLD_POOLS_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "client/core/core.h"
#include "sim/cluster.h"

namespace whale::sim {

class OldPools {
 public:
  explicit OldPools(Cluster* cluster) : cluster_(cluster) {}

  // Runs the world, and returns what went wrong, or "". Does nothing if a shard
  // spares no disk. REQUIRES: three servers have all shards, and nothing fails.
  std::string Run();

 private:
  // Returns false if an epoch has ended before the power could fail.
  bool LoseWrites();
  std::string CheckShard(uint32_t shard);
  // Writes the key of each shard once, and returns the versions. A write that
  // has failed has 0.
  std::vector<uint64_t> WriteAll();
  client::OperationResult Do(client::OperationType type, uint32_t shard);
  bool ConsentUntilWhole();

  Cluster* const cluster_;
  std::shared_ptr<ClientNode> client_;
  // By shard:
  std::vector<std::string> keys_;
  std::vector<uint64_t> kept_;  // versions that all disks had
  std::vector<uint64_t> last_;  // those that the lagging disk is missing
};

}  // namespace whale::sim

#endif  // WHALE_SIM_DISKS_OLD_POOLS_H_
