// The results that single and bundled gets have in common.
#ifndef WHALE_CLIENT_BASE_STATUSES_H_
#define WHALE_CLIENT_BASE_STATUSES_H_

#include "absl/status/status.h"
#include "client/base/outcome_payload.h"

namespace whale::client {

inline const absl::Status& NotFoundStatus() {
  static const absl::Status* const kStatus =
      new absl::Status(absl::StatusCode::kNotFound, "the key is not there");
  return *kStatus;
}

// Of a call that was canceled before it had any effect.
inline absl::Status CanceledInTimeStatus() {
  return WithOutcome(
      WriteOutcome::kNotApplied,
      absl::CancelledError("the call was canceled, and nothing happened"));
}

}  // namespace whale::client

#endif  // WHALE_CLIENT_BASE_STATUSES_H_
