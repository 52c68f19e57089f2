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

// The errors of --cross-group refuse, by their cause.
inline constexpr std::string_view kGroupsRefused =
    "CROSSSLOT the keys are of several groups, so this would not be atomic; "
    "nothing was written. Give them the same {tag} if the cluster has "
    "--key-tags, or send one command per key without MULTI (in redis-py, use "
    "pipeline(transaction=False)). The gateway's --cross-group allow runs it "
    "without atomicity";
inline constexpr std::string_view kSizeRefused =
    "CROSSSLOT this is too large to be atomic; nothing was written. It may "
    "read 64 MiB and write 4 MiB, counting each key that it reads or writes "
    "with 64 more bytes. Send less at a time, or send it without MULTI (in "
    "redis-py, use pipeline(transaction=False)). The gateway's --cross-group "
    "allow runs it without atomicity";
inline constexpr std::string_view kAllKeysRefused =
    "CROSSSLOT a MULTI or script cannot be atomic with a command on all keys "
    "or on the gateway, such as KEYS or INFO; nothing was written. Send that "
    "command by itself (in redis-py, use pipeline(transaction=False)). The "
    "gateway's --cross-group allow runs it without atomicity";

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
  // Returns true if the planned keys are of one group, also after a split.
  bool IsInOneGroup() const;
  // The error for a step that has stopped because it cannot be atomic.
  std::string_view Refusal() const;
};

// Runs a command, whose reply replaces `reply` in the same protocol version.
// REQUIRES: it has the right number of arguments, and is not kExclusive
// unless it only lists keys.
void RunOnDraft(Draft& draft, const Command& command,
                std::span<const std::string_view> arguments, Reply* reply);

// For a call whose keys are of several groups, or do not fit into a batch.
// `refusal`: its error, unless the gateway has --cross-group allow.
void RunAcrossGroups(Call& call, std::string_view refusal);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_CALL_COMMAND_STEP_H_
