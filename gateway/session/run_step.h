// A run: consecutive commands of one client and group that share a commit.
//
// The executor treats a run like an EXEC. It reads the keys, executes the
// commands on a draft, and commits one conditional batch. So all of them take
// effect at one place in the log, in their order.
//
// Nobody has asked for a run to be atomic. So a limit, a stopped script or a
// refusal only shortens it, until the command at fault runs by itself and gets
// its own error.
//
// If another gateway changes one of its keys first, the run is repeated, and
// the primary gives it time for that if it writes the key. After eight
// conflicts, the commands on that key run by themselves for a while. They do so
// at once if the run only reads the key, and does so together with other keys.
//
// Thread-safety: as the step. Ownership: its first call owns it.
#ifndef WHALE_GATEWAY_SESSION_RUN_STEP_H_
#define WHALE_GATEWAY_SESSION_RUN_STEP_H_

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "gateway/call/command_step.h"

namespace whale::gateway {

class RunStep final : public CommandStep {
 public:
  // Where the calls came from. It takes those back that have had no effect.
  class Source {
   public:
    // The next run has at most `max_calls` of them.
    virtual void PutBack(std::span<Call* const> calls, size_t max_calls) = 0;
    // The same, but the next runs avoid these stored keys instead.
    virtual void KeepApart(std::span<const std::string> keys,
                           std::span<Call* const> calls) = 0;

   protected:
    ~Source() = default;
  };

  RunStep(Call* first, Source* source);

  // Returns false if the call cannot join the run, which then ends before it.
  // REQUIRES: the call has kept its arguments, and the first one added is the
  // run's first.
  bool Add(Call& next);

  void Run(Draft& draft) override;
  void Conclude() override;
  void Fail(const absl::Status& status) override;
  bool MayRepeat(std::string_view lost_key) const override;

 private:
  // `named`: a command, also one of an EXEC. `group`: a stored key, or empty.
  bool Fits(const Call& named, int database, std::string* group) const;
  // Destroys the run, and returns its calls.
  std::vector<Call*> Dissolve();

  Source& source_;
  std::vector<Call*> calls_;
  // Further requests that the calls would take without the run.
  size_t saved_requests_ = 0;
  bool has_script_ = false;
  // Of the last draft. The first call's reply has the replies of all calls that
  // the draft has executed, and each of them ends at such an offset.
  std::vector<size_t> reply_ends_;
  std::optional<size_t> stopped_call_;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_SESSION_RUN_STEP_H_
