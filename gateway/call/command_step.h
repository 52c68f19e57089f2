// Runs commands on drafts, and passes a step's outcome to its call.
//
// Thread-safety: as the step.
#ifndef WHALE_GATEWAY_CALL_COMMAND_STEP_H_
#define WHALE_GATEWAY_CALL_COMMAND_STEP_H_

#include <span>
#include <string_view>

#include "gateway/call/call.h"
#include "gateway/draft/draft.h"
#include "gateway/draft/step.h"

namespace whale::gateway {

// By default, the step is the call's command.
struct CommandStep : Step {
  // Plans the keys that the call names.
  explicit CommandStep(Call* owner, bool may_span_groups = false);
  CommandStep(Call* owner, KeyPlan keys);

  void Run(Draft& draft) override;
  void Conclude() override;
  void Record() const override;
  void Fail(const absl::Status& status) override {
    call.FinishWithError(status);
  }

  // `database`: the one in which the call will run.
  void AddKeysOf(const Call& named, int database);
};

// Runs a command, whose reply replaces `reply` in the same protocol version.
// REQUIRES: it has the right number of arguments, and is not kExclusive
// unless it only lists keys.
void RunOnDraft(Draft& draft, const Command& command,
                std::span<const std::string_view> arguments, Reply* reply);

// For a call whose keys are of several groups, or do not fit into a batch.
void RunAcrossGroups(Call& call);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_CALL_COMMAND_STEP_H_
