// A pool's file read from outside: by `whale log`, `whale dump --pool` and the
// check of replicas after a benchmark.
//
// The file is mapped privately: nothing here changes it, and a server may have
// it open meanwhile (what is read then is of different moments). The very code
// of recovery finds the records.
//
// Thread-safety: const calls may run together.
#ifndef WHALE_TOOLS_POOL_VIEW_H_
#define WHALE_TOOLS_POOL_VIEW_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/ids.h"
#include "logstore/pool.h"
#include "logstore/recovery.h"
#include "logstore/segment_map.h"
#include "pmem/shm_domain.h"
#include "tools/pool/mapped_file.h"

namespace whale::tools {

struct ShardView {
  logstore::ShardState state;
  Lsn committed;                  // as far as this replica knows
  logstore::RecoveryResult walk;  // of the run
  uint64_t settled_records = 0;
  uint64_t settled_bytes = 0;
  uint64_t time_ms = 0;  // keys that expire up to then are absent
  std::vector<uint32_t> damaged_slots;  // that hold settled records
  // What stands in the place of each corrupt settled record's header.
  std::vector<logstore::RecordHeader> corrupt_settled;
  // The file may be behind what its server had: its cells prove nothing.
  bool disk_lagged = false;

  size_t damaged_places() const {
    return walk.damage.size() + damaged_slots.size();
  }
};

class PoolView {
 public:
  // Errors: kNotFound, kPermissionDenied (the file), as Pool::Open.
  static absl::StatusOr<std::unique_ptr<PoolView>> Open(
      const std::string& path);
  PoolView(const PoolView&) = delete;
  PoolView& operator=(const PoolView&) = delete;

  const std::string& path() const { return path_; }
  const logstore::Geometry& geometry() const { return pool_->geometry(); }
  // Returns 1 + the highest shard that the pool has ever held or can hold.
  uint32_t shard_limit() const { return pool_->shard_limit(); }
  const ShardCounts& shard_counts() const { return pool_->shard_counts(); }
  bool HasShard(ShardId shard) const { return pool_->HasArea(shard); }
  // Returns false if splits up to `counts` have moved the key out of the shard.
  // Its records stay in the log until they are cleaned.
  bool Keeps(const ShardCounts& counts, ShardId shard,
             const logstore::RecordHeader& record) const;
  const std::byte* base() const { return pool_->mapping().base; }

  // Visits all whole records of a shard: the settled ones in any order, then
  // the run in its order. Headers stay valid, key and value follow them.
  // The view is empty unless HasShard(shard). Errors: kDataLoss (the shard's
  // state).
  absl::StatusOr<ShardView> Walk(ShardId shard,
                                 logstore::RecordVisitor visit) const;

 private:
  PoolView(std::string path, std::unique_ptr<MappedPoolFile> file)
      : path_(std::move(path)), file_(std::move(file)) {}
  Lsn KnownCommitted(const logstore::ShardArea& area,
                     const logstore::ShardState& state) const;

  const std::string path_;
  const std::unique_ptr<MappedPoolFile> file_;
  pmem::ShmDomain domain_;
  std::unique_ptr<logstore::Pool> pool_;
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_POOL_VIEW_H_
