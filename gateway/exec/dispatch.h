// Chooses how a command runs by itself, by its row in the table of commands.
// architecture.md, "Ways to run a command", lists all ways.
//
// Thread-safety: as the call.
#ifndef WHALE_GATEWAY_EXEC_DISPATCH_H_
#define WHALE_GATEWAY_EXEC_DISPATCH_H_

#include <memory>
#include <string_view>

#include "gateway/call/command_step.h"
#include "gateway/exec/executor.h"

namespace whale::gateway {

void Dispatch(Call& call);
void RunAtomically(Call& call);

// For Command::across. The command still runs on drafts, but nothing checks
// that its reads are of one moment.
template <typename Kind>
void SpanGroups(Call& call) {
  call.owner().executor().Start(
      std::make_unique<Kind>(&call, /*may_span_groups=*/true));
}

// A command across groups that is committed in parts, each with one write. An
// error after the first part is UNCERTAIN, and so is a run that stops then.
struct StepInParts : CommandStep {
  using CommandStep::CommandStep;
  void Conclude() override;
  void Fail(const absl::Status& status) override;
  bool has_written() const override { return parts > 0; }
  // What the client must know then.
  virtual std::string_view progress() const = 0;

  int parts = 0;           // that are committed
  bool continues = false;  // set by Run: another part follows
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_EXEC_DISPATCH_H_
