#include "tools/load/reply_meter.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "common/check.h"

namespace whale::tools {

std::optional<size_t> ReplyMeter::Take(std::string_view bytes) {
  constexpr size_t kMaxLengthLineBytes = 15;
  WHALE_CHECK(!is_complete());
  size_t taken = 0;
  while (taken < bytes.size() && !is_complete()) {
    if (bytes_left_ > 0) {
      const size_t count =
          std::min<uint64_t>(bytes_left_, bytes.size() - taken);
      bytes_left_ -= count;
      taken += count;
    } else if (const char byte = bytes[taken++]; byte != '\n') {
      if (line_.size() < kMaxLengthLineBytes) line_ += byte;
    } else if (!EndLine()) {
      return std::nullopt;
    }
  }
  return taken;
}

bool ReplyMeter::EndLine() {
  const std::string line = std::exchange(line_, {});
  --values_left_;
  if (!line.starts_with('$') && !line.starts_with('*')) return true;
  int64_t length = 0;
  if (!absl::SimpleAtoi(line.substr(1), &length)) return false;
  if (length < 0) return true;  // nil
  if (line.starts_with('*')) {
    values_left_ += length;
  } else {
    string_bytes_ += length;
    bytes_left_ = length + 2;
  }
  return true;
}

}  // namespace whale::tools
