// A hash of all that the coordinators of a test process have said and stored.
//
// The simulator's trace misses outputs that change no timing, such as the texts
// of the status. With WHALE_DIGEST=1 in the environment, the process prints
// this digest at its exit, and sim/compare_builds.py compares two builds by it.
//
// Thread-safety: none.
#ifndef WHALE_CONTROL_CORE_TESTING_OUTPUT_DIGEST_H_
#define WHALE_CONTROL_CORE_TESTING_OUTPUT_DIGEST_H_

#include <cstdint>
#include <string_view>

#include "control/core/coordinator_core.h"

namespace whale::control {

class OutputDigest {
 public:
  // Returns the digest of this process, or null if nobody has asked for it.
  static OutputDigest* OfProcess();

  // `effects`: what `core` has just returned for one event.
  void AddEvent(const CoordinatorCore& core, const Effects& effects,
                int64_t now_ns);
  void AddStatus(proto::ClusterStatus status);
  void AddHash(uint64_t hash) { hash_ = hash_ * 31 + hash; }

  uint64_t hash() const { return hash_; }

 private:
  void AddBytes(std::string_view bytes);

  uint64_t hash_ = 0;
  uint64_t events_ = 0;
  uint64_t writes_ = 0;
  uint64_t map_version_ = 0;
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_TESTING_OUTPUT_DIGEST_H_
