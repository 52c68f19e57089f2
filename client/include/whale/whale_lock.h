// Locks for C, which wait, renew themselves, and tell when they are lost.
//
//   whale_lock *lock = NULL;
//   if (whale_lock_open(client, "report", 6, 0, 0, &lock) == WHALE_OK &&
//       whale_lock_acquire(lock, 10000) == WHALE_OK) {
//     while (whale_lock_held(lock) && has_work()) work(whale_lock_token(lock));
//     whale_lock_release(lock);
//   }
//   whale_lock_close(lock);
//
// <whale/lock.h> says what a lock promises, and what not.
//
// Renewal: a client with the option "shared" renews its locks from a thread of
// its own. Another one does so only while it is in a call, such as
// whale_lock_hold() or whale_poll().
//
// Thread-safety: as its client, but each owner needs a lock of its own.
// whale_lock_held(), _remaining_ms() and _token() are safe from any thread.
// Only they and whale_lock_close() may be called after whale_close().
#ifndef WHALE_WHALE_LOCK_H_
#define WHALE_WHALE_LOCK_H_

#include <stddef.h>
#include <stdint.h>

#include "whale/whale.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct whale_lock whale_lock;

enum whale_lock_flags {
  // Accepts a cluster that evicts keys, and so may evict a held lock.
  WHALE_LOCK_ALLOW_EVICTION = 1
};

// As `wait_ms`: no limit.
#define WHALE_FOREVER INT64_MAX

// Makes a lock that is not acquired yet. `lifetime_ms` is its TTL, at least
// 5000; 0: 30 s. `*lock` is NULL after a failure.
whale_status whale_lock_open(whale_client *client, const void *name,
                             size_t name_bytes, int64_t lifetime_ms,
                             uint32_t flags, whale_lock **lock);
// Does not wait: a lock that is still held is released within a second, if its
// client runs. Accepts NULL.
void whale_lock_close(whale_lock *lock);

// Waits up to `wait_ms` for other holders and for outages; 0 tries once.
// WHALE_ALREADY_EXISTS: another owner still holds the lock.
whale_status whale_lock_acquire(whale_lock *lock, int64_t wait_ms);
// Waits for `wait_ms`, or until the lock is released. Returns WHALE_ABORTED as
// soon as the lock is lost.
whale_status whale_lock_hold(whale_lock *lock, int64_t wait_ms);
// Frees the lock, or ends an acquire with WHALE_CANCELLED. WHALE_ABORTED: the
// lock was lost before. It can be acquired again.
whale_status whale_lock_release(whale_lock *lock);

// Returns 1 if the lock is held at this moment, else 0.
int whale_lock_held(const whale_lock *lock);
// For how long it stays held even if no renewal succeeds.
int64_t whale_lock_remaining_ms(const whale_lock *lock);
// The fencing token of the last successful acquire, or 0.
uint64_t whale_lock_token(const whale_lock *lock);

// The three calls in the form of whale_start(). whale_cancel() does not end
// them, but a release does.
whale_status whale_start_lock_acquire(whale_lock *lock, int64_t wait_ms,
                                      whale_done *done, void *context);
whale_status whale_start_lock_hold(whale_lock *lock, int64_t wait_ms,
                                   whale_done *done, void *context);
whale_status whale_start_lock_release(whale_lock *lock, whale_done *done,
                                      void *context);

#ifdef __cplusplus
}
#endif

#endif  // WHALE_WHALE_LOCK_H_
