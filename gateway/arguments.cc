#include "gateway/arguments.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "common/units.h"
#include "gateway/database_keys.h"
#include "gateway/numbers.h"

namespace whale::gateway {

bool HasWrongSize(const Command& command, size_t size) {
  const auto count = static_cast<int>(size);
  return command.arity >= 0 ? count != command.arity : count < -command.arity;
}

int LastKeyOf(const Call& call) {
  const Command& command = call.command();
  const int size = static_cast<int>(call.size());
  if ((command.flags & kCountsKeys) == 0) {
    return command.last_key < 0 ? size + command.last_key
                                : std::min(command.last_key, size - 1);
  }
  const int first = command.first_key;
  const int64_t count =
      size < first ? 0 : ParseInteger(call[first - 1]).value_or(0);
  return count < 0 || count > size - first
             ? 0
             : first + static_cast<int>(count) - 1;
}

std::string WhyOverLimits(const Call& call, int database) {
  std::string error;
  const auto could_be_key = [database](std::string_view argument) {
    return !argument.empty() && argument.size() <= MaxKeyBytesIn(database);
  };
  if (std::ranges::all_of(call.arguments(), could_be_key)) return error;
  ForEachKeyOf(call, [&](std::string_view key) {
    if (could_be_key(key)) return;
    error = absl::StrCat("ERR the key has ", key.size(),
                         " bytes; keys have 1 to ", MaxKeyBytesIn(database));
  });
  if ((call.command().flags & kWrites) == 0) return error;
  for (size_t i = 1; i < call.size() && error.empty(); ++i) {
    if (call[i].size() > kMaxValueBytes) error = kValueTooLong;
  }
  return error;
}

std::optional<int> ParseDatabase(std::string_view text) {
  const int64_t number = ParseInteger(text).value_or(-1);
  if (number < 0 || number >= kDatabaseCount) return std::nullopt;
  return static_cast<int>(number);
}

}  // namespace whale::gateway
