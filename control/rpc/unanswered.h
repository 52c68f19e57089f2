// Marks the error of a call that no coordinator answered.
//
// Thread-safety: any thread.
#ifndef WHALE_CONTROL_RPC_UNANSWERED_H_
#define WHALE_CONTROL_RPC_UNANSWERED_H_

#include "absl/status/status.h"
#include "absl/strings/cord.h"

namespace whale::control {

inline constexpr char kUnansweredPayload[] = "whale/unanswered";

inline absl::Status Unanswered(absl::Status status) {
  status.SetPayload(kUnansweredPayload, absl::Cord());
  return status;
}

inline bool IsUnanswered(const absl::Status& status) {
  return status.GetPayload(kUnansweredPayload).has_value();
}

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_UNANSWERED_H_
