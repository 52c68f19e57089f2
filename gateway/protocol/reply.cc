#include "gateway/protocol/reply.h"

#include <algorithm>
#include <charconv>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "common/inline.h"
#include "gateway/protocol/bulk_strings.h"
#include "whale/write_outcome.h"

namespace whale::gateway {
namespace {

constexpr std::string_view kLineEnd = "\r\n";
// An error may quote an argument. Longer text is cut off.
constexpr size_t kMaxErrorBytes = 1024;

std::string_view ErrorCode(const absl::Status& status, bool is_write) {
  if (is_write && WriteOutcomeOf(status) != WriteOutcome::kNotApplied) {
    return "UNCERTAIN";
  }
  switch (status.code()) {
    case absl::StatusCode::kDeadlineExceeded:
    case absl::StatusCode::kUnavailable:
      return "TRYAGAIN";
    case absl::StatusCode::kResourceExhausted:
      return "OOM";
    case absl::StatusCode::kPermissionDenied:
    case absl::StatusCode::kUnauthenticated:
      return "NOPERM";
    default:
      return "ERR";
  }
}

}  // namespace

void Reply::Line(char type, int64_t value) {
  char line[32];
  line[0] = type;
  char* end = std::to_chars(line + 1, line + sizeof(line) - 2, value).ptr;
  *end++ = '\r';
  *end++ = '\n';
  text_.append(line, end - line);
}

void Reply::Line(char type, std::string_view text) {
  text_.push_back(type);
  for (const char c : text) text_.push_back(c == '\r' || c == '\n' ? ' ' : c);
  text_.append(kLineEnd);
}

void Reply::Simple(std::string_view text) { Line('+', text); }

void Reply::Integer(int64_t value) { Line(':', value); }

[[gnu::flatten]] void Reply::Bulk(std::string_view bytes) {
  const size_t begin = text_.size();
  text_.resize_and_overwrite(
      begin + bytes.size() + BulkStrings::kMaxFramingBytes,
      [&](char* text, size_t) {
        return BulkStrings::Write(bytes, text + begin) - text;
      });
}

void Reply::Text(std::string_view text, std::string_view format) {
  if (protocol_version_ < 3) {
    Bulk(text);
    return;
  }
  Line('=', static_cast<int64_t>(text.size()) + 4);
  text_.append(format).push_back(':');
  text_.append(text);
  text_.append(kLineEnd);
}

void Reply::Null() {
  text_.append(protocol_version_ < 3 ? "$-1\r\n" : "_\r\n");
}

void Reply::NullArray() {
  text_.append(protocol_version_ < 3 ? "*-1\r\n" : "_\r\n");
}

void Reply::Boolean(bool value) {
  if (protocol_version_ < 3) return Integer(value ? 1 : 0);
  Line('#', value ? "t" : "f");
}

void Reply::Double(double value) {
  const std::string text = absl::StrFormat("%.17g", value);
  if (protocol_version_ < 3) return Bulk(text);
  Line(',', text);
}

void Reply::BigNumber(std::string_view digits) {
  if (protocol_version_ >= 3) return Line('(', digits);
  std::string text(digits);
  std::ranges::replace_if(text, absl::ascii_iscntrl, ' ');
  Bulk(text);
}

void Reply::Set(size_t count) {
  Line(protocol_version_ < 3 ? '*' : '~', static_cast<int64_t>(count));
}

void Reply::Array(size_t count) { Line('*', static_cast<int64_t>(count)); }

void Reply::Push(size_t count) {
  Line(protocol_version_ < 3 ? '*' : '>', static_cast<int64_t>(count));
}

void Reply::Map(size_t count) {
  if (protocol_version_ < 3) {
    Array(2 * count);
  } else {
    Line('%', static_cast<int64_t>(count));
  }
}

void Reply::Error(std::string_view text) {
  text_.clear();
  ErrorElement(text);
}

void Reply::ErrorElement(std::string_view text) {
  text_.push_back('-');
  for (const char c : text.substr(0, kMaxErrorBytes)) {
    text_.push_back(absl::ascii_iscntrl(c) ? ' ' : c);
  }
  text_.append(kLineEnd);
}

std::string_view Reply::error_code() const {
  if (!text_.starts_with('-')) return {};
  return std::string_view(text_).substr(1, text_.find_first_of(" \r") - 1);
}

WHALE_INLINE void Reply::MoveTo(std::string* output) {
  if (output->empty() && text_.size() > kKeptBytes) {
    output->swap(text_);
  } else {
    output->append(text_);
  }
}

void Reply::Error(const absl::Status& status, bool is_write) {
  Error(absl::StrCat(std::string(ErrorCode(status, is_write)), " ",
                     status.message()));
}

}  // namespace whale::gateway
