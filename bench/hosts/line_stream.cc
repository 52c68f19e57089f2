#include "bench/hosts/line_stream.h"

#include <poll.h>
#include <unistd.h>

#include <array>
#include <cerrno>

#include "absl/strings/str_replace.h"
#include "common/write_all.h"

namespace whale::bench {

void LineStream::Send(std::string_view line) const {
  WriteAll(output_, absl::StrReplaceAll({line.data(), line.size()},
                                        {{"\\", "\\\\"}, {"\n", "\\n"}}) +
                        "\n");
}

std::optional<std::string> LineStream::Receive(int wait_ms) {
  size_t end = received_.find('\n');
  while (end == std::string::npos) {
    if (has_ended_) return std::nullopt;
    pollfd event{.fd = input_, .events = POLLIN};
    if (poll(&event, 1, wait_ms) <= 0) {
      if (wait_ms >= 0) return std::nullopt;
      continue;
    }
    std::array<char, 65536> bytes;
    const ssize_t count = read(input_, bytes.data(), bytes.size());
    if (count <= 0) {
      has_ended_ = count == 0 || (errno != EINTR && errno != EAGAIN);
      continue;
    }
    received_.append(bytes.data(), count);
    end = received_.find('\n', received_.size() - count);
  }
  std::string line = absl::StrReplaceAll({received_.data(), end},
                                         {{"\\\\", "\\"}, {"\\n", "\n"}});
  received_.erase(0, end + 1);
  return line;
}

}  // namespace whale::bench
