#include "client/base/conflict_history.h"

#include <algorithm>

#include "common/hash.h"

namespace whale::client {
namespace {

// The primary has forgotten a loss by then.
constexpr int64_t kRememberLossNs = 5'000'000'000;
// A hold of twice this pause is no longer than a first try can get.
constexpr int64_t kShortRetryPauseNs = 128'000'000;
// The primary grants a long hold for at most so many edits between two losses.
constexpr int64_t kEditsPerRetryPause = 32;

}  // namespace

void ConflictHistory::OnLost(std::string_view key, int64_t now_ns,
                             uint8_t streak) {
  DropOld(now_ns);
  if (streak < UINT8_MAX) ++streak;
  if (losses_.size() < kMaxKeys) losses_[HashKey(key)] = {now_ns, streak};
}

void ConflictHistory::OnRead(std::string_view key, int64_t now_ns) {
  DropOld(now_ns);
  const auto loss = losses_.find(HashKey(key));
  // Later reads may be those of other threads, and would hide a slow try.
  if (loss != losses_.end() && !loss->second.read_ns)
    loss->second.read_ns = now_ns;
}

bool ConflictHistory::TakeRetry(std::string_view key, int64_t now_ns,
                                uint8_t* streak) {
  DropOld(now_ns);
  const auto loss = losses_.extract(HashKey(key));
  // A full history may have left out the loss, and a retry must not starve.
  if (!loss) return losses_.size() >= kMaxKeys;
  // Without a read, the program has the version from the conflict's reply.
  const int64_t began_ns = loss.mapped().read_ns.value_or(now_ns);
  const int64_t pause_ns = began_ns - loss.mapped().lost_ns;
  // Transact pauses before each try, which does not make the try a slow one.
  const int64_t try_ns =
      now_ns - loss.mapped().read_ns.value_or(loss.mapped().lost_ns);
  if (try_ns <= kMaxStarvingTryNs && pause_ns <= kShortRetryPauseNs)
    *streak = std::max(*streak, loss.mapped().streak);
  return pause_ns <= kShortRetryPauseNs ||
         now_ns - began_ns > pause_ns / kEditsPerRetryPause;
}

void ConflictHistory::DropOld(int64_t now_ns) {
  if (now_ns < drop_at_ns_) return;
  drop_at_ns_ = now_ns + kRememberLossNs / 8;
  absl::erase_if(losses_, [now_ns](const auto& loss) {
    return now_ns - loss.second.lost_ns > kRememberLossNs;
  });
}

}  // namespace whale::client
