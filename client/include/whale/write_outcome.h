// Whether a write happened, whatever its error.
//
//   const auto sum = client.Increment("visits", 1);
//   if (WriteOutcomeOf(sum.status()) == WriteOutcome::kNotApplied) Repeat();
#ifndef WHALE_CLIENT_INCLUDE_WHALE_WRITE_OUTCOME_H_
#define WHALE_CLIENT_INCLUDE_WHALE_WRITE_OUTCOME_H_

#include "absl/status/status.h"

namespace whale {

enum class WriteOutcome {
  kUnknown,     // it may have taken effect, or may still do so; read the key
  kNotApplied,  // it has changed nothing, and never will; safe to repeat
  kApplied,     // it took effect once, even if its reply was lost
};

// `status` is that of a write or commit of keys, as the client returned it.
// Volumes have their own rules.
WriteOutcome WriteOutcomeOf(const absl::Status& status);

}  // namespace whale

#endif  // WHALE_CLIENT_INCLUDE_WHALE_WRITE_OUTCOME_H_
