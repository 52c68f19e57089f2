// A Locker on a whale::Client, shared or not: what the locks of C++ and C use.
//
// Thread-safety and ownership: as whale::Lock.
#ifndef WHALE_CLIENT_SDK_CLIENT_LOCK_H_
#define WHALE_CLIENT_SDK_CLIENT_LOCK_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "client/lock/lock_call.h"
#include "client/lock/locker.h"
#include "client/shared/sharing.h"
#include "whale/client.h"
#include "whale/lock.h"

namespace whale::client {

// Copies refer to the same lock.
class ClientLock {
 public:
  // `client` counts only if `sharing` is null.
  ClientLock(Client* client, Sharing* sharing, std::string name,
             const LockOptions& options);

  absl::Status Run(LockCall call, absl::Duration wait) const;
  // `done` runs inside Client::Poll. On a shared client, only for tasks.
  void Start(LockCall call, absl::Duration wait, Client::WaitDone done) const;
  bool is_shared() const { return sharing_ != nullptr; }

  // These three do not use the client, which may be gone.
  absl::Duration remaining() const;
  uint64_t token() const { return locker_->token(); }
  void Abandon() const { locker_->Abandon(); }

 private:
  Client& sdk() const { return is_shared() ? *sharing_->client() : *client_; }
  void Submit(LockCall call, absl::Duration wait, Core::Done done) const;

  Client* client_;
  Sharing* sharing_;
  std::shared_ptr<Locker> locker_;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_SDK_CLIENT_LOCK_H_
