#include "tools/records/json_splitter.h"

#include <string_view>

#include "absl/strings/str_cat.h"
#include "common/status_macros.h"
#include "tools/records/byte_runs.h"
#include "tools/records/records.h"

namespace whale::tools {
namespace {

constexpr size_t kJsonReadBytes = 64 * kKiB;
constexpr std::string_view kObjectIsTooLarge =
    "the object that begins here is too large for one record";

bool IsJsonSpace(int c) {
  return c == ' ' || c == '\n' || c == '\r' || c == '\t';
}

// A quote after a single backslash is escaped. After more of them, they must be
// counted. A control byte is an error.
constexpr auto kMayEndString = [](auto at) {
  return (at[0] == '"' && (at[-1] != '\\' || at[-2] == '\\')) || at[0] < ' ';
};
// What kMayEndString sees before the buffer's first byte. With it, a quote in
// the first two bytes never counts as escaped.
constexpr std::string_view kBeforeBuffer = "\\\\";

}  // namespace

bool JsonSplitter::Fill() {
  if (buffer_.empty()) {
    buffer_.assign(kBeforeBuffer).append(kJsonReadBytes, '\0');
  }
  char* const to = buffer_.data() + kBeforeBuffer.size();
  const auto got = source_(to, kJsonReadBytes);
  source_status_ = got.status();
  unread_ = {to, got.value_or(0)};
  return !unread_.empty();
}

inline int JsonSplitter::Get() {
  if (unread_.empty() && !Fill()) return kEnd;
  const int c = static_cast<unsigned char>(unread_.front());
  unread_.remove_prefix(1);
  if (c == '\r' || (c == '\n' && previous_ != '\r')) ++line_;
  previous_ = c;
  return c;
}

absl::Status JsonSplitter::Refuse(std::string_view why) const {
  return source_status_.ok() ? AtLine(object_line_, why) : source_status_;
}

absl::StatusOr<bool> JsonSplitter::FindObject(std::string* object) {
  while (true) {
    const int c = Get();
    object_line_ = line_;
    if (c == '{') {
      *object = "{";
      return true;
    }
    if (c == ']' && std::exchange(is_in_inner_array_, false)) {
      *object = "{" + inner_name_ + ":[]";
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

absl::Status JsonSplitter::CopyString(std::string* object) {
  const size_t begin = object->size();
  while (!unread_.empty() || Fill()) {
    const size_t run = OrdinaryBytes(unread_, kMayEndString);
    if (object->size() + run > kMaxObjectBytes) {
      const bool is_long = object->size() + run - begin > kMaxTokenBytes;
      return Refuse(is_long ? kStringIsTooLong : kObjectIsTooLarge);
    }
    const bool has_stopped = run < unread_.size();
    if (has_stopped && unread_[run] != '"') break;
    object->append(unread_.substr(0, run + 1));
    unread_.remove_prefix(has_stopped ? run + 1 : run);
    if (!has_stopped) continue;
    const size_t last = object->size() - 2;
    const size_t backslashes = last - object->find_last_not_of('\\', last);
    if (backslashes % 2 == 0) return absl::OkStatus();
  }
  return Refuse("a string is not closed, or has a control byte");
}

bool JsonSplitter::OpensInnerArray(std::string_view text) const {
  if (inner_name_.empty() || is_in_inner_array_) return false;
  return text.substr(0, text.find_last_not_of("[: \t\r\n") + 1)
      .ends_with(inner_name_);
}

absl::Status JsonSplitter::CopyObject(std::string* object) {
  size_t bytes_outside_strings = 0;
  for (int depth = 1; depth > 0;) {
    const int c = Get();
    if (c == kEnd) return Refuse("the object that begins here is not closed");
    *object += static_cast<char>(c);
    if (c == '"') WHALE_RETURN_IF_ERROR(CopyString(object));
    if (c == '[' && depth == 1 && OpensInnerArray(*object)) {
      is_in_inner_array_ = true;
      *object += "]}";
      break;
    }
    if (c == '}' || c == ']') --depth;
    if ((c == '{' || c == '[') && ++depth > kMaxDepth) {
      return Refuse(
          absl::StrCat("the JSON is nested more than ", kMaxDepth, " deep"));
    }
    if (object->size() > kMaxObjectBytes ||
        ++bytes_outside_strings > kMaxTokenBytes) {
      return Refuse(kObjectIsTooLarge);
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> JsonSplitter::Next(std::string* object) {
  WHALE_ASSIGN_OR_RETURN(const bool found, FindObject(object));
  if (found) WHALE_RETURN_IF_ERROR(CopyObject(object));
  return found;
}

}  // namespace whale::tools
