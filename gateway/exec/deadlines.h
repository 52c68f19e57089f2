// Fails the calls that have waited too long for their keys, so that a backlog
// ends with its load.
//
// gateway/state/deadline.h says how a call's time runs. It does so whether or
// not the client is still connected. Periodic sweeps cost a call that does not
// wait nothing.
//
// At an overloaded key (overload.h), a sweep also fails the calls that the last
// two have seen, except for the newest. The others keep their order.
//
// A RENAME or SMOVE across groups may have to wait again after it has written
// the first of its two keys. A sweep does not fail it early in that case, but
// lets it keep its place among the waiting calls, so that it can finish.
//
// Thread-safety: as the executor.
#ifndef WHALE_GATEWAY_EXEC_DEADLINES_H_
#define WHALE_GATEWAY_EXEC_DEADLINES_H_

#include <cstdint>

#include "gateway/exec/executor.h"
#include "gateway/state/facts.h"

namespace whale::gateway {

// REQUIRES: no call or callback of the executor is on the stack.
void FailOverdueCalls(Executor& executor, int64_t now_ns);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_EXEC_DEADLINES_H_
