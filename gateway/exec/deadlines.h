// Fails the calls that have waited too long for their keys, so that a backlog
// ends with its load.
//
// A call's time runs while no earlier call of its own client is in its way,
// whether or not that client is still connected. Periodic sweeps cost a call
// that does not wait nothing. Each fails the calls that would be overdue at the
// next one, so none starts late.
//
// At an overloaded key (overload.h), a sweep also fails the calls that the last
// two have seen, except for the newest. The others keep their order.
//
// Thread-safety: as the executor.
#ifndef WHALE_GATEWAY_EXEC_DEADLINES_H_
#define WHALE_GATEWAY_EXEC_DEADLINES_H_

#include <cstdint>

#include "absl/status/status.h"
#include "gateway/exec/executor.h"
#include "gateway/facts.h"

namespace whale::gateway {

int64_t SweepIntervalNs(const Facts& facts);
// REQUIRES: no call or callback of the executor is on the stack.
void FailOverdueCalls(Executor& executor, int64_t now_ns);
// Becomes TRYAGAIN.
absl::Status WaitedTooLongFor(const char* what);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_EXEC_DEADLINES_H_
