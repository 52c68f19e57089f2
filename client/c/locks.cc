// The functions of whale/whale_lock.h, on client::ClientLock.
#include <memory>
#include <string>
#include <utility>

#include "client/c/calls.h"
#include "client/c/client.h"
#include "client/c/failure.h"
#include "client/c/result.h"
#include "client/sdk/client_lock.h"
#include "common/units.h"

struct whale_lock {
  whale_client* client;
  whale::client::ClientLock sdk;
};

namespace whale::c {
namespace {

whale_status OpenLock(whale_client* client, const void* name, size_t name_bytes,
                      int64_t lifetime_ms, uint32_t flags, whale_lock** lock,
                      Message* why) {
  if ((flags & ~uint32_t{WHALE_LOCK_ALLOW_EVICTION}) != 0) {
    return Explain(absl::InvalidArgumentError(
                       "the only flag for a lock is WHALE_LOCK_ALLOW_EVICTION"),
                   why);
  }
  if (name_bytes == 0 || name_bytes > kMaxKeyBytes) {
    return Explain(absl::InvalidArgumentError(
                       "the name of a lock is a key, and has 1 B to 4 KiB"),
                   why);
  }
  return Guarded(why, [&] {
    LockOptions options{.allow_eviction = flags != 0};
    if (lifetime_ms != 0) options.lifetime = absl::Milliseconds(lifetime_ms);
    *lock = new whale_lock{
        client,
        {client->driven, client->sharing.get(),
         std::string(static_cast<const char*>(name), name_bytes), options}};
    return WHALE_OK;
  });
}

// Elsewhere -1 means "forever", and a lock that only tried once would surprise.
whale_status NegativeWait(Message* why) {
  return Explain(absl::InvalidArgumentError(
                     "`wait_ms` is negative; give 0 or more, or WHALE_FOREVER"),
                 why);
}

whale_status RunLockCall(whale_lock* lock, client::LockCall call,
                         int64_t wait_ms, Message* why) {
  if (HasInheritedClients()) return Forked(why);
  if (wait_ms < 0) return NegativeWait(why);
  return Guarded(why, [&] {
    const absl::Status status =
        lock->sdk.Run(call, absl::Milliseconds(wait_ms));
    return status.ok() ? WHALE_OK : Explain(status, why);
  });
}

whale_status StartLockCall(whale_lock* lock, client::LockCall call,
                           int64_t wait_ms, whale_done* done, void* context,
                           Message* why) {
  if (HasInheritedClients()) return Forked(why);
  if (wait_ms < 0) return NegativeWait(why);
  return Guarded(why, [&] {
    lock->client->Start(
        [sdk = lock->sdk, call, wait_ms](Client::WaitDone finish) {
          sdk.Start(call, absl::Milliseconds(wait_ms), std::move(finish));
        },
        std::make_unique<Result>(done, context));
    return WHALE_OK;
  });
}

uint64_t TokenOfLock(const whale_lock* lock) { return lock->sdk.token(); }

int64_t RemainingOfLock(const whale_lock* lock) {
  return absl::ToInt64Milliseconds(lock->sdk.remaining());
}

void CloseLock(whale_lock* lock) {
  lock->sdk.Abandon();
  delete lock;
}

}  // namespace

constinit const LockCalls kLockCalls = {.open = OpenLock,
                                        .run = RunLockCall,
                                        .start = StartLockCall,
                                        .token = TokenOfLock,
                                        .remaining_ms = RemainingOfLock,
                                        .close = CloseLock};

}  // namespace whale::c
