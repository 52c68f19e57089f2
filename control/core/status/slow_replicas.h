// Finds the members that writes wait for, and whether their disk, CPU or link
// is the cause (control/core/health/README.md).
//
// It only informs, so it needs far less evidence than an exclusion
// (health/slowness.h).
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_STATUS_SLOW_REPLICAS_H_
#define WHALE_CONTROL_CORE_STATUS_SLOW_REPLICAS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "proto/control.pb.h"

namespace whale::control {

struct SlowReplica {
  enum class Part : uint8_t { kDisk, kCpu, kLink };

  const char* part_name() const;  // "disk", "cpu" or "link"

  uint32_t server = 0;
  Part part = Part::kDisk;
  // The fault comes and goes, so the times are means instead of medians.
  bool is_intermittent = false;
  // False for a disk that the commits of all these shards can do without.
  bool delays_writes = false;
  uint64_t time_us = 0;
  // At the fastest member, or of the healthy link. 0: that member's writes wait
  // for no disk.
  uint64_t expected_us = 0;
  std::vector<uint32_t> shards;
};

// Ordered by server and part.
std::vector<SlowReplica> FindSlowReplicas(const proto::ClusterStatus& status);

// Adds a warning for each of those, unless it has one as a suspect.
void WarnOfSlowReplicas(proto::ClusterStatus* status);

// The shortest that a running server measures, so that a slow host does not
// show in the figures of its peers. 0: not known.
uint64_t RoundTripToUs(const proto::ClusterStatus& status, uint32_t server);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATUS_SLOW_REPLICAS_H_
