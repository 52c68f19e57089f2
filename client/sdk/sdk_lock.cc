// whale::Lock: the public form of client::ClientLock.
#include <memory>
#include <string>
#include <utility>

#include "client/sdk/client_lock.h"
#include "client/shared/no_cancel.h"
#include "whale/lock.h"
#include "whale/shared_client.h"

namespace whale {
namespace {

using client::LockCall;

void StartOrRun(const client::ClientLock& lock, LockCall call,
                absl::Duration wait, Client::WaitDone done) {
  if (lock.is_shared()) {
    done(lock.Run(call, wait));
  } else {
    lock.Start(call, wait, std::move(done));
  }
}

}  // namespace

Lock::Lock(Client* client, std::string name, const LockOptions& options)
    : lock_(std::make_unique<client::ClientLock>(client, nullptr,
                                                 std::move(name), options)) {}

Lock::Lock(SharedClient* client, std::string name, const LockOptions& options)
    : lock_(std::make_unique<client::ClientLock>(
          nullptr, client->sharing_.get(), std::move(name), options)) {}

// A pending pthread_cancel must not unwind through a destructor.
Lock::~Lock() {
  const client::NoCancel no_cancel;
  Release().IgnoreError();
}

absl::Status Lock::Acquire(absl::Duration wait) {
  return lock_->Run(LockCall::kAcquire, wait);
}

absl::Status Lock::Hold(absl::Duration wait) {
  return lock_->Run(LockCall::kHold, wait);
}

absl::Status Lock::Release() {
  return lock_->Run(LockCall::kRelease, absl::ZeroDuration());
}

absl::Duration Lock::remaining() const { return lock_->remaining(); }

uint64_t Lock::token() const { return lock_->token(); }

void Lock::AcquireAsync(absl::Duration wait, Client::WaitDone done) {
  StartOrRun(*lock_, LockCall::kAcquire, wait, std::move(done));
}

void Lock::HoldAsync(absl::Duration wait, Client::WaitDone done) {
  StartOrRun(*lock_, LockCall::kHold, wait, std::move(done));
}

void Lock::ReleaseAsync(Client::WaitDone done) {
  StartOrRun(*lock_, LockCall::kRelease, absl::ZeroDuration(), std::move(done));
}

}  // namespace whale
