// The policy `--reads`, and the two fields of a Policy that record it
// (protocol, section 6).
//
// Thread-safety: pure functions.
#ifndef WHALE_PROTO_READ_POLICY_H_
#define WHALE_PROTO_READ_POLICY_H_

#include <cstdint>

#include "proto/control.pb.h"

namespace whale {

enum class ReadPolicy : uint8_t {
  kAuto,  // no clock that a hypervisor can stop decides a read
  kLeased,
  kConfirmed,
};

inline ReadPolicy ReadPolicyOf(const proto::Policy& policy) {
  if (policy.confirms_reads()) return ReadPolicy::kConfirmed;
  return policy.leases_reads() ? ReadPolicy::kLeased : ReadPolicy::kAuto;
}

// Returns the value of the flag.
inline const char* ReadPolicyName(ReadPolicy reads) {
  if (reads == ReadPolicy::kAuto) return "auto";
  return reads == ReadPolicy::kLeased ? "leased" : "confirmed";
}

}  // namespace whale

#endif  // WHALE_PROTO_READ_POLICY_H_
