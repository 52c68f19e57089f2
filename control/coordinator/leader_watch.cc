#include "control/coordinator/leader_watch.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"

namespace whale::control {
namespace {

constexpr std::chrono::milliseconds kPingEvery{100};
constexpr int64_t kHurriedPings = 20;
// Long enough for a far zone, and for a leader that is merely busy.
constexpr absl::Duration kPingTimeout = absl::Nanoseconds(Deposal::kPatienceNs);
// After a ping has failed, so that a complaint need not wait for the next.
constexpr absl::Duration kPingAgainTimeout = absl::Milliseconds(200);

}  // namespace

LeaderWatch::LeaderWatch(ConfigStore* store, Clock* clock,
                         const ServerSecurity& security, std::string advertise,
                         std::function<void(const std::string&)> on_deposed)
    : store_(store),
      clock_(clock),
      advertise_(std::move(advertise)),
      on_deposed_(std::move(on_deposed)),
      calls_(
          {.tls = security.tls, .allow_plaintext = security.allow_plaintext}),
      thread_([this] { Run(); }) {}

LeaderWatch::~LeaderWatch() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  stop_.notify_all();
  calls_.Cancel();
  thread_.join();
}

void LeaderWatch::OnComplaint() {
  const std::lock_guard lock(mutex_);
  deposal_.OnComplaint(clock_->NowNs());
}

void LeaderWatch::Run() {
  std::unique_lock lock(mutex_);
  while (!stop_.wait_for(lock, kPingEvery, [this] { return stopping_; })) {
    lock.unlock();
    if (const auto leader = store_->DeposableLeader()) Watch(*leader);
    lock.lock();
  }
}

void LeaderWatch::Watch(const ConfigStore::Leader& leader) {
  const int64_t sent_ns = clock_->NowNs();
  // Then the leader was an earlier process of this coordinator.
  const bool has_our_address = leader.address == advertise_;
  // A coordinator has no token, but a refusal is a sign of life, too.
  has_replied_ =
      !has_our_address &&
      calls_.Replies(leader.address,
                     (has_replied_ ? kPingTimeout : kPingAgainTimeout) +
                         absl::Nanoseconds(ping_ns_));
  if (has_replied_)
    ping_ns_ = std::min(clock_->NowNs() - sent_ns, Deposal::kPatienceNs);
  std::unique_lock lock(mutex_);
  // A leader that never replies to this one must not load the store.
  missed_pings_ = has_replied_ ? 0 : missed_pings_ + 1;
  if (!has_replied_ && missed_pings_ <= kHurriedPings) store_->OnLeaderSilent();
  if (has_our_address) deposal_.Judge(leader.election);
  deposal_.OnPing(leader.election, has_replied_, sent_ns);
  if (stopping_ || !deposal_.IsDue(leader.election, clock_->NowNs())) return;
  lock.unlock();
  if (!store_->Depose(leader.election).ok()) return;  // after the next ping
  lock.lock();
  deposal_.OnDeposed(clock_->NowNs());
  lock.unlock();
  if (!on_deposed_) return;
  on_deposed_(absl::StrCat("the leading coordinator at ", leader.address,
                           " replies neither to this one nor to a server, and "
                           "is deposed"));
}

}  // namespace whale::control
