// The latest commands that took long, for SLOWLOG.
//
// It has keys but no other arguments, so no values and no tokens. In an
// overload all commands are slow, so it takes only kMaxEntries each second.
//
// Thread-safety: all functions from any thread.
#ifndef WHALE_GATEWAY_STATE_SLOW_LOG_H_
#define WHALE_GATEWAY_STATE_SLOW_LOG_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <string>
#include <vector>

namespace whale::gateway {

class SlowLog {
 public:
  static constexpr size_t kMaxEntries = 128;
  struct Item {
    int64_t id = 0;
    int64_t unix_s = 0;
    int64_t duration_us = 0;
    std::vector<std::string> words;
    std::string address;
    std::string client_name;
  };

  bool IsFullIn(int64_t second) const { return second <= full_second_; }
  // Gives it its id.
  void Add(Item item, int64_t second);
  // The newest first.
  std::deque<Item> Items() const;
  void Reset();

 private:
  std::atomic<int64_t> full_second_ = -1;  // in which it takes no more
  mutable std::mutex mutex_;               // guards the rest
  std::deque<Item> items_;
  int64_t next_id_ = 0;
  int64_t second_ = 0;
  size_t added_in_second_ = 0;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_STATE_SLOW_LOG_H_
