// Chooses how a command runs, by its row in the table. There are three ways:
//
// - Direct: one request, which the store decides (Call::Read and Call::Write).
// - Atomic: on drafts, by the executor (exec/executor.h).
// - Across groups: key by key, if the keys are of several groups or do not fit
//   into a batch. The gateway counts this, and may refuse it.
//
// Thread-safety: as the call.
#ifndef WHALE_GATEWAY_DISPATCH_H_
#define WHALE_GATEWAY_DISPATCH_H_

#include <memory>

#include "gateway/exec/step.h"
#include "gateway/session.h"

namespace whale::gateway {

void Dispatch(Call& call);
void RunAtomically(Call& call);
void RunAcrossGroups(Call& call);

// For Command::across. The command still runs on drafts, but nothing checks
// that its reads are of one moment.
template <typename Kind>
void SpanGroups(Call& call) {
  call.session().database()->executor().Start(
      std::make_unique<Kind>(&call, /*may_span_groups=*/true));
}

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_DISPATCH_H_
