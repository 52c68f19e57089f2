// Whether a server has the free space for the child of a split.
//
// A pool divides its slots among its replicas by the widths of their ranges
// (logstore/pool_shares.h), but a replica gives slots away only while its live
// data fits into the rest. The child must fit into what it then gets.
//
// Thread-safety: none; refers to the view.
#ifndef WHALE_CONTROL_CORE_SPLIT_SPLIT_SPACE_H_
#define WHALE_CONTROL_CORE_SPLIT_SPLIT_SPACE_H_

#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "control/core/view/shard_view.h"
#include "proto/stored.pb.h"

namespace whale::control {

// Returns the live bytes of a shard, by the member that reports most.
uint64_t LiveBytesOf(const ClusterView& cluster,
                     const proto::StoredShard& shard);

class SplitSpace {
 public:
  explicit SplitSpace(const ClusterView& cluster);

  // Checks the child of the next split of `state`. A server that has never
  // reported passes. Errors: kResourceExhausted, with the cure.
  absl::Status Check(const proto::StoredState& state, uint32_t server) const;
  // Assumes that `parent` was split, for a check of the split after that.
  void Halve(uint32_t parent);

 private:
  const ClusterView& cluster_;
  std::vector<uint64_t> live_bytes_;  // by shard
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_SPLIT_SPLIT_SPACE_H_
