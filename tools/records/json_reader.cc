#include "tools/records/json_reader.h"

#include <string_view>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "common/status_macros.h"
#include "tools/records/export_readers.h"

namespace whale::tools {
namespace {

// Takes the bytes out of `members`.
absl::StatusOr<std::string> BytesOfMember(JsonMembers* members,
                                          const char* name, uint64_t line) {
  auto* plain = members->Find(name);
  if (plain != nullptr && plain->is_string) return std::move(plain->text);
  const auto* base64 = members->Find(absl::StrCat(name, "_base64"));
  std::string bytes;
  if (base64 != nullptr && base64->is_string &&
      absl::Base64Unescape(base64->text, &bytes)) {
    return bytes;
  }
  if (plain != nullptr && !plain->literal.empty()) return plain->literal;
  if (plain != nullptr) {
    return AtLine(line, absl::StrCat("\"", name,
                                     "\" is null, an array or an object; make "
                                     "it a string, as jq's tojson does"));
  }
  return AtLine(line,
                absl::StrCat("neither a string \"", name,
                             "\" nor a base64 string \"", name, "_base64\""));
}

}  // namespace

JsonReader::JsonReader(ByteSource source, const Warn& warn,
                       bool refuses_exports)
    : objects_(std::move(source)),
      parser_(
          {"key", "value", "ttl_ms", "key_base64", "value_base64",
           "typed_value_base64"},
          "; a record has \"key\", \"value\" and \"ttl_ms\", in milliseconds",
          warn),
      warn_(warn),
      refuses_exports_(refuses_exports) {}

absl::StatusOr<std::optional<KeyValue>> JsonReader::Next() {
  object_.clear();
  auto record = Read();
  // A reply of etcd has no "key", and may be too large to be parsed.
  if (!record.ok() && !has_looked_for_export_ &&
      absl::StrContains(object_, "\"mod_revision\"")) {
    return absl::Status(
        record.status().code(),
        absl::StrCat(
            record.status().message(),
            "; this looks like an export of etcd, so give --format etcd"));
  }
  return record;
}

absl::StatusOr<std::optional<KeyValue>> JsonReader::Read() {
  WHALE_ASSIGN_OR_RETURN(const bool more, objects_.Next(&object_));
  if (!more) return std::nullopt;
  const uint64_t line = objects_.line();
  WHALE_ASSIGN_OR_RETURN(JsonMembers members, parser_.Parse(&object_, line));
  WHALE_RETURN_IF_ERROR(CheckIsNoExport(members, line));
  KeyValue record;
  WHALE_ASSIGN_OR_RETURN(record.key, BytesOfMember(&members, "key", line));
  record.typed = members.Find("typed_value_base64") != nullptr &&
                 members.Find("value") == nullptr &&
                 members.Find("value_base64") == nullptr;
  WHALE_ASSIGN_OR_RETURN(
      record.value,
      BytesOfMember(&members, record.typed ? "typed_value" : "value", line));
  const auto* ttl = members.Find("ttl_ms");
  if (ttl != nullptr && !ttl->text.empty()) {
    const std::optional<uint64_t> ttl_ms = ParseTtlCount(ttl->text);
    if (!ttl_ms) {
      return AtLine(line,
                    "\"ttl_ms\" is not a whole number of milliseconds above 0");
    }
    record.lifetime_ms = *ttl_ms;
  }
  return Checked(std::move(record), line);
}

// The first record with a member of an export decides. A later word that is
// valid base64 by chance must not end a load half way.
absl::Status JsonReader::CheckIsNoExport(const JsonMembers& members,
                                         uint64_t line) {
  if (has_looked_for_export_) return absl::OkStatus();
  const bool is_etcd = parser_.HasIgnored("mod_revision");
  if (!is_etcd && !parser_.HasIgnored("flags")) return absl::OkStatus();
  const JsonMember* encoded = members.Find(is_etcd ? "key" : "value");
  if (encoded == nullptr) return absl::OkStatus();
  has_looked_for_export_ = true;
  if (!DecodeExported(encoded->text)) return absl::OkStatus();
  const std::string text =
      is_etcd ? "this looks like an export of etcd, whose keys and values are "
                "base64 text; --format etcd decodes them"
              : "this looks like an export of Consul, whose values are base64 "
                "text; --format consul decodes them";
  if (refuses_exports_) {
    return AtLine(line, text + ", and --format json stores them as they are");
  }
  warn_(text);
  return absl::OkStatus();
}

}  // namespace whale::tools
