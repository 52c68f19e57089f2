// A lock that waits, renews itself, and tells its holder when it is lost.
//
//   whale::Lock lock(shared_client, "jobs/report");
//   if (absl::Status got = lock.Acquire(absl::Seconds(10)); !got.ok()) return
//   got; while (lock.held() && HasWork()) DoWork(lock.token()); return
//   lock.Release();
//
// The lock is the key of its name, with a TTL and a random value. So it also
// excludes Redis clients that lock that key by SET NX PX. It is neither fair
// nor reentrant.
//
// held() is true for at most one owner at a time, also across failovers and
// splits. That ends if the key is deleted, overwritten or evicted, if the
// cluster loses writes or is restored, or if the clocks of all hosts jump
// forward while all replicas of the key are down. And a holder may be paused
// just after it has asked. So let the protected resource refuse tokens below
// the highest that it has seen.
//
// Take no memory snapshot of a process that holds a lock. Its copies would all
// hold the lock, with the same token, until their next renewal.
//
// Renewal: a SharedClient renews its locks from a thread of its own. A Client
// does so only while it is in Poll, Hold or another blocking call.
//
// Thread-safety: held, remaining and token from any thread. With a Client, the
// rest belongs to the client's thread. With a SharedClient, any thread may call
// Hold and Release, but each owner needs a Lock of its own.
// Ownership: the client outlives the lock.
#ifndef WHALE_CLIENT_INCLUDE_WHALE_LOCK_H_
#define WHALE_CLIENT_INCLUDE_WHALE_LOCK_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "whale/client.h"

namespace whale {

class SharedClient;
namespace client {
class ClientLock;
}  // namespace client

struct LockOptions {
  // The TTL, at least 5 s: so long a crashed holder blocks the others. The lock
  // survives an outage of 70 % of it, less 1.5 s.
  absl::Duration lifetime = absl::Seconds(30);
  // Accepts a cluster that evicts keys, and so may evict a held lock.
  bool allow_eviction = false;
};

class Lock {
 public:
  Lock(Client* client, std::string name, const LockOptions& options = {});
  Lock(SharedClient* client, std::string name, const LockOptions& options = {});
  // Calls Release.
  ~Lock();
  Lock(const Lock&) = delete;
  Lock& operator=(const Lock&) = delete;

  // Waits up to `wait` for other holders and for outages; 0 tries once. During
  // an outage, its last two requests may each add the client's timeout.
  // Errors, besides those of a put:
  //   kAlreadyExists       another owner still holds the lock
  //   kInvalidArgument     the TTL is below 5 s, or the cluster evicts
  //   kFailedPrecondition  this object holds or awaits the lock already
  //   kCancelled           Release was called meanwhile
  absl::Status Acquire(absl::Duration wait = absl::InfiniteDuration());
  // Waits for `wait`, or until Release. Returns kAborted, with the cause, as
  // soon as the lock is lost; kFailedPrecondition if it was not acquired.
  absl::Status Hold(absl::Duration wait = absl::InfiniteDuration());
  // Frees the lock, or ends an Acquire. Returns kAborted if the lock was lost
  // before, and kFailedPrecondition if it was not acquired. After other errors,
  // the others may have to wait for the TTL. It can be acquired again.
  absl::Status Release();

  // These two read the clock, so they are right after a pause, too. A deleted
  // key shows with the next renewal, within a quarter of the TTL.
  bool held() const { return remaining() > absl::ZeroDuration(); }
  // For how long held() stays true even if no renewal succeeds.
  absl::Duration remaining() const;
  // The fencing token of the last successful Acquire, or 0. It is above those
  // of all earlier holders, unless the cluster was restored or has lost writes.
  uint64_t token() const;

  // As the asynchronous calls of Client; the lock may be destroyed before
  // `done` runs. With a SharedClient they block, and then run `done`.
  void AcquireAsync(absl::Duration wait, Client::WaitDone done);
  void HoldAsync(absl::Duration wait, Client::WaitDone done);
  void ReleaseAsync(Client::WaitDone done);

 private:
  const std::unique_ptr<client::ClientLock> lock_;
};

}  // namespace whale

#endif  // WHALE_CLIENT_INCLUDE_WHALE_LOCK_H_
