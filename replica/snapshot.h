// Keys of a shard as they were at one moment, while a client fetches them page
// by page (proto/snapshot.h).
//
// Neither writers nor the cleaner wait for a snapshot. Instead, it saves what
// it still needs just before that goes away (docs/spec/snapshot.pml).
//
// Thread-safety: none. Ownership: the shard's state outlives it.
#ifndef WHALE_REPLICA_SNAPSHOT_H_
#define WHALE_REPLICA_SNAPSHOT_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace whale::replica {

class Snapshot {
 public:
  Snapshot() = default;
  virtual ~Snapshot() = default;
  Snapshot(const Snapshot&) = delete;
  Snapshot& operator=(const Snapshot&) = delete;

  // Appends at most `max_bytes` from `offset` on, and returns the number for
  // wire::SnapshotPage::rest_bytes. Returns nothing if it has no such offset.
  // Bytes before `offset` may be gone afterwards.
  virtual std::optional<uint64_t> Read(uint64_t offset, size_t max_bytes,
                                       std::string* page) = 0;
  // The memory that it has, or may soon need.
  virtual uint64_t held_bytes() const = 0;
};

}  // namespace whale::replica

#endif  // WHALE_REPLICA_SNAPSHOT_H_
