// A client that reads all changes of all shards from the beginning, again and
// again, and writes down which version each key has by them.
//
// Thread-safety: none. Ownership: what the constructor gets outlives it.
#ifndef WHALE_SIM_FOLLOWER_H_
#define WHALE_SIM_FOLLOWER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/readers/feed_follower.h"
#include "sim/checkers/history.h"
#include "sim/cluster.h"
#include "sim/workload.h"

namespace whale::sim {

class Follower {
 public:
  // `seed`: of the times between reads.
  Follower(Cluster* cluster, Workload* workload, checkers::History* history,
           uint64_t seed);
  ~Follower() { *alive_ = false; }

  void Start() { ReadNext(); }
  // Times at which the follower had all changes of a shard.
  uint64_t snapshots() const { return snapshots_; }
  // Damage in a log that a server has sent; empty: none.
  const std::string& problem() const { return problem_; }

 private:
  struct Shard {
    uint32_t among = 0;  // it has its range among so many shards
    std::map<std::string, uint64_t> versions;  // 0: deleted
    bool is_over = false;  // the servers have forgotten what comes next
  };

  void ReadNext();
  void Take(size_t shard, int64_t asked, const client::OperationResult& result);
  void AddSnapshot(size_t shard, int64_t asked);

  Cluster* const cluster_;
  Workload* const workload_;
  checkers::History* const history_;
  Prng random_;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  std::shared_ptr<ClientNode> client_;
  client::FeedFollower feeds_;
  std::vector<Shard> shards_;  // by feed
  uint64_t most_bytes_;
  uint64_t snapshots_ = 0;
  std::string problem_;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_FOLLOWER_H_
