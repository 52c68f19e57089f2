// Pools that come back with less than they had: a corrupt record at the end of
// a log, an old copy that an operator puts back, corrupt records in all
// replicas. The harmed servers restart at once, so they take part in the
// change.
//
// Harm is done only while all replicas are complete, and every record keeps an
// intact copy. So no acknowledged write may be lost, except with spare syncs
// (Cluster::NoteCorruptEnd).
//
// Thread-safety: none. Ownership: the cluster outlives it.
#ifndef WHALE_SIM_POOL_FAULTS_H_
#define WHALE_SIM_POOL_FAULTS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "common/ids.h"
#include "common/prng.h"
#include "sim/cluster.h"

namespace whale::sim {

struct PoolFaultOptions {
  bool corrupt_end = false;
  bool old_copy = false;
  bool corrupt_all = false;

  // For the description of a scenario: names, each after a space.
  std::string Names() const;
};

// An intact record in a server's memory.
struct StoredRecord {
  Lsn lsn;
  size_t offset = 0;  // in the memory
  size_t checked_bytes = 0;
};
// Returns the records of the run up to the first hole. REQUIRES: it runs.
std::vector<StoredRecord> RecordsOfRun(ServerNode& server, ShardId shard);

// What becomes of a primary's pool in a power loss.
enum class PrimaryFate : uint8_t { kLost, kOld, kCorrupt };
// Cuts the power of all servers while the first mirror syncs what `write` has
// submitted to the shard, and starts them again. Runs the world meanwhile.
// REQUIRES: the servers run and have disks, and the shard has a chain backup.
void TearWrites(Cluster* cluster, ShardId shard, PrimaryFate fate,
                const std::function<void()>& write);

class PoolFaults {
 public:
  PoolFaults(Cluster* cluster, uint64_t seed, const PoolFaultOptions& options);

  void Start();
  void Stop() { stopped_ = true; }
  // An old copy of a primary's pool lacks values that only it had. If their
  // mirror restarts too, or misses a change, nobody can tell that they were not
  // committed.
  bool MayHaveTakenValues() const {
    return has_mirror_restarted_ ||
           cluster_->store().changes().left_out > left_out_before_copy_;
  }

 private:
  void Inject();
  void CorruptEnd(ShardId shard, int tries,
                  uint64_t committed_before = UINT64_MAX);
  void PutBackOldCopy();
  void CorruptAll();
  // The indices of the shard's members, the primary first.
  std::vector<size_t> MembersOf(ShardId shard) const;
  Epoch EpochOf(ShardId shard) const;
  ShardId AnyShard();
  void Corrupt(size_t index, ShardId shard, const StoredRecord& record);
  // Crashes the server, and some of the others. All start again soon.
  void CrashWithOthers(size_t index);
  void Restart(size_t index, int64_t min_down_ns = 0);

  Cluster* const cluster_;
  const PoolFaultOptions options_;
  Prng random_;
  bool stopped_ = false;
  bool has_mirror_restarted_ = false;  // with an old copy of its primary
  uint64_t left_out_before_copy_ = UINT64_MAX;  // the first old copy
};

}  // namespace whale::sim

#endif  // WHALE_SIM_POOL_FAULTS_H_
