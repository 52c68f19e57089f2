// Finds or creates the volume of a guest, and is its Store.
//
// While the cluster is unreachable or full, calls wait and try again. They give
// up when the observer asks to stop, or after Abandon.
#ifndef WHALE_VOLUME_VM_GUEST_VOLUME_H_
#define WHALE_VOLUME_VM_GUEST_VOLUME_H_

#include <atomic>
#include <memory>
#include <optional>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "volume/vm/guest_memory.h"
#include "volume/vm/layout.h"
#include "volume/vm/options.h"
#include "volume/vm/store.h"
#include "whale/volume.h"

namespace whale::vm {

struct FoundGuest {
  bool has_volume = false;
  bool has_guest = false;    // else the volume has only zeros
  GuestHeader header;        // that it has, or would get
  uint64_t fingerprint = 0;  // see GuestSetup
};

// Disturbs no writer. Errors: kFailedPrecondition if the volume holds other
// data or a guest of another size; kInvalidArgument for the disk image of a new
// one.
absl::StatusOr<FoundGuest> FindGuest(const RunOptions& options,
                                     Observer* observer);
// Gives the volume a guest that is off. REQUIRES: it has none.
absl::Status CreateGuest(const RunOptions& options, const FoundGuest& found,
                         Observer* observer);
// For Client::Register.
Memory MemoryOf(const GuestMemory& memory);

class GuestVolume final : public Store {
 public:
  GuestVolume(std::unique_ptr<Volume> volume, Observer* observer)
      : volume_(std::move(volume)), observer_(observer) {}

  absl::Status Register(const GuestMemory& memory) override;
  void Abandon() override { is_abandoned_ = true; }
  absl::Status Read(uint64_t offset, std::span<char> buffer) override;
  absl::Status Write(uint64_t offset, std::string_view bytes) override;
  absl::Status WriteInPlace(uint64_t offset, std::string_view bytes) override;
  absl::Status Zero(uint64_t offset, uint64_t bytes) override;
  absl::Status Commit() override;

 private:
  absl::Status Persist(absl::FunctionRef<absl::Status()> call);

  const std::unique_ptr<Volume> volume_;
  Observer* const observer_;
  std::atomic<bool> is_abandoned_ = false;
};

}  // namespace whale::vm

#endif  // WHALE_VOLUME_VM_GUEST_VOLUME_H_
