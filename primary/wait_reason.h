// Why a write waits at its primary before it is ordered.
//
// Paced writes wait in the WriteGate, all others in DeferredWrites. The names
// are public: metrics and the status show them (docs/troubleshooting.md).
#ifndef WHALE_PRIMARY_WAIT_REASON_H_
#define WHALE_PRIMARY_WAIT_REASON_H_

#include <array>
#include <cstdint>
#include <string_view>

namespace whale::primary {

enum class WaitReason : uint8_t {
  kPacing,   // enough is in flight to saturate the links or disks
  kWindow,   // too much is not yet at all replicas
  kLearner,  // a replica that is catching up would fall further behind
  kSegment,  // some replica has no next segment yet
  kSpace,    // a pool is nearly full, and its free space is not known yet
};

inline constexpr std::array<std::string_view, 5> kWaitReasonNames = {
    "pacing", "window", "learner", "segment", "space"};

// Indexed by WaitReason.
using WaitCounts = std::array<uint64_t, kWaitReasonNames.size()>;

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_WAIT_REASON_H_
