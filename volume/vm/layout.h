// The format of a volume that holds a guest.
//
//   header   a GuestHeader, at 0, and perhaps a GuestSetup after it
//   disk     the raw image, at 1 MiB
//   table    a Slot for each page of memory
//   devices  QEMU's migration stream, without the memory
//   slot A   the pages of memory whose entry says so
//   slot B   the same
//
// Each part begins at a multiple of 1 MiB. Numbers are little-endian.
#ifndef WHALE_VOLUME_VM_LAYOUT_H_
#define WHALE_VOLUME_VM_LAYOUT_H_

#include <cstdint>
#include <string_view>

#include "common/units.h"
#include "volume/vm/pages.h"

namespace whale::vm {

struct GuestHeader {
  static constexpr uint64_t kMagic = 0x6d762d656c616877;  // "whale-vm"
  static constexpr uint64_t kFormat = 1;

  // These four never change.
  uint64_t magic = kMagic;
  uint64_t format = kFormat;
  uint64_t memory_bytes = 0;
  uint64_t disk_bytes = 0;

  uint64_t checkpoint = 0;  // counts them
  // 0: the guest is powered off, and only its disk is valid.
  uint64_t device_bytes = 0;
  uint64_t memory_checksum = 0;  // 0: none

  bool is_on() const { return device_bytes != 0; }
  std::string_view bytes() const {
    return {reinterpret_cast<const char*>(this), sizeof *this};
  }
};

// Valid only if it has the header's checkpoint, because a volume that was
// written at cluster version 12 may have that of an earlier one.
struct GuestSetup {
  uint64_t checkpoint = 0;
  uint64_t fingerprint = 0;  // of the QEMU that has taken it; 0: not known
};

enum class Slot : char { kZeros = 0, kA = 1, kB = 2 };

struct Layout {
  static constexpr uint64_t kDisk = kMiB;
  static constexpr uint64_t kMaxDeviceBytes = 64 * kMiB;

  explicit Layout(const GuestHeader& header)
      : table(kDisk + RoundUp(header.disk_bytes, kMiB)),
        devices(table + RoundUp(header.memory_bytes / kPageBytes, kMiB)),
        slot_a(devices + kMaxDeviceBytes),
        slot_b(slot_a + RoundUp(header.memory_bytes, kMiB)),
        end(slot_b + RoundUp(header.memory_bytes, kMiB)) {}

  uint64_t OffsetOf(uint64_t page, Slot slot) const {
    return (slot == Slot::kA ? slot_a : slot_b) + page * kPageBytes;
  }

  uint64_t table, devices, slot_a, slot_b, end;
};

}  // namespace whale::vm

#endif  // WHALE_VOLUME_VM_LAYOUT_H_
