// How the module's functions report what has failed.
#ifndef WHALE_CLIENT_C_FAILURE_H_
#define WHALE_CLIENT_C_FAILURE_H_

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <exception>
#include <new>
#include <string_view>

#include "absl/status/status.h"
#include "client/c/calls.h"
#include "client/shared/forks.h"
#include "whale/write_outcome.h"

namespace whale::c {

static_assert(static_cast<int>(WriteOutcome::kNotApplied) ==
                  WHALE_OUTCOME_NOT_APPLIED &&
              static_cast<int>(WriteOutcome::kApplied) ==
                  WHALE_OUTCOME_APPLIED);
inline whale_write_outcome OutcomeOf(const absl::Status& status) {
  return static_cast<whale_write_outcome>(WriteOutcomeOf(status));
}

inline whale_status Explain(
    whale_status status, std::string_view text, Message* why,
    whale_write_outcome outcome = WHALE_OUTCOME_UNKNOWN) {
  why->outcome = outcome;
  const size_t size = std::min(text.size(), sizeof(why->text) - 1);
  std::memcpy(why->text, text.data(), size);
  why->text[size] = 0;
  return status;
}
inline whale_status Explain(const absl::Status& status, Message* why) {
  return Explain(static_cast<whale_status>(status.code()),
                 {status.message().data(), status.message().size()}, why,
                 OutcomeOf(status));
}

inline whale_status Forked(Message* why) {
  return Explain(WHALE_UNAVAILABLE, client::kForkedMessage, why,
                 WHALE_OUTCOME_NOT_APPLIED);
}

// Runs the function. An exception, such as for lack of memory, becomes a
// status.
template <typename Function>
whale_status Guarded(Message* why, Function function) {
  try {
    return function();
  } catch (const std::bad_alloc&) {
    return Explain(WHALE_RESOURCE_EXHAUSTED, "the program is out of memory",
                   why);
  } catch (const std::exception& exception) {
    return Explain(WHALE_INTERNAL, exception.what(), why);
  }
}

}  // namespace whale::c

#endif  // WHALE_CLIENT_C_FAILURE_H_
