// Finds out whether a command can run a guest, before the host that runs it now
// is fenced.
//
// It starts QEMU with the guest stopped, and ends it again. If QEMU or its
// devices differ from those of the last checkpoint, it also loads a copy of
// that checkpoint.
#ifndef WHALE_VOLUME_VM_TRIAL_H_
#define WHALE_VOLUME_VM_TRIAL_H_

#include "absl/status/status.h"
#include "volume/vm/guest_volume.h"
#include "volume/vm/options.h"

namespace whale::vm {

absl::Status TryGuest(RunOptions options, const FoundGuest& found,
                      Observer* observer);

}  // namespace whale::vm

#endif  // WHALE_VOLUME_VM_TRIAL_H_
