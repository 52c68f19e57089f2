#include "gateway/dispatch.h"

#include <utility>

#include "gateway/command.h"

namespace whale::gateway {

void Dispatch(Call& call) {
  const Command& command = call.command();
  if ((command.flags & kAtomic) == 0) return command.run(call);
  if (command.across != nullptr) {
    // On one key, that form is atomic, and takes the fewest requests.
    if (std::cmp_equal(call.size(), 1 + command.keys.step)) {
      return command.across(call);
    }
    if (call.state().key_hashes.size() > 1 &&
        !call.session().database()->has_groups()) {
      return RunAcrossGroups(call);
    }
  }
  RunAtomically(call);
}

void RunAtomically(Call& call) {
  call.session().database()->executor().Start(std::make_unique<Step>(&call));
}

void RunAcrossGroups(Call& call) {
  if (call.session().AdmitCrossGroup(call)) return call.command().across(call);
  call.FinishWithError(kCrossGroupRefused);
}

}  // namespace whale::gateway
