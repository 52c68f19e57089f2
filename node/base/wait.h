// What a request waits for in a server: a stage, and the server that holds the
// stage up.
//
// The names of the stages are public: the log, the metrics, the status and
// `whale top` show them.
#ifndef WHALE_NODE_BASE_WAIT_H_
#define WHALE_NODE_BASE_WAIT_H_

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "common/ids.h"

namespace whale::node {

enum class WaitStage : uint8_t {
  // Before a write is ordered. The first five are those of primary::WaitReason.
  kPacing,
  kWindow,
  kLearner,
  kSegment,
  kSpace,
  kConflict,  // see primary::EditHolds
  kValue,     // it is still at the client
  // After a write is ordered.
  kCommit,
  kDisk,
  kReplicas,  // the write is committed, and its reply needs more copies
  // Of reads.
  kLease,
  kPrimary,  // a backup READs the commit cell or a value
  // Of any request.
  kCpu,
  kNone,
};

inline constexpr std::array<std::string_view, 13> kWaitStageNames = {
    "pacing", "window", "learner",  "segment", "space",   "conflict", "value",
    "commit", "disk",   "replicas", "lease",   "primary", "cpu"};
static_assert(kWaitStageNames.size() == static_cast<size_t>(WaitStage::kNone));

struct Wait {
  explicit operator bool() const { return stage != WaitStage::kNone; }
  // REQUIRES: the stage is not kNone.
  std::string_view name() const {
    return kWaitStageNames[static_cast<size_t>(stage)];
  }
  auto operator<=>(const Wait&) const = default;

  WaitStage stage = WaitStage::kNone;
  // 0: the stage involves no member, or it waits for all other members alike.
  ServerId server = {};
};

// What the requests at one replica wait for at some moment. A write's LSN tells
// which of the waits is its own.
struct ShardWaits {
  bool any() const { return unordered || commit || replicas || read; }
  bool operator==(const ShardWaits&) const = default;

  Lsn end = {};  // of the log
  Lsn committed = {};
  Wait unordered = {};  // writes that have no LSN yet
  Wait commit = {};     // writes from `committed` on
  Wait replicas = {};   // earlier writes
  Wait read = {};
};

}  // namespace whale::node

#endif  // WHALE_NODE_BASE_WAIT_H_
