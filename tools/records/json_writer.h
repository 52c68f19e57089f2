// Writes a record as one line of JSON, with the members of json_reader.h.
//
// Thread-safety: pure functions.
#ifndef WHALE_TOOLS_RECORDS_JSON_WRITER_H_
#define WHALE_TOOLS_RECORDS_JSON_WRITER_H_

#include <cstdint>
#include <string>
#include <string_view>

namespace whale::tools {

void AppendJson(std::string_view key, std::string_view value, uint64_t ttl_ms,
                bool typed, std::string* out);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_RECORDS_JSON_WRITER_H_
