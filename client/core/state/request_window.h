// The request numbers of one session in one shard (protocol, section 9).
//
// A server keeps the outcomes of the newest wire::kSessionWindow numbers. So
// the distance from the oldest unsettled number to the newest must stay below
// that.
//
// A number is settled when its operation has finished, even with an unknown
// outcome: the client never asks for it again. Later requests tell this to the
// servers, which forget the outcome and refuse the number from then on.
//
// Thread-safety: none; a plain value.
#ifndef WHALE_CLIENT_CORE_STATE_REQUEST_WINDOW_H_
#define WHALE_CLIENT_CORE_STATE_REQUEST_WINDOW_H_

#include <array>
#include <cstdint>

#include "common/check.h"
#include "proto/wire.h"

namespace whale::client {

class RequestWindow {
 public:
  // Starts a new session. Its numbers start at 1.
  void Reset() { *this = RequestWindow(); }

  bool full() const { return next_ - oldest_ >= wire::kSessionWindow; }

  // Returns the next number, which is not settled. REQUIRES: !full().
  uint64_t Take() {
    WHALE_CHECK(!full());
    IsUnsettled(next_) = true;
    return next_++;
  }
  // Numbers from the oldest that is not settled up to `number`, which is none
  // of them. REQUIRES: `number` is not settled.
  uint16_t UnsettledBefore(uint64_t number) const {
    return static_cast<uint16_t>(number - oldest_);
  }
  // REQUIRES: `number` was taken and is not settled.
  void Settle(uint64_t number) {
    WHALE_CHECK(number >= oldest_ && number < next_);
    IsUnsettled(number) = false;
    while (oldest_ < next_ && !IsUnsettled(oldest_)) ++oldest_;
  }
  void SettleAll() {
    while (oldest_ < next_) Settle(oldest_);
  }

 private:
  bool& IsUnsettled(uint64_t number) {
    return unsettled_[number % unsettled_.size()];
  }

  uint64_t oldest_ = 1;  // smallest number that is not settled
  uint64_t next_ = 1;
  std::array<bool, wire::kSessionWindow> unsettled_ = {};
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_STATE_REQUEST_WINDOW_H_
