// Times at which keys disappear, as arguments give them.
#ifndef WHALE_GATEWAY_CALL_LIFETIME_ARGUMENTS_H_
#define WHALE_GATEWAY_CALL_LIFETIME_ARGUMENTS_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "gateway/call/call.h"
#include "gateway/store/expiry.h"

namespace whale::gateway {

// A record cannot hold a longer TTL. Programs mean "for ever" by such a TTL,
// and no key may expire early, so the key then stays.
inline constexpr absl::Duration kLongestLifetime = absl::Hours(24 * 3650);

struct TimeKind {
  bool in_seconds = false;   // else in milliseconds
  bool is_absolute = false;  // since 1970; else from now on
  bool may_be_past = false;  // the key is deleted then

  bool operator==(const TimeKind&) const = default;
};

// The kind that the option at argument `i` announces: EX, PX, EXAT or PXAT.
std::optional<TimeKind> TimeKindOf(const Call& call, size_t i);

// The lifetime is negative for a moment that has passed.
// Errors: the message is that for the client, with its code.
absl::StatusOr<Expiry> LifetimeOf(const Call& call, size_t i, TimeKind kind);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_CALL_LIFETIME_ARGUMENTS_H_
