// Why a server cannot take part in a configuration.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_HEALTH_CAUSE_H_
#define WHALE_CONTROL_CORE_HEALTH_CAUSE_H_

#include <cstdint>
#include <string>

namespace whale::control {

enum class Cause : uint8_t {
  kNone,
  // It is not present (registry.h):
  kUnregistered,
  kAway,  // its stream is closed
  kLeaving,
  kSilent,
  kThreadsStalled,
  // It is present:
  kOtherPool,
  kIdle,  // it did not do in time what it was told
};

// For operators, such as "server 3 is away". Empty for kNone.
std::string TextOf(Cause cause, uint32_t server);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_HEALTH_CAUSE_H_
