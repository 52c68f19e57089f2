#include "fabric/verbs/redials.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace whale::fabric::verbs {
namespace {

constexpr int64_t kKeepRedialsNs = 3'000'000'000;
// By the number of earlier failures. A server dials each peer twice at a time.
constexpr int64_t kRedialPausesMs[] = {0, 0, 50, 100, 200, 400, 800};

}  // namespace

void Redials::KeepSpare(Equipment spare, int64_t now_ns) {
  spares_.push_back({std::move(spare), now_ns});
}

Equipment Redials::TakeSpare() {
  if (spares_.empty()) return {};
  Equipment spare = std::move(spares_.back().equipment);
  spares_.pop_back();
  return spare;
}

void Redials::OnCostlyFailure(const std::string& address,
                              const absl::Status& why, int64_t now_ns) {
  Pause& pause = pauses_[address];
  pause.why = why;
  pause.until_ns = now_ns + kRedialPausesMs[pause.failures] * 1'000'000;
  pause.failures =
      std::min<int>(pause.failures + 1, std::size(kRedialPausesMs) - 1);
}

absl::Status Redials::CheckPause(const std::string& address,
                                 int64_t now_ns) const {
  const auto found = pauses_.find(address);
  return found != pauses_.end() && now_ns < found->second.until_ns
             ? found->second.why
             : absl::OkStatus();
}

void Redials::Expire(int64_t now_ns) {
  const int64_t before_ns = now_ns - kKeepRedialsNs;
  // One at a time, because destroying blocks too.
  if (!spares_.empty() && spares_.front().since_ns < before_ns)
    spares_.pop_front();
  std::erase_if(pauses_, [before_ns](const auto& entry) {
    return entry.second.until_ns < before_ns;
  });
}

}  // namespace whale::fabric::verbs
