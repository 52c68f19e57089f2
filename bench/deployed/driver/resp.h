// The framing of RESP2, the Redis protocol, for trusted peers.
#ifndef WHALE_BENCH_DEPLOYED_DRIVER_RESP_H_
#define WHALE_BENCH_DEPLOYED_DRIVER_RESP_H_

#include <charconv>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

namespace whale::bench::deployed {

inline void AppendBulk(std::string_view word, std::string& out) {
  out.append("$").append(std::to_string(word.size())).append("\r\n");
  out.append(word).append("\r\n");
}

inline void AppendCommand(std::initializer_list<std::string_view> words,
                          std::string& out) {
  out.append("*").append(std::to_string(words.size())).append("\r\n");
  for (const std::string_view word : words) AppendBulk(word, out);
}

// Removes the first command or reply from `input` and returns it. The result
// is empty if it has not arrived completely.
inline std::string_view TakeMessage(std::string_view& input) {
  size_t end = 0;
  for (int64_t elements = 1; elements > 0; --elements) {
    const size_t newline = input.find('\n', end);
    if (newline == std::string_view::npos) return {};
    const char type = input[end];
    int64_t number = 0;
    std::from_chars(input.data() + end + 1, input.data() + newline + 1, number);
    end = newline + 1;
    if (type == '*' && number > 0) elements += number;
    if (type == '$' && number >= 0) end += number + 2;
  }
  if (end > input.size()) return {};
  const std::string_view message = input.substr(0, end);
  input.remove_prefix(end);
  return message;
}

}  // namespace whale::bench::deployed

#endif  // WHALE_BENCH_DEPLOYED_DRIVER_RESP_H_
