// Logs why clients were refused, at a limited rate.
//
// Thread-safety: any thread. Ownership: the facts outlive it.
#ifndef WHALE_GATEWAY_SERVER_REFUSAL_LOG_H_
#define WHALE_GATEWAY_SERVER_REFUSAL_LOG_H_

#include <string>

#include "common/log_limit.h"
#include "gateway/state/facts.h"

namespace whale::gateway {

class RefusalLog {
 public:
  explicit RefusalLog(const Facts* facts) : facts_(facts) {}

  // `why` must not contain the client's address, or each line would be new.
  void Add(const std::string& client, const std::string& why) {
    if (!limit_.Admit(why)) return;
    facts_->log(Severity::kWarning, "a client was refused",
                client + ": " + why);
  }

 private:
  const Facts* const facts_;
  LogLimit limit_;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_SERVER_REFUSAL_LOG_H_
