// Runs a guest in an unchanged QEMU, and keeps its checkpoints in a volume.
//
// A checkpoint stops the guest, saves its devices, finds its dirty pages, and
// commits these and the disk's writes as one transaction. Only then the packets
// that the guest has sent before are let out. So nobody on the network has seen
// a state that a resume takes back.
//
// Call it from the thread that lives longest; QEMU dies with that thread.
#ifndef WHALE_VOLUME_VM_RUN_H_
#define WHALE_VOLUME_VM_RUN_H_

#include "absl/status/statusor.h"
#include "volume/vm/options.h"

namespace whale::vm {

// What RunGuest checks before it fences anybody.
absl::Status CheckGuest(const RunOptions& options, Observer* observer);
// Boots the guest or resumes it, which fences any other host that runs it.
// Returns when the guest powers off or crashes, QEMU is told to quit, or the
// observer asks to stop.
// After any error the volume has an intact checkpoint.
absl::StatusOr<Ending> RunGuest(const RunOptions& options, Observer* observer);

}  // namespace whale::vm

#endif  // WHALE_VOLUME_VM_RUN_H_
