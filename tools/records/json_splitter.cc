#include "tools/records/json_splitter.h"

#include <nlohmann/json.hpp>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "common/status_macros.h"
#include "tools/records/records.h"

namespace whale::tools {
namespace {

constexpr size_t kJsonReadBytes = 64 * kKiB;

bool IsJsonSpace(int c) {
  return c == ' ' || c == '\n' || c == '\r' || c == '\t';
}

constexpr size_t kStringPartBytes = 64 * kKiB;

// Returns true if a string can be cut between `part` and the byte `next`: not
// within a character of UTF-8, an escape, or a pair of surrogates.
bool CanCut(const std::string& part, int next, size_t bytes_since_escape) {
  if ((next & 0xc0) == 0x80 || bytes_since_escape == 1) return false;
  if (bytes_since_escape > 6) return true;
  const std::string_view escape =
      std::string_view(part).substr(part.size() - bytes_since_escape);
  if (escape[1] != 'u') return true;
  return escape.size() == 6 &&
         ((escape[2] | 0x20) != 'd' || (escape[3] | 0x20) > 'b');
}

}  // namespace

int JsonSplitter::Get() {
  if (position_ == buffer_.size()) {
    buffer_.resize(kJsonReadBytes);
    const auto got = source_(buffer_.data(), buffer_.size());
    source_status_ = got.status();
    buffer_.resize(got.value_or(0));
    position_ = 0;
    if (buffer_.empty()) return kEnd;
  }
  const int c = static_cast<unsigned char>(buffer_[position_++]);
  if (c == '\r' || (c == '\n' && previous_ != '\r')) ++line_;
  previous_ = c;
  ++object_bytes_;
  return c;
}

absl::Status JsonSplitter::Refuse(const std::string& why) const {
  return source_status_.ok() ? AtLine(object_line_, why) : source_status_;
}

absl::StatusOr<bool> JsonSplitter::FindObject(JsonObject* object) {
  while (true) {
    const int c = Get();
    object_line_ = line_;
    if (c == '{') {
      *object = {.text = "{"};
      return true;
    }
    if (c == ']' && std::exchange(is_in_inner_array_, false)) {
      *object = {.text = "{" + inner_name_ + ":[]"};
      return true;
    }
    if (c == kEnd) {
      if (!is_in_array_ && !is_in_inner_array_ && source_status_.ok())
        return false;
      return Refuse("the file ends within the array; is it truncated?");
    }
    // Files that were joined may each have a byte order mark.
    const bool is_mark = c == 0xEF && Get() == 0xBB && Get() == 0xBF;
    if (!is_in_inner_array_ && c == (is_in_array_ ? ']' : '[')) {
      is_in_array_ = !is_in_array_;
    } else if (c != ',' && !IsJsonSpace(c) && !is_mark) {
      return Refuse(
          "not a JSON object; each record is one, as in "
          "{\"key\": \"k\", \"value\": \"v\"}");
    }
  }
}

absl::Status JsonSplitter::Decode(const std::string& part,
                                  std::string* decoded) const {
  const auto json = nlohmann::json::parse("\"" + part + "\"", nullptr,
                                          /*allow_exceptions=*/false);
  if (!json.is_string()) return Refuse("a string is not valid JSON in UTF-8");
  *decoded += json.get_ref<const std::string&>();
  if (decoded->size() <= kMaxTokenBytes) return absl::OkStatus();
  return Refuse("a string is longer than 6 MiB; a value has at most 4 MiB");
}

absl::Status JsonSplitter::CopyString(size_t number, JsonObject* object) {
  std::string part, decoded;
  size_t bytes_since_escape = kStringPartBytes;
  for (int c = Get(); c != '"' || bytes_since_escape == 1; c = Get()) {
    if (c < ' ') return Refuse("a string is not closed, or has a control byte");
    // A valid string has a place to cut within a few bytes.
    if (part.size() >= kStringPartBytes &&
        (CanCut(part, c, bytes_since_escape) ||
         part.size() > 2 * kStringPartBytes)) {
      WHALE_RETURN_IF_ERROR(Decode(std::exchange(part, ""), &decoded));
      if (object_bytes_ > kMaxObjectBytes) break;
    }
    part += static_cast<char>(c);
    const bool begins_escape = c == '\\' && bytes_since_escape != 1;
    bytes_since_escape = begins_escape ? 1 : bytes_since_escape + 1;
  }
  if (decoded.empty()) {
    object->text += part;
  } else {
    WHALE_RETURN_IF_ERROR(Decode(part, &decoded));
    object->long_strings[number] = std::move(decoded);
  }
  object->text += '"';
  return absl::OkStatus();
}

bool JsonSplitter::OpensInnerArray(std::string_view text) const {
  if (inner_name_.empty() || is_in_inner_array_) return false;
  return text.substr(0, text.find_last_not_of("[: \t\r\n") + 1)
      .ends_with(inner_name_);
}

absl::Status JsonSplitter::CopyObject(JsonObject* object) {
  object_bytes_ = 1;
  // After the inner array, the text has its name already.
  size_t strings = object->text == "{" ? 0 : 1;
  size_t bytes_outside_strings = 0;
  for (int depth = 1; depth > 0;) {
    const int c = Get();
    if (c == kEnd) return Refuse("the object that begins here is not closed");
    object->text += static_cast<char>(c);
    if (c == '"') WHALE_RETURN_IF_ERROR(CopyString(strings++, object));
    if (c == '[' && depth == 1 && OpensInnerArray(object->text)) {
      is_in_inner_array_ = true;
      object->text += "]}";
      break;
    }
    if (c == '}' || c == ']') --depth;
    if ((c == '{' || c == '[') && ++depth > kMaxDepth) {
      return Refuse(
          absl::StrCat("the JSON is nested more than ", kMaxDepth, " deep"));
    }
    if (object_bytes_ > kMaxObjectBytes ||
        ++bytes_outside_strings > kMaxTokenBytes) {
      return Refuse("the object that begins here is too large for one record");
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> JsonSplitter::Next(JsonObject* object) {
  WHALE_ASSIGN_OR_RETURN(const bool found, FindObject(object));
  if (found) WHALE_RETURN_IF_ERROR(CopyObject(object));
  return found;
}

}  // namespace whale::tools
