// The options of SET and MSETEX.
//
// Thread-safety: as the call. Ownership: the options refer to its arguments.
#ifndef WHALE_GATEWAY_CALL_SET_OPTIONS_H_
#define WHALE_GATEWAY_CALL_SET_OPTIONS_H_

#include <cstddef>
#include <optional>
#include <string_view>

#include "gateway/call/call.h"
#include "whale/client.h"

namespace whale::gateway {

// Parses the arguments from `first` on. `unless_value` gets the value of IFNE,
// which the store cannot check. It is null for MSETEX, which has neither IFNE,
// IFEQ nor GET. Returns false, with the call finished, if an option is wrong.
bool ParseSetOptions(Call& call, size_t first, WriteOptions* options,
                     std::optional<std::string_view>* unless_value);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_CALL_SET_OPTIONS_H_
