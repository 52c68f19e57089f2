// Tells text from other bytes.
//
// Thread-safety: pure functions.
#ifndef WHALE_TOOLS_RECORDS_UTF8_H_
#define WHALE_TOOLS_RECORDS_UTF8_H_

#include <string_view>

namespace whale::tools {

// Returns true if `bytes` are valid UTF-8.
bool IsUtf8(std::string_view bytes);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_RECORDS_UTF8_H_
