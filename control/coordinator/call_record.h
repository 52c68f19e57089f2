// Who has made an admin call, or has got a new client number.
#ifndef WHALE_CONTROL_COORDINATOR_CALL_RECORD_H_
#define WHALE_CONTROL_COORDINATOR_CALL_RECORD_H_

#include <cstdint>
#include <functional>
#include <string>

namespace whale::control {

struct CallRecord {
  enum class Kind : uint8_t { kAccepted, kRefused, kNewClient };

  Kind kind = Kind::kAccepted;
  std::string from;   // the address
  std::string token;  // by TokenSource::Describe
  uint64_t client = 0;
  // Of admin calls. The last two may contain any text of the caller.
  std::string call;
  std::string request;
  std::string error;
};

// Runs on any thread, and must not block.
using CallSink = std::function<void(const CallRecord&)>;

}  // namespace whale::control

#endif  // WHALE_CONTROL_COORDINATOR_CALL_RECORD_H_
