// Parses the members of a JSON object that a reader knows, and warns once of
// each other name. simdjson does the parsing.
//
// Thread-safety: none.
#ifndef WHALE_TOOLS_RECORDS_JSON_MEMBERS_H_
#define WHALE_TOOLS_RECORDS_JSON_MEMBERS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "tools/records/records.h"

namespace whale::tools {

struct JsonMember {
  bool is_string = false;
  // A number in digits, "true" or "false"; empty for null, and "?" for an array
  // or object.
  std::string text;
  std::string literal;  // a number or boolean as it is written; else empty
};

struct JsonMembers {
  // Returns nullptr if the object has no such member.
  const JsonMember* Find(std::string_view name) const {
    for (const auto& [own_name, member] : named) {
      if (own_name == name) return &member;
    }
    return nullptr;
  }
  JsonMember* Find(std::string_view name) {
    return const_cast<JsonMember*>(std::as_const(*this).Find(name));
  }

  std::vector<std::pair<std::string_view, JsonMember>> named;
};

class JsonMemberParser {
 public:
  // `known` has string literals. `hint` ends the warning of any other name.
  JsonMemberParser(std::vector<std::string_view> known, std::string hint,
                   Warn warn);
  ~JsonMemberParser();
  JsonMemberParser(const JsonMemberParser&) = delete;
  JsonMemberParser& operator=(const JsonMemberParser&) = delete;

  // `object` comes from JsonSplitter, and only its capacity changes. Errors:
  // kInvalidArgument, with `line`.
  absl::StatusOr<JsonMembers> Parse(std::string* object, uint64_t line);
  // Returns true if it has warned of this name.
  bool HasIgnored(std::string_view name) const {
    return ignored_.contains(name);
  }

 private:
  class Walk;

  // Returns where the value of the member goes, or nullptr if it is ignored.
  JsonMember* Place(std::string_view name, JsonMembers* members);
  void WarnOfIgnored(std::string_view name);

  const std::vector<std::string_view> known_;
  const std::string hint_;
  const Warn warn_;
  const std::unique_ptr<Walk> walk_;
  std::set<std::string, std::less<>> ignored_;
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_RECORDS_JSON_MEMBERS_H_
