#include "tools/records/lookahead.h"

#include "common/append_read.h"
#include "common/status_macros.h"

namespace whale::tools {

absl::Status Lookahead::ReadMore() {
  const auto got = AppendRead(&bytes_, kMaxBytes - bytes_.size(), source_);
  if (!got.ok()) return got.status();
  is_complete_ = *got == 0;
  return absl::OkStatus();
}

absl::Status Lookahead::ReadAll() {
  while (!is_full()) WHALE_RETURN_IF_ERROR(ReadMore());
  return absl::OkStatus();
}

absl::Status Lookahead::ReadFirstLine() {
  while (!is_full() &&
         text().find_first_of("\r\n", text().find_first_not_of(" \t\r\n")) ==
             std::string_view::npos) {
    WHALE_RETURN_IF_ERROR(ReadMore());
  }
  return absl::OkStatus();
}

std::string_view Lookahead::FirstLine() const {
  const size_t first = text().find_first_not_of(" \t\r\n");
  if (first == std::string_view::npos) return {};
  const size_t end_before = text().find_last_of("\r\n", first);
  const std::string_view rest =
      text().substr(end_before == std::string_view::npos ? 0 : end_before + 1);
  return rest.substr(0, rest.find_first_of("\r\n"));
}

ByteSource Lookahead::Rewind() {
  return [first = BytesOf(bytes_), rest = std::move(source_),
          is_complete = is_complete_](char* to, size_t max_bytes) {
    const absl::StatusOr<size_t> got = first(to, max_bytes);
    return got.value_or(0) > 0 || is_complete ? got : rest(to, max_bytes);
  };
}

}  // namespace whale::tools
