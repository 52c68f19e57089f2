// The backup of a host in method `rowan`: one stream for the records of all
// primaries, which is the backup's log.
//
// One thread digests the stream, which only points the index into it. It cleans
// the stream by moving live records to a log of its own. At its start it
// recovers both, and then primaries send again what they have not seen flushed.
//
// Thread-safety: none.
#ifndef WHALE_BENCH_REPLICATION_ROWAN_BACKUP_H_
#define WHALE_BENCH_REPLICATION_ROWAN_BACKUP_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "absl/status/statusor.h"
#include "bench/replication/backup_log.h"
#include "bench/replication/node.h"
#include "bench/replication/store.h"
#include "bench/replication/worker.h"

namespace whale::bench::replication {

class RowanBackup final : public Node {
 public:
  static uint64_t MemoryBytes(const Case& config, bool packs_appends);
  // Errors: those of Fabric::Register and Fabric::OpenStream.
  static absl::StatusOr<std::unique_ptr<Node>> Start(const Machine& machine);

  bool Step() override;
  int64_t NextDeadlineNs() const override { return digest_at_ns_; }

  const Store& store() const { return store_; }

 private:
  struct Layout {
    Layout(const Case& config, bool packs_appends);

    uint32_t slot_bytes;
    uint64_t stream_bytes;
    Store::Shape store;  // comes first in the memory
  };

  explicit RowanBackup(const Machine& machine);
  absl::Status Open();
  void Recover();
  void Digest(const fabric::Filled& slot);

  const Machine machine_;
  const Layout layout_;
  const std::span<const std::byte> stream_memory_;
  Store store_;
  BackupLog log_;
  fabric::StreamId stream_;
  Welcome welcome_;
  int64_t digest_at_ns_ = 0;
  std::vector<std::byte> joined_;
  std::array<fabric::Event, 16> events_;
  std::array<fabric::Filled, 64> slots_;
};

}  // namespace whale::bench::replication

#endif  // WHALE_BENCH_REPLICATION_ROWAN_BACKUP_H_
