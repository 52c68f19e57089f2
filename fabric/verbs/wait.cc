// Sleeping and waking.
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>

#include "common/clock.h"
#include "fabric/verbs/fabric_impl.h"

namespace whale::fabric::verbs {
namespace {

constexpr int64_t kTickNs = 1'000'000;
// Handshakes are looked at this often while asleep.
constexpr int64_t kHandshakeLookNs = 100'000'000;

timespec UntilNs(int64_t ns) {
  return {.tv_sec = ns / 1'000'000'000, .tv_nsec = ns % 1'000'000'000};
}

}  // namespace

void VerbsFabricImpl::Wake() {
  woken_.store(true, std::memory_order_release);
  const uint64_t one = 1;
  [[maybe_unused]] const ssize_t written =
      write(wake_.get(), &one, sizeof(one));
}

void VerbsFabricImpl::WakeForSetup() {
  setup_waits_.store(true, std::memory_order_release);
  eventfd_write(wake_.get(), 1);
}

void VerbsFabricImpl::Tick() {
  const int64_t now_ns = BootClock().NowNs();
  if (now_ns - last_tick_ns_ < kTickNs) return;
  last_tick_ns_ = now_ns;
  if (handshakes_ > 0 || !callers_.empty()) LimitHandshakes(now_ns);
  redials_.Expire(now_ns);
  TakeDeviceEvents();
}

// Whether Poll would find something, or a peer was served; does what needs no
// event.
bool VerbsFabricImpl::FindWork() {
  const uint64_t served = served_;
  if (setup_waits_.load(std::memory_order_acquire)) TakeSetup();
  while (queue_.empty() && (stash_next_ < stash_.size() || Refill())) {
    const ibv_wc wc = stash_[stash_next_++];
    Handle(wc, nullptr);
  }
  if (!with_released_.empty()) PostReleasedBuffers();
  if (!flushing_.empty()) AnswerHeldFlushes();
  if (!notices_due_.empty()) SendDueNotices();
  return !queue_.empty() || served_ != served;
}

int64_t VerbsFabricImpl::PrepareWait() {
  FlushMessages();
  if (woken_.exchange(false, std::memory_order_acquire) || FindWork()) return 0;
  // Armed before the last look, so that nothing comes in between.
  ibv_req_notify_cq(completions_, 0);
  if (FindWork()) return 0;
  is_armed_ = true;
  return handshakes_ > 0 || !callers_.empty()
             ? BootClock().NowNs() + kHandshakeLookNs
             : INT64_MAX;
}

void VerbsFabricImpl::Wait(int64_t deadline_ns) {
  for (;;) {
    const int64_t until_ns = std::min(PrepareWait(), deadline_ns);
    const int64_t left_ns = until_ns - BootClock().NowNs();
    if (until_ns == 0 || (left_ns <= 0 && until_ns == deadline_ns)) return;
    pollfd sources{.fd = sources_.get(), .events = POLLIN};
    const timespec timeout = UntilNs(std::max<int64_t>(left_ns, 0));
    ppoll(&sources, 1, &timeout, nullptr);
    TakeNotices();
    Tick();
  }
}

void VerbsFabricImpl::TakeNotices() {
  is_armed_ = false;
  adapter_->TakeCompletionEvents();
  eventfd_t count;
  eventfd_read(wake_.get(), &count);
  last_tick_ns_ = 0;  // the device may have something to say
}

}  // namespace whale::fabric::verbs
