// The cut of a change: what of a shard's log survives, and who leads it on
// (protocol, section 8, steps 4 to 6).
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_LOGS_CUT_H_
#define WHALE_CONTROL_CORE_LOGS_CUT_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/statusor.h"
#include "control/core/logs/completeness.h"
#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

struct Cut {
  uint64_t committed = 0;         // A
  uint64_t start = 0;             // T
  std::vector<uint32_t> members;  // the primary first
  // The primary lacks values below A, as all survivors do.
  bool lacks_values = false;
  // Survivors that do not count for the cut, and are members all the same.
  std::vector<uint32_t> rejoining;
  // Some members are complete and still lack records below A (short_logs.h).
  bool has_short_logs = false;
  // Survivors that must copy the log before they are members again.
  std::vector<uint32_t> old_pools;
  // Writes may be lost, because all members have lost power.
  std::optional<proto::LostWrites> lost;
  uint64_t unused_from = 0;  // see proto::StoredShard
};

struct CutRules {
  uint64_t first_lsn = 0;        // where logs begin
  uint32_t least_survivors = 1;  // with fewer there is no cut
  // All below it has committed, even if no member knows that any more.
  uint64_t heard_committed = 0;
  // Leads if it has all values below A. Otherwise it comes right after the
  // primary, where it gets the values. 0: any server.
  uint32_t wanted_primary = 0;
  // Survivors that are to be no members any more. They stay if one of them
  // alone can lead, or if another member is not fit: the next change tries
  // again.
  std::vector<uint32_t> leaving = {};
};

// Computes the cut of `members`, which come in the stored order. Damaged and
// incomplete ones are excluded, and so are restarted ones whose logs end below
// A.
//
// The primary is the first member that has all values below A. T is the end of
// its values: records from there on that only others have are not committed. If
// nobody has all values below A, the first member that has all that anybody has
// leads. If each lacks what another has, the one that lacks least leads, and
// members that have what it lacks are excluded. If the primary has restarted,
// T is at most what one of the members that kept running has announced.
//
// Errors: kFailedPrecondition: too few are left. The message says which, why
// and what to do.
absl::StatusOr<Cut> ComputeCut(const proto::StoredShard& stored,
                               const std::vector<SealedMember>& members,
                               const CutRules& rules);

// The error if only `replicas` can stay with `leader`, because the others have
// values that it lacks.
absl::Status EachLacksValues(uint32_t shard, uint32_t leader, size_t replicas);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_LOGS_CUT_H_
