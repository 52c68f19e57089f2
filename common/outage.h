#ifndef WHALE_COMMON_OUTAGE_H_
#define WHALE_COMMON_OUTAGE_H_

#include "absl/status/status.h"

namespace whale {

// Returns true for an error of the cluster that may end without a change of the
// request: it is unreachable, slow or full.
inline bool IsOutage(const absl::Status& status) {
  return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) ||
         absl::IsResourceExhausted(status);
}

}  // namespace whale

#endif  // WHALE_COMMON_OUTAGE_H_
