// Which spare servers, coordinators, etcd members and listed gateways a status
// misses, for the wait between two hosts.
//
// Thread-safety: a pure function.
#ifndef WHALE_CONTROL_CORE_STATUS_MISSING_SERVICES_H_
#define WHALE_CONTROL_CORE_STATUS_MISSING_SERVICES_H_

#include <cstdint>
#include <string>
#include <vector>

#include "proto/control.pb.h"

namespace whale::control {

// For so long, a status may still show a process that has died. Servers need
// two probes, 2 s apart, to miss a coordinator.
inline constexpr uint64_t kTimeToMissUs = 5'000'000;

struct MissingServices {
  std::vector<std::string> missing;    // such as "the etcd member host2"
  std::vector<std::string> unchecked;  // each with its reason
  // Unreachable servers in service that no shard waits for, such as "server 4".
  std::vector<std::string> spares;
};

MissingServices FindMissingServices(const proto::ClusterStatus& status);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATUS_MISSING_SERVICES_H_
