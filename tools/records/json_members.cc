#include "tools/records/json_members.h"

#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "common/printable.h"

namespace whale::tools {
namespace {

// Keeps the members of a record, and builds no tree of the others: a tree can
// take many times the memory of its text.
class RecordMembers final : public nlohmann::json_sax<nlohmann::json> {
 public:
  RecordMembers(const std::set<std::string>& known,
                std::map<size_t, std::string> long_strings, Warn on_ignored)
      : known_(known),
        long_strings_(std::move(long_strings)),
        on_ignored_(std::move(on_ignored)) {}

  JsonMembers Take() { return {std::move(members_)}; }

  bool null() override { return Set({}); }
  bool boolean(bool holds) override {
    return Set({.text = holds ? "true" : "false"});
  }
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
    const bool is_known = known_.contains(name);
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
  bool Set(JsonMember member) {
    if (IsWanted()) members_[name_] = std::move(member);
    return true;
  }
  bool Open() {
    Set({.text = "?"});
    ++depth_;
    return true;
  }

  const std::set<std::string>& known_;
  std::map<size_t, std::string> long_strings_;  // as in JsonObject
  Warn on_ignored_;                             // gets the member's name
  size_t strings_ = 0;
  std::map<std::string, JsonMember> members_;
  std::string name_;  // of the member being read; empty: it is ignored
  int depth_ = 0;
};

}  // namespace

absl::StatusOr<JsonMembers> JsonMemberParser::Parse(JsonObject* object,
                                                    uint64_t line) {
  RecordMembers members(
      known_, std::move(object->long_strings),
      [this](const std::string& name) { WarnOfIgnored(name); });
  if (nlohmann::json::sax_parse(object->text, &members)) return members.Take();
  return AtLine(line, IsUtf8(object->text)
                          ? "the object is not valid JSON"
                          : "not UTF-8; save the file as UTF-8");
}

void JsonMemberParser::WarnOfIgnored(const std::string& name) {
  // The names may be data, and then differ in each record.
  constexpr size_t kMaxNames = 20;
  if (ignored_.size() > kMaxNames || ignored_.contains(name)) return;
  ignored_.insert(name);
  warn_(ignored_.size() > kMaxNames
            ? "further members are ignored"
            : absl::StrCat("the member ", QuotedInput(name), " is ignored",
                           hint_));
}

}  // namespace whale::tools
