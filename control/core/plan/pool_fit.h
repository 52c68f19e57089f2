// How many replicas fit into each server's pool, however little data they have.
//
// A replica needs some slots to write and to clean (logstore/pool_shares.h). If
// a plan gave a server more replicas than that allows, their copies would wait
// for ever. Only pools that are too small for all shards have their size in the
// stored state.
//
// Thread-safety: none.
#ifndef WHALE_CONTROL_CORE_PLAN_POOL_FIT_H_
#define WHALE_CONTROL_CORE_PLAN_POOL_FIT_H_

#include <cstdint>
#include <map>

#include "absl/status/status.h"
#include "proto/stored.pb.h"

namespace whale::control {

// What a pool offers each of its replicas; ordered.
enum class Fit : uint8_t {
  kAmple,  // at least the min share
  kTight,  // enough to work
  kNone,
};

class PoolFit {
 public:
  explicit PoolFit(const proto::StoredState& state);

  // With the server's planned replicas, and `more`.
  Fit Of(uint32_t server, uint32_t more = 0) const;
  // Returns true if the server is a member of the shard, or has slots for it
  // beside the replicas that are still to leave. Else two servers that swap
  // shards could wait for each other. A pool that is kept for the shard cannot
  // receive it.
  bool CanReceive(uint32_t server, const proto::StoredShard& shard) const;
  // Errors: kFailedPrecondition: the server's planned and leaving replicas do
  // not fit.
  absl::Status Check(uint32_t server) const;

  // `from` is 0 for a replica that is added.
  void OnMove(const proto::StoredShard& shard, uint32_t from, uint32_t to);

 private:
  struct Pool {
    uint32_t slots = 0;
    uint32_t planned = 0;
    uint32_t leaving = 0;  // also kept logs
  };

  Fit FitOf(const Pool& pool, uint32_t replicas) const;

  uint64_t segment_bytes_;
  uint32_t area_slots_;             // of each replica
  std::map<uint32_t, Pool> small_;  // by server
};

// A shard that a split has made needs a slot for its area. All count alike, so
// that the fit depends only on the number of replicas.
uint32_t AreaSlotsOf(const proto::StoredState& state);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_PLAN_POOL_FIT_H_
