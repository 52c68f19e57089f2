// The memory of one thread for requests that are arriving, queued or running.
// Slow clients have a budget of their own (server/worker_parts.h).
//
// A connection with little input always reads. One with more reads on only if
// the memory is there, and otherwise waits in line while TCP holds its client
// back. Such connections may fill half of the limit.
//
// The size of a request or a transaction is not known before its end, so
// connections that wait may hold all of that memory. One connection at a time
// may therefore exceed the limit, until its request has finished.
//
// Thread-safety: none. Ownership: a share must be removed before it ends.
#ifndef WHALE_GATEWAY_STATE_INPUT_BUDGET_H_
#define WHALE_GATEWAY_STATE_INPUT_BUDGET_H_

#include <cstddef>
#include <deque>

namespace whale::gateway {

class InputBudget {
 public:
  // Input up to this size is not counted, and never waits.
  static constexpr size_t kFreeBytes = 64 * 1024;

  // What one connection holds.
  class Share {
   public:
    bool waits_for_memory() const { return is_waiting_; }
    bool holds_memory() const { return bytes_ > 0; }

   private:
    friend class InputBudget;

    size_t bytes_ = 0;
    size_t wanted_bytes_ = 0;  // while it waits
    bool is_waiting_ = false;
  };

  explicit InputBudget(size_t limit_bytes) : limit_bytes_(limit_bytes) {}

  // The connection holds so much input now.
  void Count(Share& share, size_t bytes) {
    if (bytes <= kFreeBytes) bytes = 0;
    used_bytes_ += bytes - share.bytes_;
    share.bytes_ = bytes;
  }
  // Returns true if the share may grow to `bytes`. Otherwise it waits for
  // Grant. `all_bytes`: what the thread holds, replies and fetched values too.
  bool Ask(Share& share, size_t bytes, size_t all_bytes);
  // Ends the longest wait and returns its share, if that may read once now. The
  // caller must count it before the next call.
  Share* Grant(size_t all_bytes);
  void StopWaiting(Share& share);
  void Remove(Share& share);

  bool has_waiters() const { return !waiting_.empty(); }
  const std::deque<Share*>& line() const { return waiting_; }
  // The share that may exceed the limit; null: none.
  const Share* exceeding() const { return exceeding_; }
  void EndExcess() { exceeding_ = nullptr; }

 private:
  bool Fits(const Share& share, size_t bytes, size_t all_bytes) const;

  const size_t limit_bytes_;
  size_t used_bytes_ = 0;
  std::deque<Share*> waiting_;
  const Share* exceeding_ = nullptr;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_STATE_INPUT_BUDGET_H_
