#include "gateway/exec/dispatch.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "gateway/exec/edits.h"
#include "gateway/exec/snapshot_reads.h"
#include "gateway/protocol/command.h"

namespace whale::gateway {

void Dispatch(Call& call) {
  const Command& command = call.command();
  if ((command.flags & kAtomic) == 0) return command.run(call);
  if (command.edit != nullptr && TryEdit(call)) return;
  if (command.across != nullptr) {
    // On one key, that form is atomic, and takes the fewest requests.
    if (std::cmp_equal(call.size(), 1 + command.keys.step)) {
      return command.across(call);
    }
    if (call.state().key_hashes.size() > 1 &&
        !call.owner().keyspace().has_groups()) {
      return RunAcrossGroups(call, kGroupsRefused);
    }
    if ((command.flags & (kPlain | kWrites)) == kPlain &&
        SnapshotReads::TryAlone(call)) {
      return;
    }
  }
  RunAtomically(call);
}

void RunAtomically(Call& call) {
  auto step = std::make_unique<CommandStep>(&call);
  // The executor would get there too, but only after it has written an error.
  if (!step->plan.is_one_group && call.command().across != nullptr) {
    return RunAcrossGroups(call, kGroupsRefused);
  }
  call.owner().executor().Start(std::move(step));
}

void StepInParts::Conclude() {
  if (effects.stop != Stop::kNone) {
    const std::string& error = call.reply().text();
    return Fail(absl::InvalidArgumentError(error.substr(1, error.size() - 3)));
  }
  if (!continues) return CommandStep::Conclude();
  Record();
  ++parts;
  call.OnProgress();
  call.owner().executor().Submit(*this);
}

void StepInParts::Fail(const absl::Status& status) {
  if (parts == 0) return CommandStep::Fail(status);
  call.FinishWithError(absl::StrCat("UNCERTAIN ", std::string(progress()), " (",
                                    status.message(), ")"));
}

}  // namespace whale::gateway
