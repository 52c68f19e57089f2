// Looks users up on other threads, and keeps the last reply for each.
//
// The system's user database may be a directory on the network, such as LDAP,
// and a thread that accepts connections must not hang with it.
//
// Thread-safety: any thread. Ownership: a lookup that outlives the cache ends
// by itself.
#ifndef WHALE_CONTROL_RPC_USER_CACHE_H_
#define WHALE_CONTROL_RPC_USER_CACHE_H_

#include <sys/types.h>

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"

namespace whale::control {

struct UserEntry {
  std::string name;  // empty: the database has no such user
  std::vector<gid_t> groups;
};

class UserCache {
 public:
  using TimePoint = std::chrono::steady_clock::time_point;
  // May block.
  using LookUp = std::function<UserEntry(uid_t user)>;

  // The cache of this process, which asks the system's database.
  static UserCache& Shared();
  UserCache(LookUp look_up, absl::Duration patience);

  // Starts a lookup unless one runs, and waits until it ends or has run for
  // `patience`. Returns the user's last reply, or nothing if none has come yet.
  // A reply that has come after `since` needs no lookup, so callers that have
  // waited in a queue share one.
  std::optional<UserEntry> Await(uid_t user,
                                 TimePoint since = TimePoint::max());

 private:
  struct State;
  const std::shared_ptr<State> state_;
  const absl::Duration patience_;
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_USER_CACHE_H_
