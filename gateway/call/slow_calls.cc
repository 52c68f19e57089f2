#include "gateway/call/slow_calls.h"

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/printable.h"
#include "gateway/call/arguments.h"
#include "gateway/draft/step.h"
#include "gateway/protocol/command.h"
#include "gateway/store/database_keys.h"

namespace whale::gateway {
namespace {

constexpr size_t kMaxLoggedKeys = 8;
constexpr size_t kMaxLoggedKeyBytes = 128;

std::vector<std::string> NameAndKeysOf(const Call& call) {
  std::vector<std::string> words = {std::string(call.command().name)};
  size_t keys = 0;
  const auto add = [&](std::string_view key) {
    if (++keys > kMaxLoggedKeys) return;
    words.push_back(Abridged(key, kMaxLoggedKeyBytes));
  };
  if (call.step() != nullptr) {
    for (const auto& [key, use] : call.step()->plan.keys) {
      add(SplitStoredKey(key).second);
    }
  } else if (call.state().written_key != nullptr) {
    add(SplitStoredKey(*call.state().written_key).second);
  } else if (call.has_kept_arguments()) {
    ForEachKeyOf(call, add);
    for (const auto& queued : call.state().queue) ForEachKeyOf(*queued, add);
  }
  if (keys > kMaxLoggedKeys) {
    words.push_back(
        absl::StrCat("... (", keys - kMaxLoggedKeys, " more keys)"));
  }
  return words;
}

}  // namespace

void LogSlowCall(const Call& call, const std::string& address,
                 const std::string& client_name, int64_t now_ns) {
  SlowLog& log = call.facts().slow_log;
  const int64_t second = now_ns / 1'000'000'000;
  if (!call.state().has_run || log.IsFullIn(second)) return;
  SlowLog::Item item{.unix_s = absl::ToUnixSeconds(absl::Now()),
                     .duration_us = (now_ns - call.state().ready_ns) / 1000,
                     .words = NameAndKeysOf(call),
                     .address = address,
                     .client_name = client_name};
  log.Add(std::move(item), second);
}

}  // namespace whale::gateway
