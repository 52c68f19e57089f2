#include "tools/records/json_reader.h"

#include <map>
#include <nlohmann/json.hpp>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "common/printable.h"
#include "common/status_macros.h"

namespace whale::tools {
namespace {

// Keeps the members of a record, and builds no tree of the others: a tree can
// take many times the memory of its text.
class RecordMembers final : public nlohmann::json_sax<nlohmann::json> {
 public:
  struct Member {
    bool is_string = false;
    std::string text;  // a number in digits; empty for null
  };

  RecordMembers(std::map<size_t, std::string> long_strings, Warn on_ignored)
      : long_strings_(std::move(long_strings)),
        on_ignored_(std::move(on_ignored)) {}

  // Returns nullptr if the object has no such member.
  const Member* Find(const std::string& name) const {
    const auto found = members_.find(name);
    return found == members_.end() ? nullptr : &found->second;
  }

  bool null() override { return Set({}); }
  bool boolean(bool) override { return Set({.text = "?"}); }
  bool number_integer(number_integer_t number) override {
    return !IsWanted() || Set({.text = absl::StrCat(number)});
  }
  bool number_unsigned(number_unsigned_t number) override {
    return !IsWanted() || Set({.text = absl::StrCat(number)});
  }
  bool number_float(number_float_t number, const string_t&) override {
    return !IsWanted() || Set({.text = absl::StrFormat("%f", number)});
  }
  bool string(string_t& text) override {
    const auto apart = long_strings_.find(strings_++);
    if (apart != long_strings_.end()) text = std::move(apart->second);
    return !IsWanted() || Set({.is_string = true, .text = std::move(text)});
  }
  bool binary(binary_t&) override { return false; }
  bool start_object(size_t) override { return Open(); }
  bool start_array(size_t) override { return Open(); }
  bool end_object() override { return --depth_ >= 0; }
  bool end_array() override { return --depth_ >= 0; }
  bool key(string_t& name) override {
    ++strings_;
    if (depth_ != 1) return true;
    const bool is_known = name == "key" || name == "value" ||
                          name == "ttl_ms" || name == "key_base64" ||
                          name == "value_base64" ||
                          name == "typed_value_base64";
    if (!is_known) on_ignored_(name);
    name_ = is_known ? name : "";
    return true;
  }
  bool parse_error(size_t, const std::string&,
                   const nlohmann::json::exception&) override {
    return false;
  }

 private:
  bool IsWanted() const { return depth_ == 1 && !name_.empty(); }
  bool Set(Member member) {
    if (IsWanted()) members_[name_] = std::move(member);
    return true;
  }
  bool Open() {
    Set({.text = "?"});
    ++depth_;
    return true;
  }

  std::map<size_t, std::string> long_strings_;  // as in JsonObject
  Warn on_ignored_;                             // gets the member's name
  size_t strings_ = 0;
  std::map<std::string, Member> members_;
  std::string name_;  // of the member being read; empty: it is ignored
  int depth_ = 0;
};

absl::StatusOr<std::string> BytesOfMember(const RecordMembers& members,
                                          const std::string& name,
                                          uint64_t line) {
  const auto* plain = members.Find(name);
  if (plain != nullptr && plain->is_string) return plain->text;
  const auto* base64 = members.Find(name + "_base64");
  std::string bytes;
  if (base64 != nullptr && base64->is_string &&
      absl::Base64Unescape(base64->text, &bytes)) {
    return bytes;
  }
  if (plain != nullptr) {
    return AtLine(
        line, absl::StrCat("\"", name, "\" is not a string; put it in quotes"));
  }
  return AtLine(line,
                absl::StrCat("neither a string \"", name,
                             "\" nor a base64 string \"", name, "_base64\""));
}

void AddMember(nlohmann::ordered_json* json, const std::string& name,
               std::string_view bytes) {
  if (IsUtf8(bytes)) {
    (*json)[name] = std::string(bytes);
  } else {
    (*json)[name + "_base64"] =
        absl::Base64Escape(absl::string_view(bytes.data(), bytes.size()));
  }
}

}  // namespace

absl::StatusOr<std::optional<KeyValue>> JsonReader::Next() {
  JsonObject object;
  WHALE_ASSIGN_OR_RETURN(const bool more, objects_.Next(&object));
  if (!more) return std::nullopt;
  const uint64_t line = objects_.line();
  RecordMembers members(
      std::move(object.long_strings),
      [this](const std::string& name) { WarnOfIgnored(name); });
  if (!nlohmann::json::sax_parse(object.text, &members)) {
    return AtLine(line, IsUtf8(object.text)
                            ? "the object is not valid JSON"
                            : "not UTF-8; save the file as UTF-8");
  }
  KeyValue record;
  WHALE_ASSIGN_OR_RETURN(record.key, BytesOfMember(members, "key", line));
  // It has no "value", so that older releases do not load it as a string.
  record.typed = members.Find("typed_value_base64") != nullptr &&
                 members.Find("value") == nullptr &&
                 members.Find("value_base64") == nullptr;
  WHALE_ASSIGN_OR_RETURN(
      record.value,
      BytesOfMember(members, record.typed ? "typed_value" : "value", line));
  const auto* ttl = members.Find("ttl_ms");
  if (ttl != nullptr && !ttl->text.empty()) {
    const std::optional<uint64_t> ttl_ms = ParseMilliseconds(ttl->text);
    if (!ttl_ms) {
      return AtLine(line,
                    "\"ttl_ms\" is not a whole number of milliseconds above 0");
    }
    record.lifetime_ms = *ttl_ms;
  }
  return Checked(std::move(record), line);
}

void JsonReader::WarnOfIgnored(const std::string& name) {
  // The names may be data, and then differ in each record.
  constexpr size_t kMaxNames = 20;
  if (ignored_.size() > kMaxNames || ignored_.contains(name)) return;
  ignored_.insert(name);
  warn_(ignored_.size() > kMaxNames
            ? "further members are ignored"
            : absl::StrCat("the member ", QuotedInput(name),
                           " is ignored; a record has \"key\", \"value\" and "
                           "\"ttl_ms\", in milliseconds"));
}

std::string FormatJson(std::string_view key, std::string_view value,
                       uint64_t ttl_ms, bool typed) {
  nlohmann::ordered_json json;
  AddMember(&json, "key", key);
  if (typed) {
    json["typed_value_base64"] =
        absl::Base64Escape(absl::string_view(value.data(), value.size()));
  } else {
    AddMember(&json, "value", value);
  }
  if (ttl_ms != 0) json["ttl_ms"] = ttl_ms;
  return json.dump() + "\n";
}

}  // namespace whale::tools
