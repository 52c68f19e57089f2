// What the slow log says about a call.
#ifndef WHALE_GATEWAY_CALL_SLOW_CALLS_H_
#define WHALE_GATEWAY_CALL_SLOW_CALLS_H_

#include <cstdint>
#include <string>

#include "gateway/call/call.h"

namespace whale::gateway {

// The call is being finished.
void LogSlowCall(const Call& call, const std::string& address,
                 const std::string& client_name, int64_t now_ns);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_CALL_SLOW_CALLS_H_
