// Writes the result of a draft whose keys may be of several groups.
//
// Thread-safety: as the call.
#ifndef WHALE_GATEWAY_KEY_BY_KEY_H_
#define WHALE_GATEWAY_KEY_BY_KEY_H_

#include "gateway/call.h"
#include "whale/client.h"

namespace whale::gateway {

// Sends each mutation by itself, in any order, and then finishes the call.
//
// A put keeps the batch's condition on its own key, so it loses no update of
// another client. If that fails, the reply is UNCERTAIN, or TRYAGAIN if nothing
// was written. A delete needs no condition: it could as well have come later.
void WriteKeyByKey(Call& call, Batch batch);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_KEY_BY_KEY_H_
