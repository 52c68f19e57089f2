// The guest's disk: a range of the volume, under the writes that no committed
// checkpoint has yet.
//
// Writes stay in memory until their checkpoint, so a flush has nothing to do:
// a guest that is resumed has lost the memory of a lost write, too.
//
// Thread-safety: one thread reads and writes, and another takes checkpoints.
#ifndef WHALE_VOLUME_VM_DISK_H_
#define WHALE_VOLUME_VM_DISK_H_

#include <array>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <mutex>
#include <span>
#include <string_view>

#include "absl/status/statusor.h"
#include "common/units.h"
#include "volume/core/extents.h"
#include "volume/vm/pages.h"
#include "volume/vm/store.h"

namespace whale::vm {

using DiskPages = std::map<uint64_t, std::array<char, kPageBytes>>;

// First the zeros, then the pages. Zeros cost nothing for their length.
struct DiskChanges {
  void Zero(uint64_t offset, uint64_t bytes);
  // Into a buffer that begins at `offset`.
  void CopyTo(uint64_t offset, std::span<char> buffer) const;
  // As part of the store's open transaction.
  absl::Status WriteTo(Store* store) const;

  volume::Extents zeros;
  DiskPages pages;
};

class Disk {
 public:
  // `max_open_bytes`: the writes after which it is time for a checkpoint.
  Disk(Store* store, uint64_t bytes, uint64_t max_open_bytes = 32 * kMiB)
      : store_(store), bytes_(bytes), max_open_bytes_(max_open_bytes) {}

  // REQUIRES for all three: the range is within the disk.
  absl::Status Read(uint64_t offset, std::span<char> buffer);
  // Waits while the disk is full and a checkpoint is being committed. It must
  // not wait at other times, because QEMU stops only when its writes are done.
  // Instead it fails with kResourceExhausted before the writes outgrow a
  // transaction. QEMU then pauses, and repeats them after the checkpoint.
  absl::Status Write(uint64_t offset, std::string_view bytes);
  absl::Status Zero(uint64_t offset, uint64_t bytes);

  bool IsFull() const;
  // Returns the writes so far, for a checkpoint; valid until Unseal. Fails if a
  // Read or Write has failed, so that no checkpoint has a guest that saw it.
  absl::StatusOr<const DiskChanges*> Seal();
  // The store has the sealed writes, or the guest is about to end.
  void Unseal();
  // The checkpoint is given up, so the next one gets its writes, too.
  void Withdraw();

  uint64_t bytes() const { return bytes_; }

 private:
  absl::Status ReadLocked(uint64_t offset, std::span<char> buffer);
  bool IsFullLocked() const;

  Store* const store_;
  const uint64_t bytes_;
  const uint64_t max_open_bytes_;

  mutable std::mutex mutex_;
  std::condition_variable unsealed_;
  DiskChanges open_;
  DiskChanges sealed_;
  bool is_sealed_ = false;
  absl::Status status_;
};

}  // namespace whale::vm

#endif  // WHALE_VOLUME_VM_DISK_H_
