#include "gateway/call/lifetime_arguments.h"

#include <limits>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "gateway/protocol/command.h"
#include "gateway/protocol/numbers.h"

namespace whale::gateway {
std::optional<TimeKind> TimeKindOf(const Call& call, size_t i) {
  if (call.Is(i, "ex")) return TimeKind{.in_seconds = true};
  if (call.Is(i, "px")) return TimeKind{};
  if (call.Is(i, "exat")) {
    return TimeKind{.in_seconds = true, .is_absolute = true};
  }
  if (call.Is(i, "pxat")) return TimeKind{.is_absolute = true};
  return std::nullopt;
}

absl::StatusOr<Expiry> LifetimeOf(const Call& call, size_t i, TimeKind kind) {
  const std::optional<int64_t> number = ParseInteger(call[i]);
  if (!number) {
    return absl::InvalidArgumentError(
        "ERR value is not an integer or out of range");
  }
  constexpr int64_t kMost = std::numeric_limits<int64_t>::max();
  const int64_t now_ms = absl::ToUnixMillis(absl::Now());
  const int64_t unit_ms = kind.in_seconds ? 1000 : 1;
  const bool fits = *number <= kMost / unit_ms && *number >= -kMost / unit_ms &&
                    (kind.is_absolute || *number * unit_ms <= kMost - now_ms);
  if (!fits || (*number <= 0 && !kind.may_be_past)) {
    return absl::InvalidArgumentError(
        absl::StrCat("ERR invalid expire time in '",
                     std::string(call.command().name), "' command"));
  }
  const absl::Duration lifetime =
      absl::Milliseconds(*number * unit_ms) -
      (kind.is_absolute ? absl::Milliseconds(now_ms) : absl::ZeroDuration());
  if (lifetime > kLongestLifetime) return Expiry();
  if (!kind.is_absolute) return Expiry{.lifetime = lifetime};
  return Expiry{.lifetime = lifetime,
                .at = absl::FromUnixMillis(*number * unit_ms)};
}

}  // namespace whale::gateway
