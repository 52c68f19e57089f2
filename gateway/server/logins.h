// Lets the clients that log in with one token share one attempt, which takes
// milliseconds of CPU time. A wrong token stays refused for a second.
//
// Thread-safety: none.
#ifndef WHALE_GATEWAY_SERVER_LOGINS_H_
#define WHALE_GATEWAY_SERVER_LOGINS_H_

#include <cstdint>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "gateway/state/deadline.h"

namespace whale::gateway {

struct Account;

class Logins {
 public:
  using Done = absl::AnyInvocable<void(absl::StatusOr<Account*>)>;

  // Returns true if the caller must make the attempt, and then call Finish.
  // `done` runs now or in Finish, and may join again.
  bool Join(const std::string& token, int64_t now_ns, Done done) {
    if (const auto found = refused_until_ns_.find(token);
        found != refused_until_ns_.end() && now_ns < found->second) {
      done(absl::UnauthenticatedError("the token was just refused"));
      return false;
    }
    const auto [entry, is_new] = waiters_.try_emplace(token);
    entry->second.push_back({now_ns, std::move(done)});
    return is_new;
  }

  bool empty() const { return waiters_.empty(); }
  // Their attempts continue.
  void FailOlderThan(int64_t time_ns) {
    std::vector<Done> overdue;
    for (auto& [token, waiters] : waiters_) {
      while (!waiters.empty() && waiters.front().joined_ns < time_ns) {
        overdue.push_back(std::move(waiters.front().done));
        waiters.pop_front();
      }
    }
    for (Done& done : overdue) {
      done(WaitedTooLongFor("the coordinator to check its token"));
    }
  }

  void Finish(const std::string& token, int64_t now_ns,
              const absl::StatusOr<Account*>& account) {
    absl::erase_if(refused_until_ns_, [now_ns](const auto& refusal) {
      return refusal.second <= now_ns;
    });
    if (absl::IsUnauthenticated(account.status())) {
      refused_until_ns_[token] = now_ns + kRefusalNs;
    }
    std::deque<Waiter> waiters = std::move(waiters_[token]);
    waiters_.erase(token);
    for (Waiter& waiter : waiters) waiter.done(account);
  }

 private:
  struct Waiter {
    int64_t joined_ns;
    Done done;
  };
  static constexpr int64_t kRefusalNs = 1'000'000'000;

  absl::flat_hash_map<std::string, std::deque<Waiter>> waiters_;
  absl::flat_hash_map<std::string, int64_t> refused_until_ns_;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_SERVER_LOGINS_H_
