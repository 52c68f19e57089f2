// Checks what must be true of every state in the configuration store.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_STATE_STORED_STATE_H_
#define WHALE_CONTROL_CORE_STATE_STORED_STATE_H_

#include "absl/status/status.h"
#include "proto/stored.pb.h"

namespace whale::control {

// kUnimplemented: of a version that this process does not speak. kDataLoss: it
// contradicts itself; the message says where.
absl::Status CheckStoredState(const proto::StoredState& state);

// Stops the process if `next` must not replace `stored`: an epoch, version,
// term or client's number goes back, or an epoch gets another configuration.
void CheckSuccessor(const proto::StoredState& stored,
                    const proto::StoredState& next);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATE_STORED_STATE_H_
