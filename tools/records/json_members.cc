#include "tools/records/json_members.h"

#include <simdjson.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "common/printable.h"
#include "common/units.h"
#include "tools/records/json_splitter.h"
#include "tools/records/utf8.h"

namespace whale::tools {

// Checks all of an object, and keeps its known members. It builds no tree of
// the others: a tree can take many times the memory of its text.
class JsonMemberParser::Walk {
 public:
  explicit Walk(JsonMemberParser* owner) : owner_(owner) {}

  simdjson::error_code Read(std::string* text, JsonMembers* members) {
    text->reserve(text->size() + simdjson::SIMDJSON_PADDING);
    simdjson::ondemand::document document;
    simdjson::ondemand::object object;
    SIMDJSON_TRY(parser_.iterate(text->data(), text->size(), text->capacity())
                     .get(document));
    SIMDJSON_TRY(document.get_object().get(object));
    return ReadObject(object, members);
  }

 private:
  using Type = simdjson::ondemand::json_type;
  using Value = simdjson::ondemand::value;

  // `members` is nullptr for an object within the record.
  simdjson::error_code ReadObject(simdjson::ondemand::object object,
                                  JsonMembers* members) {
    for (auto field : object) {
      std::string_view name;
      Value value;
      SIMDJSON_TRY(field.unescaped_key().get(name));
      SIMDJSON_TRY(CheckLength(name));
      SIMDJSON_TRY(field.value().get(value));
      SIMDJSON_TRY(ReadValue(
          value, members == nullptr ? nullptr : owner_->Place(name, members)));
    }
    return simdjson::SUCCESS;
  }

  // simdjson checks only the values that it is asked for, so this also reads
  // one that is not wanted, for which `member` is nullptr. The splitter has
  // limited the depth.
  simdjson::error_code ReadValue(Value value, JsonMember* member) {
    Type type{};
    std::string_view text = "?";
    SIMDJSON_TRY(value.type().get(type));
    if (type == Type::number) return ReadNumber(value, member);
    if (type == Type::string) {
      SIMDJSON_TRY(value.get_string().get(text));
      SIMDJSON_TRY(CheckLength(text));
    } else if (type == Type::object) {
      simdjson::ondemand::object object;
      SIMDJSON_TRY(value.get_object().get(object));
      SIMDJSON_TRY(ReadObject(object, nullptr));
    } else if (type == Type::array) {
      SIMDJSON_TRY(ReadArray(value));
    } else if (type == Type::boolean) {
      bool holds = false;
      SIMDJSON_TRY(value.get_bool().get(holds));
      text = holds ? "true" : "false";
    } else {
      bool is_null = false;
      SIMDJSON_TRY(value.is_null().get(is_null));
      if (!is_null) return simdjson::INCORRECT_TYPE;
      text = "";
    }
    if (member == nullptr) return simdjson::SUCCESS;
    *member = {type == Type::string, std::string(text)};
    if (type == Type::boolean) member->literal = text;
    return simdjson::SUCCESS;
  }

  simdjson::error_code ReadArray(Value value) {
    simdjson::ondemand::array array;
    SIMDJSON_TRY(value.get_array().get(array));
    for (auto element : array) {
      Value inner;
      SIMDJSON_TRY(element.get(inner));
      SIMDJSON_TRY(ReadValue(inner, nullptr));
    }
    return simdjson::SUCCESS;
  }

  static simdjson::error_code ReadNumber(Value value, JsonMember* member) {
    const std::string_view token = value.raw_json_token();
    if (int64_t number = 0; !value.get_int64().get(number)) {
      if (member != nullptr) *member = {.text = absl::StrCat(number)};
    } else if (uint64_t large = 0; !value.get_uint64().get(large)) {
      if (member != nullptr) *member = {.text = absl::StrCat(large)};
    } else {
      double real = 0;
      SIMDJSON_TRY(value.get_double().get(real));
      if (member != nullptr) *member = {.text = absl::StrFormat("%f", real)};
    }
    if (member != nullptr) {
      member->literal = token.substr(0, token.find_first_of(" \t\r\n"));
    }
    return simdjson::SUCCESS;
  }

  static simdjson::error_code CheckLength(std::string_view text) {
    return text.size() > JsonSplitter::kMaxTokenBytes ? simdjson::CAPACITY
                                                      : simdjson::SUCCESS;
  }

  JsonMemberParser* const owner_;
  simdjson::ondemand::parser parser_;  // keeps its buffers between objects
};

JsonMemberParser::JsonMemberParser(std::vector<std::string_view> known,
                                   std::string hint, Warn warn)
    : known_(std::move(known)),
      hint_(std::move(hint)),
      warn_(std::move(warn)),
      walk_(std::make_unique<Walk>(this)) {}

JsonMemberParser::~JsonMemberParser() = default;

absl::StatusOr<JsonMembers> JsonMemberParser::Parse(std::string* object,
                                                    uint64_t line) {
  JsonMembers members;
  members.named.reserve(known_.size());
  switch (walk_->Read(object, &members)) {
    case simdjson::SUCCESS:
      return members;
    case simdjson::CAPACITY:
      return AtLine(line, JsonSplitter::kStringIsTooLong);
    case simdjson::MEMALLOC:
      return AtLine(line, "there is not enough memory to parse the object");
    default:
      return AtLine(line, IsUtf8(*object)
                              ? "the object is not valid JSON"
                              : "not UTF-8; save the file as UTF-8");
  }
}

JsonMember* JsonMemberParser::Place(std::string_view name,
                                    JsonMembers* members) {
  const auto known = std::ranges::find(known_, name);
  if (known == known_.end()) {
    WarnOfIgnored(name);
    return nullptr;
  }
  // Of two members with one name, the last one counts.
  if (JsonMember* earlier = members->Find(name)) return earlier;
  return &members->named.emplace_back(*known, JsonMember()).second;
}

void JsonMemberParser::WarnOfIgnored(std::string_view name) {
  // The names may be data, and then be long and differ in each record.
  constexpr size_t kMaxNames = 20;
  const std::string_view beginning = name.substr(0, kMaxKeyBytes);
  if (ignored_.size() > kMaxNames || ignored_.contains(beginning)) return;
  ignored_.emplace(beginning);
  warn_(ignored_.size() > kMaxNames
            ? "further members are ignored"
            : absl::StrCat("the member ", QuotedInput(name), " is ignored",
                           hint_));
}

}  // namespace whale::tools
