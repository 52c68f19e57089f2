#include "gateway/state/slow_log.h"

#include <utility>

namespace whale::gateway {

void SlowLog::Add(Item item, int64_t second) {
  const std::lock_guard lock(mutex_);
  if (std::exchange(second_, second) != second) added_in_second_ = 0;
  if (IsFullIn(second)) return;
  if (++added_in_second_ >= kMaxEntries) full_second_ = second;
  item.id = next_id_++;
  items_.push_front(std::move(item));
  if (items_.size() > kMaxEntries) items_.pop_back();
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
