// Keeps the notes of a shard's sessions within half a slot
// (replica/README.md, section 10).
//
// A replica must write these notes before it raises its floor, and it keeps one
// slot free for them. With longer notes its log would stop for good. So the
// primary ends the sessions with the longest notes in time.
//
// Thread-safety: none. Ownership: `state` outlives it.
#ifndef WHALE_PRIMARY_NOTE_BUDGET_H_
#define WHALE_PRIMARY_NOTE_BUDGET_H_

#include <cstdint>
#include <vector>

#include "absl/functional/function_ref.h"
#include "common/ids.h"
#include "replica/replica_state.h"

namespace whale::primary {

class NoteBudget {
 public:
  explicit NoteBudget(const replica::ReplicaState* state) : state_(state) {}

  // A record was ordered that makes the notes longer by at most `bytes`.
  void Spend(uint64_t bytes) { left_bytes_ -= static_cast<int64_t>(bytes); }

  bool has_room() const { return left_bytes_ > 0; }
  // Returns true if one more such record may be ordered. Calls `end` first for
  // each session that must end. `end` returns false if the log has no room just
  // now; then this returns false, too.
  bool MakeRoom(absl::FunctionRef<bool(SessionId)> end) {
    return has_room() || Renew(end);
  }

 private:
  bool Renew(absl::FunctionRef<bool(SessionId)> end);
  // Measures the notes of all sessions, and chooses the sessions that must end.
  void Measure();

  const replica::ReplicaState* const state_;
  int64_t left_bytes_ = 0;  // until the notes are measured again
  std::vector<SessionId> to_end_;
  uint64_t kept_bytes_ = 0;  // notes of all other sessions, when measured
};

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_NOTE_BUDGET_H_
