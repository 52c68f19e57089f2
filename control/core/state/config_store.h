// The configuration store: what must survive every coordinator, and who leads.
//
// One small state, read whole and replaced by compare-and-swap on its revision.
// A coordinator leads after a successful campaign, until LeadershipEndNs(). A
// second coordinator is refused when it opens the store, or waits, depending on
// the kind of store.
//
// Thread-safety: one thread at a time, except LeadershipEndNs,
// DeposableLeader, OnLeaderSilent, Depose, Coordinators, Members, Probe,
// Revision and the functions on the leader's loop.
// Durability: what CompareAndSwap has accepted survives a crash of process and
// machine. Failure: a damaged state is never taken for an empty one and never
// overwritten.
#ifndef WHALE_CONTROL_CORE_STATE_CONFIG_STORE_H_
#define WHALE_CONTROL_CORE_STATE_CONFIG_STORE_H_

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

inline constexpr absl::Duration kDefaultTerm = absl::Seconds(5);

class ConfigStore {
 public:
  virtual ~ConfigStore() = default;

  // Tries to lead on the store, and waits at most `timeout` for that. False: it
  // does not yet; `*leader` is who does, as it advertises itself, or empty. A
  // store whose opener leads says true. Errors: as Load.
  virtual absl::StatusOr<bool> Campaign(absl::Duration timeout,
                                        std::string* leader) {
    return true;
  }
  // Until when, on the clock of this machine, the coordinator that led before
  // the last successful campaign may believe that it still does.
  virtual int64_t PredecessorEndNs() const { return INT64_MIN; }
  struct Leader {
    std::string address;
    int64_t election = 0;  // differs from one leader to the next
  };
  // The other coordinator that led at the last campaign that got a reply, if
  // the cluster fails over fast.
  virtual std::optional<Leader> DeposableLeader() const { return std::nullopt; }
  // That leader has missed a ping, so it may have resigned.
  virtual void OnLeaderSilent() {}
  // Lets the next campaign win against that leader. Errors: as Load.
  virtual absl::Status Depose(int64_t election) { return absl::OkStatus(); }
  // Lets another coordinator lead at once. REQUIRES: this one has stopped.
  virtual void Resign() {}
  // All coordinators that lead on the store or stand by, those included that
  // ended some seconds ago. None: only this process can lead. Errors: as Load.
  virtual absl::StatusOr<std::vector<proto::StoredCoordinator>> Coordinators() {
    return std::vector<proto::StoredCoordinator>();
  }
  // The servers of the store, if it has any to watch. Errors: as Load.
  virtual absl::StatusOr<std::vector<proto::StoreMember>> Members() {
    return std::vector<proto::StoreMember>();
  }
  struct Condition {
    std::string trouble;  // why the next write would fail
    std::string warning;  // the store is nearly full
  };
  // Checks a store that has no members, without a change of its state. Hangs
  // while a write would.
  virtual Condition Probe() { return {}; }

  // The leader's loop says so at least twice a second, and when it has ended.
  void OnLoopTurn(int64_t now_ns) { loop_turned_ns_ = now_ns; }
  void OnLoopEnd() { loop_turned_ns_ = INT64_MAX; }
  // Returns true if a loop has started, and has not turned for a term. Then the
  // store does not prolong the leadership. The extra second covers the pause of
  // an idle loop, so that a process that was stopped for less than a term keeps
  // it.
  bool LoopHangs(int64_t now_ns, absl::Duration term = kDefaultTerm) const {
    return loop_turned_ns_ <
           now_ns - absl::ToInt64Nanoseconds(term + absl::Seconds(1));
  }

  // The stored state; none: nothing was ever stored. Errors: kDataLoss: the
  // state is damaged; kUnimplemented: of a version that this process does not
  // speak; kUnavailable: the store cannot be reached or read.
  virtual absl::StatusOr<std::optional<proto::StoredState>> Load() = 0;

  // The revision of the stored state; 0: there is none. Errors: as Load.
  virtual absl::StatusOr<uint64_t> Revision() {
    return absl::UnimplementedError("nobody else can change this store");
  }

  // Replaces the state if its revision is `expected_revision` (0: nothing
  // stored). REQUIRES: next.revision() > expected_revision. Errors:
  // kAborted: it has another revision, somebody else leads; else as Load, and
  // whether the state was replaced is then unknown: the same call may be
  // repeated and succeeds if it was.
  virtual absl::Status CompareAndSwap(uint64_t expected_revision,
                                      const proto::StoredState& next) = 0;

  // When the leadership ends on the clock of this machine, unless it is
  // prolonged; INT64_MAX: not before the store is closed.
  virtual int64_t LeadershipEndNs() const = 0;

  // For people: "file:/var/lib/whale".
  virtual std::string Name() const = 0;

 protected:
  static absl::StatusOr<uint64_t> RevisionOf(
      const absl::StatusOr<std::optional<proto::StoredState>>& loaded) {
    if (!loaded.ok()) return loaded.status();
    const std::optional<proto::StoredState>& state = *loaded;
    return state ? state->revision() : 0;
  }

 private:
  std::atomic<int64_t> loop_turned_ns_ = INT64_MAX;
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATE_CONFIG_STORE_H_
