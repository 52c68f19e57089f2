// One life of a guest in QEMU: its start, and its checkpoints (run.h).
//
// Thread-safety: none. Ownership: all arguments but the image outlive it.
#ifndef WHALE_VOLUME_VM_GUEST_H_
#define WHALE_VOLUME_VM_GUEST_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "volume/vm/dirty_pages.h"
#include "volume/vm/disk.h"
#include "volume/vm/disk_server.h"
#include "volume/vm/held_output.h"
#include "volume/vm/image.h"
#include "volume/vm/options.h"
#include "volume/vm/qemu.h"

namespace whale::vm {

// Equal for commands whose QEMUs can load each other's checkpoints. Never 0.
uint64_t FingerprintOf(const QemuArguments& arguments);
absl::StatusOr<std::unique_ptr<GuestMemory>> MemoryFor(
    const RunOptions& options);

class Guest {
 public:
  Guest(const RunOptions& options, Observer* observer, GuestMemory* memory,
        Store* store, Image image);
  ~Guest();

  // Starts QEMU and loads the checkpoint, if there is one. Writes nothing, and
  // does not let the guest run.
  absl::Status Load();
  // REQUIRES: Load has succeeded.
  absl::StatusOr<Ending> Run();

 private:
  enum class Taken : uint8_t {
    kOn,
    kOff,   // only the disk is stored
    kNone,  // an operator has continued or reset the guest meanwhile
  };

  absl::Status StartQemu();
  absl::Status LoadMemory();
  absl::Status TrackPages();
  absl::Status LetRun();
  absl::Status Continue();
  absl::StatusOr<Checkpoint> Capture();
  absl::Duration Copy(std::vector<MemoryPage>* pages);
  absl::StatusOr<Taken> TakeCheckpoint(bool is_last);
  bool is_zero_copy() const {
    return options_.checkpoint == CheckpointMode::kZeroCopy;
  }
  bool is_down() const {
    return qemu_->has_powered_off() || qemu_->has_crashed();
  }

  const RunOptions& options_;
  const uint64_t fingerprint_;
  Observer* const observer_;
  GuestMemory* const memory_;
  Store* const store_;
  Image image_;
  Disk disk_;
  std::optional<DiskServer> disk_server_;
  std::deque<HeldOutput> outputs_;
  std::unique_ptr<Qemu> qemu_;  // ends before those above
  std::unique_ptr<DirtyPages> dirty_pages_;
  PageList unstored_pages_;  // of checkpoints that were given up
  std::vector<char> copies_;
  StartReport report_;
  absl::Duration continued_at_;
  uint64_t changes_at_stop_ = 0;
  bool awaits_reset_ = false;  // it has crashed, and is stored as off
};

}  // namespace whale::vm

#endif  // WHALE_VOLUME_VM_GUEST_H_
