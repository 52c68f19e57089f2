// Parses the members of a JSON object that a reader knows, and warns once of
// each other name.
//
// Thread-safety: none.
#ifndef WHALE_TOOLS_RECORDS_JSON_MEMBERS_H_
#define WHALE_TOOLS_RECORDS_JSON_MEMBERS_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "tools/records/json_splitter.h"
#include "tools/records/records.h"

namespace whale::tools {

struct JsonMember {
  bool is_string = false;
  // A number in digits, "true" or "false"; empty for null, and "?" for an array
  // or object.
  std::string text;
};

struct JsonMembers {
  // Returns nullptr if the object has no such member.
  const JsonMember* Find(const std::string& name) const {
    const auto found = by_name.find(name);
    return found == by_name.end() ? nullptr : &found->second;
  }

  std::map<std::string, JsonMember> by_name;
};

class JsonMemberParser {
 public:
  // `hint` ends the warning of a name that is not `known`.
  JsonMemberParser(std::set<std::string> known, std::string hint, Warn warn)
      : known_(std::move(known)),
        hint_(std::move(hint)),
        warn_(std::move(warn)) {}

  // Takes the object's long strings. Errors: kInvalidArgument, with `line`.
  absl::StatusOr<JsonMembers> Parse(JsonObject* object, uint64_t line);
  // Returns true if it has warned of this name.
  bool HasIgnored(const std::string& name) const {
    return ignored_.contains(name);
  }

 private:
  void WarnOfIgnored(const std::string& name);

  const std::set<std::string> known_;
  const std::string hint_;
  const Warn warn_;
  std::set<std::string> ignored_;
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_RECORDS_JSON_MEMBERS_H_
