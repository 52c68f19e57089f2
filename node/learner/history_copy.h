// Decides how much of the primary's run a learner takes that it does not need.
// Watches continue from those records if it becomes the primary
// (replica/README.md, "History").
//
// They lie below the limit, so no source promises to keep them. A learner tries
// once, and begins at the limit if it must restart again.
//
// Thread-safety: none. Pure. Ownership: `state` and `wanted` outlive it.
#ifndef WHALE_NODE_LEARNER_HISTORY_COPY_H_
#define WHALE_NODE_LEARNER_HISTORY_COPY_H_

#include <cstdint>

#include "common/ids.h"
#include "proto/directives.pb.h"
#include "proto/peer_messages.h"
#include "replica/replica_state.h"

namespace whale::node {

class HistoryCopy {
 public:
  // `has_restarted`: the log has just been emptied for this copy.
  HistoryCopy(const replica::ReplicaState* state,
              const proto::ShardDirective* wanted, bool has_restarted);

  // Returns true if RestartAt would decide better in a moment.
  bool AwaitsShare() const;
  // Where the run begins if the copy must restart now.
  Lsn RestartAt(const wire::CopyLimit& primary) const;
  // How far the learner's own floor may rise.
  Lsn OwnLimit(const wire::CopyLimit& primary) const;
  // Returns true if clients have written more since the restart than the
  // learner has copied. The rate limit must then not apply, or they would wait
  // for it.
  bool FallsBehind(uint64_t written_bytes) const;
  // The learner has waited too long for a slot.
  void GiveUp() { has_given_up_ = true; }

 private:
  uint64_t WantedSegments() const;
  // The oldest LSN that is wanted and fits; at most the limit.
  Lsn Begin(const wire::CopyLimit& primary) const;

  const replica::ReplicaState* const state_;
  const proto::ShardDirective* const wanted_;
  const Lsn restarted_at_;  // 0: it continues an earlier log
  bool has_given_up_ = false;
};

}  // namespace whale::node

#endif  // WHALE_NODE_LEARNER_HISTORY_COPY_H_
