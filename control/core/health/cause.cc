#include "control/core/health/cause.h"

#include "absl/strings/str_cat.h"

namespace whale::control {
namespace {

const char* WordsOf(Cause cause) {
  switch (cause) {
    case Cause::kNone:
      break;
    case Cause::kUnregistered:
      return "has not registered yet";
    case Cause::kAway:
      return "is away";
    case Cause::kLeaving:
      return "is shutting down";
    case Cause::kSilent:
      return "is silent";
    case Cause::kThreadsStalled:
      return "hangs: its data threads stand still";
    case Cause::kOtherPool:
      return "came with another pool than the cluster knew";
    case Cause::kIdle:
      return "reports but does not do what it is told";
  }
  return "";
}

}  // namespace

std::string TextOf(Cause cause, uint32_t server) {
  if (cause == Cause::kNone) return "";
  return absl::StrCat("server ", server, " ", WordsOf(cause));
}

}  // namespace whale::control
