// Lets the clients that log in with one token share one attempt, which takes
// milliseconds of CPU time. A wrong token stays refused for a second.
//
// Thread-safety: none.
#ifndef WHALE_GATEWAY_LOGINS_H_
#define WHALE_GATEWAY_LOGINS_H_

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"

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
    std::vector<Done>& waiters = waiters_[token];
    waiters.push_back(std::move(done));
    return waiters.size() == 1;
  }

  void Finish(const std::string& token, int64_t now_ns,
              const absl::StatusOr<Account*>& account) {
    absl::erase_if(refused_until_ns_, [now_ns](const auto& refusal) {
      return refusal.second <= now_ns;
    });
    if (absl::IsUnauthenticated(account.status())) {
      refused_until_ns_[token] = now_ns + kRefusalNs;
    }
    std::vector<Done> waiters = std::move(waiters_[token]);
    waiters_.erase(token);
    for (Done& done : waiters) done(account);
  }

 private:
  static constexpr int64_t kRefusalNs = 1'000'000'000;

  absl::flat_hash_map<std::string, std::vector<Done>> waiters_;
  absl::flat_hash_map<std::string, int64_t> refused_until_ns_;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_LOGINS_H_
