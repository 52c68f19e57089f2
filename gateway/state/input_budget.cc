#include "gateway/state/input_budget.h"

#include <algorithm>
#include <utility>

#include "common/check.h"

namespace whale::gateway {

bool InputBudget::Fits(const Share& share, size_t bytes,
                       size_t all_bytes) const {
  const size_t more_bytes = bytes - std::min(bytes, share.bytes_);
  return used_bytes_ + more_bytes <= limit_bytes_ / 2 &&
         all_bytes + more_bytes <= limit_bytes_ / 4 * 3;
}

bool InputBudget::Ask(Share& share, size_t bytes, size_t all_bytes) {
  WHALE_CHECK(bytes > kFreeBytes);
  if (waiting_.empty() && Fits(share, bytes, all_bytes)) return true;
  share.wanted_bytes_ = bytes;
  if (!std::exchange(share.is_waiting_, true)) waiting_.push_back(&share);
  return false;
}

InputBudget::Share* InputBudget::Grant(size_t all_bytes) {
  if (waiting_.empty()) return nullptr;
  Share* const first = waiting_.front();
  if (!Fits(*first, first->wanted_bytes_, all_bytes)) {
    if (exceeding_ != nullptr) return nullptr;
    exceeding_ = first;
  }
  waiting_.pop_front();
  first->is_waiting_ = false;
  return first;
}

void InputBudget::StopWaiting(Share& share) {
  if (std::exchange(share.is_waiting_, false)) std::erase(waiting_, &share);
}

void InputBudget::Remove(Share& share) {
  StopWaiting(share);
  Count(share, 0);
  if (exceeding_ == &share) EndExcess();
}

}  // namespace whale::gateway
