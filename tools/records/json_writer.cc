#include "tools/records/json_writer.h"

#include <nlohmann/json.hpp>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "tools/records/byte_runs.h"
#include "tools/records/utf8.h"

namespace whale::tools {
namespace {

// Asks the library that writes the rest of the program's JSON.
std::string JsonEscapeOf(uint8_t byte) {
  const std::string quoted =
      nlohmann::json(std::string(1, static_cast<char>(byte))).dump();
  return quoted.substr(1, quoted.size() - 2);
}

void AppendBase64Member(std::string_view name, std::string_view bytes,
                        std::string* out) {
  out->append("\"").append(name).append("_base64\":\"");
  *out += absl::Base64Escape(absl::string_view(bytes.data(), bytes.size()));
  *out += '"';
}

void AppendMember(std::string_view name, std::string_view bytes,
                  std::string* out) {
  static const Escaper escaper(
      [](auto at) { return at[0] == '"' || at[0] == '\\' || at[0] < ' '; },
      JsonEscapeOf);
  if (!IsUtf8(bytes)) return AppendBase64Member(name, bytes, out);
  out->append("\"").append(name).append("\":\"");
  escaper.Append(bytes, out);
  *out += '"';
}

}  // namespace

void AppendJson(std::string_view key, std::string_view value, uint64_t ttl_ms,
                bool typed, std::string* out) {
  *out += '{';
  AppendMember("key", key, out);
  *out += ',';
  if (typed) {
    AppendBase64Member("typed_value", value, out);
  } else {
    AppendMember("value", value, out);
  }
  if (ttl_ms != 0) absl::StrAppend(out, ",\"ttl_ms\":", ttl_ms);
  *out += "}\n";
}

}  // namespace whale::tools
