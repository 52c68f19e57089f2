// Numbers in arguments and values, read and written exactly as Redis does.
#ifndef WHALE_GATEWAY_PROTOCOL_NUMBERS_H_
#define WHALE_GATEWAY_PROTOCOL_NUMBERS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/integer_text.h"

namespace whale::gateway {

// Takes no blanks and no NaN.
std::optional<long double> ParseFloat(std::string_view text);
// 17 digits behind the point, without zeros at the end.
std::string FormatFloat(long double value);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_PROTOCOL_NUMBERS_H_
