#include "gateway/slow_log.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/printable.h"
#include "gateway/arguments.h"
#include "gateway/command.h"
#include "gateway/exec/step.h"
#include "gateway/session.h"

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
    for (const auto& [key, needs_value] : call.step()->plan.keys) {
      add(SplitStoredKey(key).second);
    }
  } else if (call.state().written_key != nullptr) {
    add(SplitStoredKey(*call.state().written_key).second);
  } else if (call.has_kept_arguments()) {
    ForEachKeyOf(call, add);
  }
  if (keys > kMaxLoggedKeys) {
    words.push_back(
        absl::StrCat("... (", keys - kMaxLoggedKeys, " more keys)"));
  }
  return words;
}

}  // namespace

void SlowLog::Add(Call& call, int64_t now_ns) {
  const int64_t second = now_ns / 1'000'000'000;
  if (!call.state().has_run || second <= full_second_) return;
  Item item{.unix_s = absl::ToUnixSeconds(absl::Now()),
            .duration_us = (now_ns - call.state().ready_ns) / 1000,
            .words = NameAndKeysOf(call),
            .address = call.session().address(),
            .client_name = call.session().name};
  const std::lock_guard lock(mutex_);
  if (std::exchange(second_, second) != second) added_in_second_ = 0;
  const size_t count = 1 + call.state().further_gets;
  for (size_t i = 1; i <= count && second > full_second_; ++i) {
    if (count > 1) item.words = {"get", Abridged(call[i], kMaxLoggedKeyBytes)};
    if (++added_in_second_ >= kMaxEntries) full_second_ = second;
    item.id = next_id_++;
    items_.push_front(item);
    if (items_.size() > kMaxEntries) items_.pop_back();
  }
}

std::deque<SlowLog::Item> SlowLog::Items() const {
  const std::lock_guard lock(mutex_);
  return items_;
}

void SlowLog::Reset() {
  const std::lock_guard lock(mutex_);
  items_.clear();
  added_in_second_ = 0;
  full_second_ = -1;
}

}  // namespace whale::gateway
