#include "control/core/members/successor.h"

#include <algorithm>
#include <vector>

#include "control/core/members/membership.h"
#include "control/core/state/maintenance.h"
#include "control/core/state/server_list.h"
#include "control/core/view/facts.h"

namespace whale::control {
namespace {

// A stopping server exits after 5 s (node/hand_over.h), and the change needs
// the rest of that time.
constexpr int64_t kMaxSortBeforeStopNs = 3'000'000'000;

proto::SortedKeys SortedKeysOf(const ShardView& view, uint32_t server) {
  const proto::ShardReport* report = view.ReportOf(server);
  return report == nullptr ? proto::SORTED_KEYS_UNKNOWN : report->sorted_keys();
}

}  // namespace

uint32_t SuccessorThatSorts(const ShardView& view) {
  const proto::StoredShard& stored = view.stored();
  if (stored.members().empty()) return 0;
  const uint32_t primary = stored.members(0);
  const proto::SortedKeys sorted = SortedKeysOf(view, primary);
  if (sorted != proto::SORTED_KEYS_READY &&
      sorted != proto::SORTED_KEYS_BUILDING) {
    return 0;
  }
  const uint32_t wanted = view.state.wanted_primary;
  if (wanted != primary && view.IsMember(wanted) &&
      !IsStopping(view.cluster, wanted)) {
    return wanted;
  }
  // A replica may take hours to move, and only its last step is a handover.
  const bool stops = IsStopping(view.cluster, primary);
  if (!stops && view.IsPlaced(primary)) return 0;
  const std::vector<uint32_t> leaving = Leaving(view);
  if (!stops && !Contains(leaving, primary)) return 0;
  // As the cut chooses, provided that the backups have all values.
  std::vector<uint32_t> staying;
  for (const uint32_t member : stored.members()) {
    const bool leaves =
        stops ? IsStopping(view.cluster, member) : Contains(leaving, member);
    if (!leaves) staying.push_back(member);
  }
  if (staying.empty()) return 0;
  const uint32_t relief = ReliefFor(view.cluster.stored, stored, staying);
  return relief != 0 ? relief : staying.front();
}

bool AwaitsSortedKeys(const ShardView& view) {
  const uint32_t successor = SuccessorThatSorts(view);
  if (successor == 0) return false;
  // A server of the last release never sorts ahead, and reports neither state.
  const proto::SortedKeys sorted = SortedKeysOf(view, successor);
  if (sorted != proto::SORTED_KEYS_NONE &&
      sorted != proto::SORTED_KEYS_BUILDING) {
    return false;
  }
  return std::ranges::none_of(view.stored().members(), [&](uint32_t member) {
    if (!IsStopping(view.cluster, member)) return false;
    const ServerState& server = *view.cluster.registry.Find(member);
    // If its stop began while this leader did not hear it, nobody here knows
    // how much of its time is left.
    return server.stopping_since_ns <= server.returned_ns ||
           view.now_ns() - server.stopping_since_ns >= kMaxSortBeforeStopNs;
  });
}

}  // namespace whale::control
