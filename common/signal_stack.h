// A stack for signal handlers, without which none runs when a thread's own
// stack has overflowed.
//
// Thread-safety: each thread has its own.
#ifndef WHALE_COMMON_SIGNAL_STACK_H_
#define WHALE_COMMON_SIGNAL_STACK_H_

#include <csignal>
#include <cstddef>
#include <vector>

#include "common/check.h"

namespace whale {

// The calling thread uses it for as long as it exists.
class SignalStack {
 public:
  SignalStack() {
    const stack_t own{.ss_sp = bytes_.data(), .ss_size = bytes_.size()};
    WHALE_CHECK(sigaltstack(&own, &earlier_) == 0);
  }
  ~SignalStack() { sigaltstack(&earlier_, nullptr); }
  SignalStack(const SignalStack&) = delete;
  SignalStack& operator=(const SignalStack&) = delete;

 private:
  static constexpr size_t kBytes = 64 << 10;

  std::vector<std::byte> bytes_ = std::vector<std::byte>(kBytes);
  stack_t earlier_{};
};

}  // namespace whale

#endif  // WHALE_COMMON_SIGNAL_STACK_H_
