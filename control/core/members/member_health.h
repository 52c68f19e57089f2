// The one verdict on a server, for one shard: whether it can take part in the
// next configuration, and else whether a change may begin without it.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_MEMBERS_MEMBER_HEALTH_H_
#define WHALE_CONTROL_CORE_MEMBERS_MEMBER_HEALTH_H_

#include <cstdint>
#include <string>
#include <vector>

#include "control/core/state/cause.h"
#include "control/core/view/shard_view.h"

namespace whale::control {

struct MemberHealth {
  Cause cause = Cause::kNone;
  // A change may begin without it. It may still have a lease, which activation
  // waits for. False if it is fit.
  bool may_exclude = false;
  // A learner becomes a member no earlier.
  int64_t may_join_at_ns = 0;

  bool is_fit() const { return cause == Cause::kNone; }
  // It is unfit, and the shard waits for its return.
  bool is_awaited() const { return !is_fit() && !may_exclude; }
};

MemberHealth HealthOf(const ShardView& view, uint32_t server);

inline bool IsFit(const ShardView& view, uint32_t server) {
  return HealthOf(view, server).is_fit();
}

// The cause, for operators. Empty if the server is fit, and has no kept log.
std::string WhyUnfit(const ShardView& view, uint32_t server);

// Returns true if the next change excludes the server, or keeps it out, because
// of evidence against it.
bool IsConvicted(const ShardView& view, uint32_t server);

// Notes in the record of a change whether it is a failover, and why.
void NoteFailover(const ShardView& view, const std::vector<uint32_t>& survivors,
                  ChangeRecord* record);

// Returns true if the next change excludes a member because of evidence.
bool HasConvicted(const ShardView& view);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_MEMBERS_MEMBER_HEALTH_H_
