#include "gateway/state/stats.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "gateway/protocol/command.h"

namespace whale::gateway {
namespace {

// Scripts choose their own codes. Further ones, and odd ones, count as ERR.
constexpr size_t kMaxErrorCounts = 1024;

bool IsErrorCode(std::string_view code) {
  constexpr size_t kMaxCodeBytes = 32;
  return !code.empty() && code.size() <= kMaxCodeBytes &&
         std::ranges::all_of(
             code, [](char c) { return absl::ascii_isalnum(c) || c == '_'; });
}

}  // namespace

Stats::Stats() : commands(Commands().size()) {}

void Stats::CountError(std::string_view command, std::string_view code) {
  std::string name;
  if (FindCommand(command) != nullptr || IsMissingCommand(command)) {
    name = command;
    absl::AsciiStrToLower(&name);
  }
  const std::lock_guard lock(mutex_);
  ErrorCounts::key_type key(std::move(name), code);
  if (!IsErrorCode(code) ||
      (errors_.size() >= kMaxErrorCounts && !errors_.contains(key))) {
    key.second = "ERR";
  }
  ++errors_[key];
}

void Stats::AddErrorsTo(ErrorCounts* sum) const {
  const std::lock_guard lock(mutex_);
  for (const auto& [key, count] : errors_) (*sum)[key] += count;
}

}  // namespace whale::gateway
