#include "sim/crossing/judge.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace whale::sim::crossing {

void Judge::End(Excuse excuse, int64_t after_ns) {
  Window& window = Of(excuse);
  --window.open;
  window.until_ns = std::max(window.until_ns, world_->now_ns() + after_ns);
}

bool Judge::Holds(Excuse excuse, int64_t since_ns) const {
  const Window& window = windows_.at(static_cast<size_t>(excuse));
  return window.open > 0 || window.until_ns >= since_ns;
}

bool Judge::Allows(absl::StatusCode code, int64_t since_ns) const {
  switch (code) {
    case absl::StatusCode::kUnavailable:
    case absl::StatusCode::kDeadlineExceeded:
      return Holds(Excuse::kOutage, since_ns);
    case absl::StatusCode::kResourceExhausted:
      return Holds(Excuse::kFull, since_ns);
    case absl::StatusCode::kDataLoss:
    case absl::StatusCode::kNotFound:
      return Holds(Excuse::kLoss, since_ns);
    case absl::StatusCode::kOutOfRange:
      return Holds(Excuse::kFeedGap, since_ns) ||
             Holds(Excuse::kLoss, since_ns) ||
             Holds(Excuse::kRollback, since_ns);
    default:
      return false;
  }
}

void Judge::OnError(std::string_view who, const absl::Status& error,
                    int64_t since_ns) {
  const std::string text =
      absl::StrCat(std::string(who), ": ", error.ToString());
  world_->Trace(text);
  if (Allows(error.code(), since_ns)) return;
  Fail(Result::kLiveness,
       absl::StrCat("no guarantee allows this error of ", text));
}

void Judge::Fail(Result result, std::string problem) {
  if (has_failed()) return;
  world_->Trace(absl::StrCat("FAILS: ", problem));
  result_ = result;
  problem_ = std::move(problem);
}

}  // namespace whale::sim::crossing
