// The units of a CSV column with TTLs.
//
// Thread-safety: pure functions.
#ifndef WHALE_TOOLS_RECORDS_TTL_UNIT_H_
#define WHALE_TOOLS_RECORDS_TTL_UNIT_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace whale::tools {

struct TtlUnit {
  const char* symbol = "ms";  // for --ttl-unit
  const char* name = "milliseconds";
  uint64_t length_ms = 1;
  uint64_t per_ms = 1;    // for a unit that is shorter than a millisecond
  bool is_given = false;  // by the user, who may also give the default
  bool operator==(const TtlUnit& other) const {
    return length_ms == other.length_ms && per_ms == other.per_ms;
  }
};

// Reads "s", "sec" or "Seconds". Errors: kInvalidArgument.
absl::StatusOr<TtlUnit> ParseTtlUnit(std::string_view text);

// The unit that a name states, as "ttl_s", "TTL (sec)" and "ttlSeconds" do.
std::optional<TtlUnit> UnitInName(const std::string& column);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_RECORDS_TTL_UNIT_H_
