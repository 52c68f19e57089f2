// The calls of a lock, which differ only in this number below the public APIs.
#ifndef WHALE_CLIENT_LOCK_LOCK_CALL_H_
#define WHALE_CLIENT_LOCK_LOCK_CALL_H_

namespace whale::client {

// As the functions of whale::Lock.
enum class LockCall { kAcquire, kHold, kRelease };

}  // namespace whale::client

#endif  // WHALE_CLIENT_LOCK_LOCK_CALL_H_
