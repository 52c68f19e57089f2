// Commands of a transaction that take effect at one moment.
//
// Thread-safety: as the step. Ownership: the commands outlive the step's runs.
#ifndef WHALE_GATEWAY_SESSION_QUEUED_STEP_H_
#define WHALE_GATEWAY_SESSION_QUEUED_STEP_H_

#include <cstddef>
#include <vector>

#include "gateway/call/command_step.h"

namespace whale::gateway {

struct QueuedStep : CommandStep {
  using CommandStep::CommandStep;

  // Gives it to the executor. But GET and DEL of a short string become one
  // request, which no writer can spoil. REQUIRES: its call has it.
  void Start();
  void Run(Draft& draft) override;
  // Writes what precedes the replies of the commands.
  virtual void BeginReply() {}

  std::vector<const Call*> commands;
  std::vector<size_t> reply_ends;  // of each command, in the call's reply

 private:
  bool IsGetDel() const;
  void OnGetDel(const absl::StatusOr<WriteResult>& result);
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_SESSION_QUEUED_STEP_H_
