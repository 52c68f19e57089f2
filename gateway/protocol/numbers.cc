#include "gateway/protocol/numbers.h"

#include <array>
#include <cmath>
#include <cstdio>
#include <cstdlib>

#include "absl/strings/ascii.h"

namespace whale::gateway {
namespace {

// The largest long double has 4933 digits before the point.
constexpr size_t kMaxFloatText = 5 * 1024;

}  // namespace

std::optional<long double> ParseFloat(std::string_view text) {
  if (text.empty() || text.size() > kMaxFloatText ||
      absl::ascii_isspace(text.front())) {
    return std::nullopt;
  }
  const std::string terminated(text);
  char* end = nullptr;
  const long double value = std::strtold(terminated.c_str(), &end);
  if (end != terminated.c_str() + terminated.size() || std::isnan(value)) {
    return std::nullopt;
  }
  return value;
}

std::string FormatFloat(long double value) {
  std::array<char, kMaxFloatText> buffer;
  const int length =
      std::snprintf(buffer.data(), buffer.size(), "%.17Lf", value);
  std::string text(buffer.data(), static_cast<size_t>(length));
  if (text.find('.') != std::string::npos) {
    text.erase(text.find_last_not_of('0') + 1);
    if (text.ends_with('.')) text.pop_back();
  }
  return text == "-0" ? "0" : text;
}

}  // namespace whale::gateway
