// Checks a QEMU command line for state that a checkpoint would miss.
//
// A checkpoint has the guest's memory, its devices and one disk. Whatever else
// the guest can change (a disk image, a shared directory, a device of the host)
// would not fit the guest after a resume, and is refused.
#ifndef WHALE_VOLUME_VM_ARGUMENTS_H_
#define WHALE_VOLUME_VM_ARGUMENTS_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/units.h"

namespace whale::vm {

// The block node by which QEMU reaches the disk in the volume.
inline constexpr std::string_view kDiskNode = "whale-disk";

struct QemuArguments {
  // The command line, in which every network backend has an id.
  std::vector<std::string> words;
  uint64_t memory_bytes = 128 * kMiB;  // QEMU's default
  std::vector<std::string> network_ids;
  bool attaches_disk = false;  // a -device names kDiskNode
  bool uses_terminal = false;  // for a console or a monitor
  bool has_own_log = false;    // -d or -D
  bool pauses_at_panic = false;
  std::string machine;  // its type; empty: QEMU's default
  // The arguments, without the values of those that only concern the host.
  std::string hardware;
};

// `words` begins with the program. Errors: kInvalidArgument, which names the
// argument and what to use in its place.
absl::StatusOr<QemuArguments> CheckArguments(
    const std::vector<std::string>& words);

// The machine type with which `devices` were saved, if the arguments leave its
// version open; else empty. The default version differs between QEMUs.
std::string MachineForResume(const QemuArguments& arguments,
                             std::string_view devices);

}  // namespace whale::vm

#endif  // WHALE_VOLUME_VM_ARGUMENTS_H_
