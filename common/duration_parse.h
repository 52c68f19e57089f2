// Reads durations as people write them: "250ms", "1m30s", "7d", "1d12h".
#ifndef WHALE_COMMON_DURATION_PARSE_H_
#define WHALE_COMMON_DURATION_PARSE_H_

#include <string>

#include "absl/time/time.h"

namespace whale {

// As absl::ParseDuration, whose largest unit is the hour. Days come first.
inline bool ParseDurationWithDays(const std::string& text,
                                  absl::Duration* duration) {
  const size_t end = text.find_first_not_of("0123456789.");
  if (end == std::string::npos || text[end] != 'd') {
    return absl::ParseDuration(text, duration);
  }
  absl::Duration hours;
  absl::Duration rest;
  // After "0h", the rest may be empty, and cannot have a sign.
  if (!absl::ParseDuration(text.substr(0, end) + "h", &hours) ||
      !absl::ParseDuration("0h" + text.substr(end + 1), &rest)) {
    return false;
  }
  *duration = 24 * hours + rest;
  return true;
}

}  // namespace whale

#endif  // WHALE_COMMON_DURATION_PARSE_H_
