#include "tools/records/export_readers.h"

#include <cstdint>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/printable.h"
#include "common/status_macros.h"
#include "common/units.h"

namespace whale::tools {
namespace {

constexpr char kConsulCommand[] = "consul kv export";
constexpr char kEtcdCommand[] = "etcdctl get -w json";
constexpr size_t kMaxHeldBytes = 64 * kMiB;

absl::Status NotAnExport(const std::string& what, const char* command,
                         uint64_t line) {
  return AtLine(
      line, absl::StrCat(what, "; this format is for the output of `", command,
                         "`, and --format json for plain records"));
}

absl::StatusOr<std::string> DecodeMember(const JsonMembers& members,
                                         const std::string& name,
                                         const char* command, uint64_t line) {
  const JsonMember* member = members.Find(name);
  if (member != nullptr && member->is_string) {
    if (auto bytes = DecodeExported(member->text)) return *std::move(bytes);
  }
  return NotAnExport(QuotedInput(name) +
                         (member == nullptr ? " is missing" : " is not base64"),
                     command, line);
}

// Returns false if the member is missing, null, 0 or false.
bool IsSet(const JsonMembers& members, const std::string& name) {
  const JsonMember* member = members.Find(name);
  return member != nullptr && !member->text.empty() && member->text != "0" &&
         member->text != "false";
}

}  // namespace

std::optional<std::string> DecodeExported(const std::string& text) {
  std::string bytes;
  // Abseil also takes spaces and missing padding, and so most plain words.
  if (!absl::Base64Unescape(text, &bytes) ||
      text.size() != (bytes.size() + 2) / 3 * 4) {
    return std::nullopt;
  }
  return bytes;
}

ConsulReader::ConsulReader(ByteSource source, const Warn& warn)
    : objects_(std::move(source)),
      parser_({"key", "value", "flags"}, "", warn),
      warn_(warn) {}

absl::StatusOr<std::optional<KeyValue>> ConsulReader::Next() {
  WHALE_ASSIGN_OR_RETURN(const bool found, objects_.Next(&object_));
  if (!found) return std::nullopt;
  const uint64_t line = objects_.line();
  WHALE_ASSIGN_OR_RETURN(const JsonMembers members,
                         parser_.Parse(&object_, line));
  // Its keys would be stored in base64.
  if (parser_.HasIgnored("mod_revision") || parser_.HasIgnored("kvs")) {
    return AtLine(line, "this is an export of etcd; give --format etcd");
  }
  const JsonMember* key = members.Find("key");
  if (key == nullptr || !key->is_string) {
    return NotAnExport("there is no string \"key\"", kConsulCommand, line);
  }
  KeyValue record{.key = key->text};
  WHALE_ASSIGN_OR_RETURN(record.value,
                         DecodeMember(members, "value", kConsulCommand, line));
  if (IsSet(members, "flags") && !std::exchange(has_warned_of_flags_, true)) {
    warn_(absl::StrCat(
        "keys are loaded without their flags; the first that has some is ",
        QuotedInput(record.key)));
  }
  return Checked(std::move(record), line);
}

EtcdReader::EtcdReader(ByteSource source, const Warn& warn,
                       SkipLeased skip_leased)
    : objects_(std::move(source), "kvs"),
      parser_({"header", "kvs", "more", "count", "key", "value", "lease",
               "create_revision", "mod_revision", "version"},
              "", warn),
      warn_(warn),
      skip_leased_(std::move(skip_leased)) {}

absl::StatusOr<std::optional<KeyValue>> EtcdReader::Next() {
  if (has_seen_value_ && held_.empty()) return ReadRecord();
  WHALE_RETURN_IF_ERROR(ReadUntilValue());
  if (held_.empty()) {
    if (has_skipped_) return std::nullopt;
    warn_("the export has no keys; `etcdctl get '' --prefix -w json` gets all");
    return std::nullopt;
  }
  std::optional<KeyValue> record = std::move(held_.front());
  held_.pop_front();
  return record;
}

absl::Status EtcdReader::ReadUntilValue() {
  for (size_t bytes = 0; !has_seen_value_ && bytes <= kMaxHeldBytes;) {
    WHALE_ASSIGN_OR_RETURN(std::optional<KeyValue> record, ReadRecord());
    if (!record) break;
    bytes += sizeof(KeyValue) + record->key.size();
    held_.push_back(*std::move(record));
  }
  if (has_seen_value_ || held_.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "the export has no values; make it without --keys-only. If the values "
      "are really empty, pass it through: jq '.kvs[].value //= \"\"'");
}

absl::StatusOr<std::optional<KeyValue>> EtcdReader::ReadRecord() {
  while (true) {
    WHALE_ASSIGN_OR_RETURN(const bool found, objects_.Next(&object_));
    if (!found) break;
    WHALE_ASSIGN_OR_RETURN(const JsonMembers members,
                           parser_.Parse(&object_, objects_.line()));
    const bool is_reply =
        members.Find("header") != nullptr || members.Find("kvs") != nullptr;
    if (is_reply) {
      // In a file of several pages, all but the last have more.
      has_more_ = IsSet(members, "more");
      continue;
    }
    WHALE_ASSIGN_OR_RETURN(std::optional<KeyValue> record, RecordOf(members));
    if (!record || !IsSet(members, "lease")) return record;
    has_skipped_ = true;
    skip_leased_(record->key);
  }
  if (std::exchange(has_more_, false)) {
    warn_("etcd has more keys than this export, which was made with --limit");
  }
  return std::nullopt;
}

absl::StatusOr<std::optional<KeyValue>> EtcdReader::RecordOf(
    const JsonMembers& members) {
  const uint64_t line = objects_.line();
  // A plain key such as "shop/db1" is valid base64.
  if (parser_.HasIgnored("flags")) {
    return AtLine(line, "this is an export of Consul; give --format consul");
  }
  KeyValue record;
  WHALE_ASSIGN_OR_RETURN(record.key,
                         DecodeMember(members, "key", kEtcdCommand, line));
  // jq makes null of a member that is missing.
  const JsonMember* value = members.Find("value");
  if (value != nullptr && (value->is_string || !value->text.empty())) {
    WHALE_ASSIGN_OR_RETURN(record.value,
                           DecodeMember(members, "value", kEtcdCommand, line));
    has_seen_value_ = true;
  }
  return Checked(std::move(record), line);
}

}  // namespace whale::tools
