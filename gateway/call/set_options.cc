#include "gateway/call/set_options.h"

#include <string>

#include "absl/status/statusor.h"
#include "gateway/call/lifetime_arguments.h"

namespace whale::gateway {
namespace {

// As in Redis, an option may be repeated, and its last value counts.
struct GivenOptions {
  // Takes the option at `*i`, and leaves `*i` at its last word. Returns false
  // if it is unknown, or a TTL in a second unit.
  bool Take(const Call& call, size_t* i, WriteOptions* options) {
    const bool has_next = *i + 1 < call.size();
    if (const auto next = TimeKindOf(call, *i); next && has_next) {
      if (time_at != 0 && *next != kind) return false;
      kind = *next;
      time_at = ++*i;
    } else if (call.Is(*i, "nx")) {
      options->if_absent = true;
    } else if (call.Is(*i, "xx")) {
      options->if_present = true;
    } else if (call.Is(*i, "ifeq") && has_next) {
      options->if_value = call[++*i];
    } else if (call.Is(*i, "get")) {
      options->return_old = true;
    } else if (call.Is(*i, "keepttl")) {
      options->keep_lifetime = true;
    } else if (call.Is(*i, "ifne") && has_next) {
      unless_at = ++*i;
    } else {
      return false;
    }
    return true;
  }

  bool FitTogether(const WriteOptions& options, bool is_for_one_key) const {
    const int comparisons =
        (options.if_value ? 1 : 0) + (unless_at != 0 ? 1 : 0);
    const int conditions = comparisons + (options.if_absent ? 1 : 0) +
                           (options.if_present ? 1 : 0);
    return conditions <= 1 && (time_at == 0 || !options.keep_lifetime) &&
           (is_for_one_key || (comparisons == 0 && !options.return_old));
  }

  TimeKind kind;
  size_t time_at = 0;    // the argument; 0: none
  size_t unless_at = 0;  // the same
};

}  // namespace

bool ParseSetOptions(Call& call, size_t first, WriteOptions* options,
                     std::optional<std::string_view>* unless_value) {
  GivenOptions given;
  bool is_valid = true;
  for (size_t i = first; is_valid && i < call.size(); ++i)
    is_valid = given.Take(call, &i, options);
  if (!is_valid || !given.FitTogether(*options, unless_value != nullptr)) {
    call.FinishWithSyntaxError();
    return false;
  }
  if (unless_value != nullptr && given.unless_at != 0)
    *unless_value = call[given.unless_at];
  if (given.time_at == 0) return true;
  const absl::StatusOr<Expiry> expiry =
      LifetimeOf(call, given.time_at, given.kind);
  if (!expiry.ok()) {
    call.FinishWithError(std::string(expiry.status().message()));
    return false;
  }
  *options = expiry->In(*options);
  return true;
}

}  // namespace whale::gateway
