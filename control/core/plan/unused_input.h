// Parts of operators' requests that have no effect: AdminReply.warnings.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_PLAN_UNUSED_INPUT_H_
#define WHALE_CONTROL_CORE_PLAN_UNUSED_INPUT_H_

#include <google/protobuf/message.h>

#include <string>
#include <vector>

namespace whale::control {

// Returns one sentence for each. `request`: of any call of the service Admin.
std::vector<std::string> UnusedInputOf(
    const google::protobuf::Message& request);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_PLAN_UNUSED_INPUT_H_
