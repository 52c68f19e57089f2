// The memory of one thread for what running commands have fetched or computed.
//
// Sizes are not known before the store has replied. So a command asks for
// memory as its values arrive. If it is refused, it drops all of them, waits
// until what it needed is reserved, and reads again. No command waits while it
// holds memory, and the oldest gets any amount, so all of them end.
//
// Large commands may fill three quarters of the limit, together with the
// connections' buffers. Small ones also have an eighth of their own, so that
// they do not wait for large ones on a stalled shard.
//
// A command may exceed the limit if it is the oldest, or if it is large and no
// other large command is running. If memory is about to become free because
// clients are reading their backlog of replies, such a command first waits for
// that memory, for up to half of --timeout.
//
// For a write that it computes itself, such as a script, the gateway knows the
// reply before it commits. If the client has left so many earlier replies
// unread that this reply does not fit, the gateway does not commit the write.
// It runs the write again once the client has read those replies. Meanwhile,
// other clients can use the write's keys.
//
// Thread-safety: none. Ownership: budget and shares may end in any order.
#ifndef WHALE_GATEWAY_STATE_FETCH_BUDGET_H_
#define WHALE_GATEWAY_STATE_FETCH_BUDGET_H_

#include <cstddef>
#include <cstdint>
#include <map>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "client/base/intrusive_list.h"

namespace whale::gateway {

class FetchBudget {
 public:
  using Done = absl::AnyInvocable<void(const absl::Status&)>;
  // How much of its time a waiting command has used.
  enum class Age : uint8_t { kYoung, kOverHalf, kOverdue };
  using AgeOf = absl::AnyInvocable<Age()>;
  // Shares grow in such steps, so that most values cost one comparison.
  static constexpr size_t kStepBytes = 4 * 1024;

  // What one call or attempt holds. Its age counts from its first Reserve.
  class Share : public client::ListNode<Share> {
   public:
    Share() = default;
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;
    ~Share() { Release(); }

    // Makes it at least so large. Once that has failed, it only notes the need,
    // until Wait or Release. A share stays with its first budget until Release.
    bool Reserve(FetchBudget& budget, size_t bytes) {
      return (bytes <= bytes_ && !is_refused()) ||
             (budget_ != nullptr ? *budget_ : budget).Grow(*this, bytes);
    }
    bool is_refused() const { return needed_bytes_ > 0; }
    void ShrinkTo(size_t bytes);
    // Frees its bytes, and keeps its age. `done` runs later: with OK when the
    // need is reserved, or with an error when it is overdue.
    // REQUIRES: it is refused.
    void Wait(AgeOf age, Done done);
    void Release() {
      if (budget_ != nullptr) budget_->Remove(*this);
    }

   private:
    friend class FetchBudget;

    FetchBudget* budget_ = nullptr;
    uint64_t ticket_ = 0;
    size_t bytes_ = 0;
    size_t needed_bytes_ = 0;
    bool has_waited_ = false;
  };

  explicit FetchBudget(size_t limit_bytes = SIZE_MAX)
      : limit_bytes_(limit_bytes) {}
  ~FetchBudget();

  // `bytes`: the requests and replies of all connections. `is_draining`: a
  // client is taking a backlog of replies. The oldest command then waits, too,
  // for up to half of its time. Else it would outrun clients that do read, and
  // they would be disconnected.
  void SetBuffered(size_t bytes, bool is_draining) {
    buffered_bytes_ = bytes;
    is_draining_ = is_draining;
  }
  // Both end waits. REQUIRES: no command is on the stack.
  void Grant();
  void FailOverdue();

  bool has_waiters() const {
    return !small_waiters_.empty() || !large_waiters_.empty();
  }
  size_t used_bytes() const { return used_bytes_; }

 private:
  struct Waiter {
    Share* share;
    AgeOf age;
    Done done;
  };

  using Waiters = std::map<uint64_t, Waiter>;  // by ticket

  void Grant(Waiters& waiters);
  bool HasOlderWaiter(const Share& share) const;
  size_t FreeBytes() const;
  bool MayExceed(const Share& share, size_t bytes) const;
  bool Grow(Share& share, size_t bytes);
  bool Fits(const Share& share, size_t bytes) const;
  void Resize(Share& share, size_t bytes);
  void Remove(Share& share);

  const size_t limit_bytes_;
  size_t buffered_bytes_ = 0;
  bool is_draining_ = false;
  size_t used_bytes_ = 0;
  size_t small_bytes_ = 0;  // the part of it in small shares
  uint64_t last_ticket_ = 0;
  client::IntrusiveList<Share, Share> shares_;  // by age, waiting ones too
  Waiters small_waiters_, large_waiters_;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_STATE_FETCH_BUDGET_H_
