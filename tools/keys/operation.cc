#include "tools/keys/operation.h"

#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/input_file.h"
#include "common/printable.h"
#include "common/status_macros.h"
#include "common/units.h"
#include "gateway/store/collection.h"
#include "tools/base/output.h"
#include "tools/options/program.h"
#include "tools/records/format_record.h"
#include "tools/records/records.h"
#include "tools/records/utf8.h"

namespace whale::tools {
namespace {

using Json = nlohmann::ordered_json;

// Adds nothing unless the value is a valid hash or set. As with keys and
// values, bytes that are not UTF-8 change the member's name.
void AddElementsOf(const std::string& typed_value, Json* json) {
  const auto collection = gateway::Collection::Decode(typed_value);
  if (!collection) return;
  const bool is_text =
      std::ranges::all_of(collection->elements(), [](const auto& element) {
        return IsUtf8(element.name) && IsUtf8(element.value);
      });
  const auto shown = [is_text](std::string_view bytes) {
    return is_text ? std::string(bytes)
                   : absl::Base64Escape(std::string(bytes));
  };
  const bool is_hash = collection->type() == gateway::CollectionType::kHash;
  Json& elements = (*json)[absl::StrCat(is_hash ? "fields" : "members",
                                        is_text ? "" : "_base64")];
  elements = is_hash ? Json::object() : Json::array();
  for (const auto& [name, value] : collection->elements()) {
    if (is_hash) {
      // operator[] would search all earlier fields, of which there may be
      // 800,000.
      elements.get_ref<Json::object_t&>().emplace_back(shown(name),
                                                       shown(value));
    } else {
      elements.push_back(shown(name));
    }
  }
}

}  // namespace

nlohmann::ordered_json KeyJson(const std::string& key) {
  Json json = Json::parse(FormatRecord(RecordFormat::kJson, key, ""));
  json.erase("value");
  return json;
}

void AddLifetime(absl::Duration lifetime, nlohmann::ordered_json* json) {
  if (lifetime == absl::InfiniteDuration()) return;
  (*json)["ttl_ms"] = absl::ToInt64Milliseconds(lifetime);
}

absl::StatusOr<std::string> ValueOf(const std::string& argument) {
  if (argument != "-") return argument;
  WHALE_ASSIGN_OR_RETURN(InputFile input, InputFile::OpenOrStandardInput("-"));
  std::string value;
  std::array<char, 64 * kKiB> buffer;
  while (value.size() <= kMaxValueBytes) {
    WHALE_ASSIGN_OR_RETURN(const size_t got,
                           input.Read(buffer.data(), buffer.size()));
    // The writer of a pipe may have failed. And without -i, `docker exec`
    // replaces a pipe by /dev/null.
    struct stat file = {};
    if (got == 0 && value.empty() &&
        (fstat(input.fd(), &file) != 0 || !S_ISREG(file.st_mode))) {
      return absl::InvalidArgumentError(
          "standard input is empty, so nothing was changed; check that the "
          "command that wrote it has succeeded. For an empty value, give '' as "
          "VALUE");
    }
    if (got == 0) return value;
    value.append(buffer.data(), got);
  }
  return absl::InvalidArgumentError(
      absl::StrCat("standard input is longer than a value may be (",
                   kMaxValueBytes, " bytes); split it over several keys"));
}

int PrintWrite(const std::string& key,
               const absl::StatusOr<WriteResult>& result, bool json) {
  if (!result.ok()) return PrintOutcome(result.status());
  if (json) {
    Json out = KeyJson(key);
    out["version"] = result->version;
    out["copies"] = result->copies;
    Print(out.dump() + "\n");
  } else {
    Print(absl::StrCat("version ", result->version, ", ", result->copies,
                       result->copies == 1 ? " copy\n" : " copies\n"));
  }
  return kExitOk;
}

int PrintRead(const std::string& key, const absl::StatusOr<ReadResult>& result,
              bool json) {
  if (!result.ok()) return PrintOutcome(result.status());
  if (json) {
    Json out = Json::parse(FormatRecord(RecordFormat::kJson, key, result->value,
                                        /*lifetime_ms=*/0, result->typed));
    if (result->typed) out["type"] = gateway::TypeNameOf(result->value);
    out["version"] = result->version;
    AddLifetime(result->lifetime, &out);
    if (result->typed) AddElementsOf(result->value, &out);
    PrintData(out.dump() + "\n");
    return kExitOk;
  }
  if (result->typed) {
    return PrintError(absl::FailedPreconditionError(absl::StrCat(
        "key ", QuotedInput(key), " has a typed value (",
        std::string(gateway::TypeNameOf(result->value)),
        "), not a string; read it with a Redis client, or give --json for its "
        "encoding and elements")));
  }
  // Exactly the value's bytes; on a terminal the prompt gets its own line.
  PrintData(result->value);
  if (OutputIsTerminal()) Print("\n");
  return kExitOk;
}

}  // namespace whale::tools
