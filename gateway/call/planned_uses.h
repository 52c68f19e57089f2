// What a command will probably need of a key that it names. The gateway reads
// that much before the command's first run on a draft.
//
// A wrong guess costs a read or a round trip, because drafts ask for what they
// miss.
#ifndef WHALE_GATEWAY_CALL_PLANNED_USES_H_
#define WHALE_GATEWAY_CALL_PLANNED_USES_H_

#include <string_view>

#include "gateway/call/call.h"
#include "gateway/draft/key_use.h"

namespace whale::gateway {

// For its keys in general.
KeyUse PlannedUseOf(const Call& call);
// For one of them. `general`: the result of the function above.
KeyUse PlannedUseOf(const Call& call, std::string_view key, KeyUse general);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_CALL_PLANNED_USES_H_
