// The base of EXEC, scripts and commands on several keys of a group: work that
// takes effect in one step.
//
// The keys are read, the commands run on a draft, and what they have written
// becomes one conditional write. If another client was faster, they run again.
//
// Work on one key needs no batch, and so no cluster version 12. If it may
// write, it goes through Updates, so competing clients of one thread share the
// read and the write. Work on several keys ends with a batch, which checks all
// reads. Work that uses keys which it has not named starts again with them.
//
// A script that lists keys cannot be atomic. It runs on drafts all the same,
// but their keys are of any group, and are written one by one (key_lists.h).
//
// A draft runs on the session's thread only for a moment. If that is not
// enough, it is dropped and runs on the side thread, while clients of other
// keys are served.
//
// Thread-safety: none; only Run may be called on the side thread. Ownership:
// the call owns its work. Failure: work is never repeated after a write whose
// outcome is unknown.
#ifndef WHALE_GATEWAY_ATOMIC_WORK_H_
#define WHALE_GATEWAY_ATOMIC_WORK_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "gateway/call.h"
#include "gateway/draft.h"
#include "gateway/entry.h"
#include "gateway/key_lists.h"
#include "gateway/key_plan.h"
#include "gateway/snapshot.h"

namespace whale::gateway {

class AtomicWork {
 public:
  // REQUIRES: the plan is of one group. If a condition of `watched` does not
  // hold, the reply is nil. They outlive the work, and their keys are planned.
  AtomicWork(Call* call, KeyPlan plan, std::span<const Condition> watched = {});
  virtual ~AtomicWork() = default;

  // Finishes the call some time later.
  static void Start(std::unique_ptr<AtomicWork> work);

  // The last draft was too large for the session's thread, and changed nothing.
  bool needs_side_thread() const { return place_ == Place::kWantsSide; }
  // Runs `job`, which repeats the draft, on the side thread. Then runs `done`.
  void RunAside(absl::AnyInvocable<void()> job,
                absl::AnyInvocable<void()> done);
  // The last draft counts, and the call is about to be finished. Returns false
  // if it must not be: then the work goes on, or has left the call.
  bool OnDone();

 protected:
  // Writes the call's reply. May run several times, so it must change nothing
  // outside the draft.
  virtual void Run(Draft& draft) = 0;
  // After the last Run, unless the store has failed. Returns as OnDone.
  virtual bool Conclude(Draft::Stop stop, const DraftEffects& effects) {
    return true;
  }
  // For Conclude, after Stop::kListsKeys: starts again, and is not atomic.
  void RunAcrossGroups();

  Call& call_;

 private:
  enum class Place : uint8_t { kSession, kWantsSide, kSide };

  void Begin();
  // Calls `keep` with the draft, unless it must run again.
  void RunDraft(Draft::Finder find, absl::FunctionRef<void(Draft&)> keep);
  // Runs `apply` here, and again on the side thread if it needs that.
  void RunThen(void (AtomicWork::*apply)(), void (AtomicWork::*then)());

  // On at most one key.
  void BeginOnKey();
  void Apply(Entry& entry);
  void ApplyToRead() { Apply(read_); }
  void Finish() { call_.Finish(); }

  // With a batch.
  void ReadWanted();
  void ReadWantedLists();
  bool has_wanted() const;
  bool is_too_large() const;
  void ApplyToSnapshot();
  void Commit();
  void OnCommitted(const absl::Status& status, std::optional<size_t> failed);
  void Retry(const std::string& changed_key);
  void StopAtBatchLimit();
  // Lets the next in line go on. An error finishes the call.
  void End(const absl::Status& status);

  KeyPlan plan_;
  const std::span<const Condition> watched_;
  const bool has_version_12_;
  bool uses_batch_ = false;
  Entry read_;  // for work on one key that does not write
  Snapshot snapshot_;
  Batch batch_;
  std::unique_ptr<KeyLists> lists_;  // null unless it runs across groups
  int runs_with_lists_ = 0;
  std::string turn_;  // the key at which it has taken one; see turns.h
  int attempts_ = 0;  // that others have spoilt
  absl::Time first_lost_;
  Place place_ = Place::kSession;
  // Of the last draft.
  Draft::Stop stop_ = Draft::Stop::kNone;
  std::vector<std::string> wanted_;
  DraftEffects effects_;
  bool has_found_key_ = false;
};

// The work of one command, which is its call.
class CommandWork : public AtomicWork {
 public:
  using AtomicWork::AtomicWork;

 private:
  void Run(Draft& draft) final {
    draft.Run(call_.command(), call_.arguments(), &call_.reply());
    draft.effects().calls.clear();  // the session has counted it
  }
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_ATOMIC_WORK_H_
