#include "client/sdk/client_lock.h"

#include <algorithm>
#include <random>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/sdk/internals.h"
#include "client/sdk/sdk_impl.h"
#include "client/shared/forks.h"
#include "common/clock.h"

namespace whale::client {
namespace {

std::string RandomOwnerPrefix() {
  std::random_device random;
  std::string prefix;
  for (int word = 0; word < 4; ++word) {
    absl::StrAppend(&prefix, absl::Hex(random(), absl::kZeroPad8));
  }
  return prefix + "-";
}

Locker::Done AsLockerDone(Core::Done done) {
  return [done = std::move(done)](const absl::Status& status) mutable {
    done({.status = status});
  };
}

}  // namespace

ClientLock::ClientLock(Client* client, Sharing* sharing, std::string name,
                       const LockOptions& options)
    : client_(client),
      sharing_(sharing),
      locker_(std::make_shared<Locker>(std::move(name), options,
                                       RandomOwnerPrefix())) {}

absl::Status ClientLock::Run(LockCall call, absl::Duration wait) const {
  if (is_shared()) {
    return sharing_->Await<absl::Status>(
        [&](Client*, auto done) { Start(call, wait, done); });
  }
  return ClientInternals::ImplOf(sdk())
      .Await([&](Core::Done done) { Submit(call, wait, std::move(done)); })
      .status;
}

void ClientLock::Start(LockCall call, absl::Duration wait,
                       Client::WaitDone done) const {
  Submit(call, wait,
         ClientInternals::ImplOf(sdk()).Later(
             [done = std::move(done)](const OperationResult& result) mutable {
               done(result.status);
             }));
}

void ClientLock::Submit(LockCall call, absl::Duration wait,
                        Core::Done done) const {
  // Acquire would take the error for an outage, and wait for its end.
  if (HasInheritedClients()) return done({.status = CheckNotForked()});
  auto& impl = ClientInternals::ImplOf(sdk());
  Keeper* const keeper =
      is_shared() && call == LockCall::kAcquire ? &sharing_->keeper() : nullptr;
  if (keeper != nullptr) {
    const absl::Status begun = keeper->BeginJob();
    if (!begun.ok()) return done({.status = begun});
  }
  locker_->Start({&impl.current_core(), &impl.lock_waits(), impl.timeout_ns()},
                 call, absl::ToInt64Nanoseconds(wait),
                 AsLockerDone(std::move(done)));
  if (keeper == nullptr) return;
  // As a call in flight, because Poll does not sleep without one.
  locker_->WhenQuiet(AsLockerDone(
      impl.Later([keeper](const OperationResult&) { keeper->EndJob(); })));
}

// The clock is read last, so a pause in between only shortens the result.
absl::Duration ClientLock::remaining() const {
  // A forked child would not learn that its parent has released the lock.
  if (HasInheritedClients()) return absl::ZeroDuration();
  const int64_t until_ns = locker_->valid_until_ns();
  return absl::Nanoseconds(
      std::max<int64_t>(until_ns - BootClock().NowNs(), 0));
}

}  // namespace whale::client
