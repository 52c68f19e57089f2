// Marks an error whose code alone does not tell whether the write happened.
#ifndef WHALE_CLIENT_BASE_OUTCOME_PAYLOAD_H_
#define WHALE_CLIENT_BASE_OUTCOME_PAYLOAD_H_

#include "absl/status/status.h"
#include "whale/write_outcome.h"

namespace whale::client {

absl::Status WithOutcome(WriteOutcome outcome, absl::Status status);

}  // namespace whale::client

#endif  // WHALE_CLIENT_BASE_OUTCOME_PAYLOAD_H_
