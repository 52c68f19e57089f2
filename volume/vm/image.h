// Reads and writes the checkpoints of a guest in its volume (layout.h).
//
// Memory, devices and disk change in one transaction. Memory may be larger than
// any transaction, so each page has two slots. A large checkpoint first writes
// its pages to the slots that are not in use, in transactions that change
// nothing visible. Its last transaction switches the table.
//
// Thread-safety: none. After an error, only a new Image may be used.
#ifndef WHALE_VOLUME_VM_IMAGE_H_
#define WHALE_VOLUME_VM_IMAGE_H_

#include <cstdint>
#include <functional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "volume/vm/disk.h"
#include "volume/vm/guest_memory.h"
#include "volume/vm/layout.h"
#include "volume/vm/store.h"

namespace whale::vm {

struct MemoryPage {
  uint64_t number = 0;
  const char* bytes = nullptr;
};

// What has changed since the previous checkpoint.
struct Checkpoint {
  std::vector<MemoryPage> pages;  // ascending
  bool is_in_place = false;       // the pages are in registered memory
  uint64_t memory_checksum = 0;
  std::string devices;  // all of them; empty: the guest has powered off
  const DiskChanges* disk = nullptr;  // null: none
  uint64_t fingerprint = 0;           // see GuestSetup
};

class Image {
 public:
  // `max_memory_bytes`: of one transaction.
  static absl::StatusOr<Image> Open(Store* store,
                                    uint64_t max_memory_bytes = 64 * kMiB);

  // `progress` gets the bytes that are done and all bytes, and may end the
  // call. REQUIRES: the guest is on, and `memory` has zeros.
  absl::Status LoadMemory(
      GuestMemory* memory,
      const std::function<absl::Status(uint64_t, uint64_t)>& progress);
  // Returns the bytes that it has written, once they are durable. While the
  // guest is off, "changed" means other than zeros.
  absl::StatusOr<uint64_t> Commit(Checkpoint checkpoint);

  const GuestHeader& header() const { return header_; }
  const std::string& devices() const { return devices_; }

 private:
  Image(Store* store, const GuestHeader& header, uint64_t max_memory_bytes);

  absl::Status Write(uint64_t offset, std::string_view bytes,
                     bool is_in_place = false);
  absl::Status WriteMemory(const Checkpoint& checkpoint);
  absl::Status WritePages(std::span<const MemoryPage> pages, bool is_in_place);
  absl::Status WriteTable();
  absl::Status WriteDevices(std::string_view devices);
  void SetSlot(uint64_t page, Slot slot);
  void ForgetMemory();

  Store* store_;
  GuestHeader header_;
  Layout layout_;
  uint64_t max_memory_bytes_;
  std::vector<Slot> table_;
  std::set<uint64_t> changed_table_pages_;
  std::string devices_;
  uint64_t written_bytes_ = 0;  // by the current Commit
};

}  // namespace whale::vm

#endif  // WHALE_VOLUME_VM_IMAGE_H_
