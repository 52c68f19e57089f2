#include "sim/clocks/lock_probe.h"

#include <utility>

namespace whale::sim::clocks {
namespace {

// What a holder leaves for a shard's clock that jumps.
constexpr int64_t kToleratedJumpNs = 2 * kSecond;
constexpr int64_t kLockTimeoutNs = 5 * kSecond;
constexpr int64_t kTryPauseNs = 300 * kMillisecond;

}  // namespace

LockProbe::Owner::Owner(Cluster* cluster, const char* name, int64_t ttl_ns)
    : node(cluster->AddClient()),
      reads(node->core(), &waits, kLockTimeoutNs),
      locker(std::make_shared<client::Locker>(
          "lock", LockOptions{.lifetime = absl::Nanoseconds(ttl_ns)}, name)) {
  node->core()->OnMap(*cluster->coordinator().map());
}

void LockProbe::Owner::Call(client::LockCall call, client::Locker::Done done) {
  locker->Start({node->core(), &locks, kLockTimeoutNs}, call, /*wait_ns=*/0,
                std::move(done));
  node->Wake();
}

LockProbe::LockProbe(Cluster* cluster, TtlChecker* checker, int64_t ttl_ns)
    : world_(&cluster->world()),
      checker_(checker),
      ttl_ns_(ttl_ns),
      owners_{Owner(cluster, "a", ttl_ns), Owner(cluster, "b", ttl_ns)} {
  Try(0);
  Try(1);
}

// A waiter would sleep for the TTL that it has seen first.
void LockProbe::Try(size_t index) {
  world_->After(kTryPauseNs, [=, this] {
    owners_[index].asked_ns = world_->now_ns();
    owners_[index].Call(client::LockCall::kAcquire,
                        [=, this](const absl::Status& status) {
                          status.ok() ? OnGrant(index) : Try(index);
                        });
  });
}

void LockProbe::OnGrant(size_t index) {
  ++grants_;
  const Owner& other = owners_[1 - index];
  if (other.node->core()->NowNs() < other.locker->valid_until_ns() &&
      checker_->ShiftSince(other.asked_ns).early_ns <= kToleratedJumpNs) {
    checker_->Complain("two owners hold the lock");
  }
  const int64_t until_ns = world_->now_ns() + ttl_ns_ + ttl_ns_ / 8;
  owners_[index].node->PauseUntil(until_ns);
  world_->At(until_ns, [=, this] {
    owners_[index].Call(client::LockCall::kRelease,
                        [=, this](const absl::Status&) { Try(index); });
  });
}

}  // namespace whale::sim::clocks
