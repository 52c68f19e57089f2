// Finds the end and the size of one reply of Redis (RESP2) without storing it.
// hiredis cannot skip a reply: it buffers each string, of up to 512 MiB.
//
// Thread-safety: none.
#ifndef WHALE_TOOLS_LOAD_REPLY_METER_H_
#define WHALE_TOOLS_LOAD_REPLY_METER_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace whale::tools {

class ReplyMeter {
 public:
  // Returns how many of the next bytes belong to the reply, or nullopt at a
  // malformed length. REQUIRES: it is not complete.
  std::optional<size_t> Take(std::string_view bytes);

  bool is_complete() const { return values_left_ == 0 && bytes_left_ == 0; }
  // The sum of the lengths that its bulk strings have announced so far.
  uint64_t string_bytes() const { return string_bytes_; }

 private:
  bool EndLine();

  std::string line_;  // the beginning of a value's first line
  uint64_t values_left_ = 1;
  uint64_t bytes_left_ = 0;  // of a bulk string and its line end
  uint64_t string_bytes_ = 0;
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_LOAD_REPLY_METER_H_
