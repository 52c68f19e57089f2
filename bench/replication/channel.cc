#include "bench/replication/channel.h"

#include <algorithm>
#include <cstring>

#include "common/units.h"

namespace whale::bench::replication {

void Channel::Send(std::initializer_list<Bytes> parts, bool shares) {
  uint64_t length = 0;
  for (const Bytes part : parts) length += part.size();
  const size_t begin = out_.size();
  out_.resize(begin + sizeof(length) + RoundUp(length, sizeof(length)));
  std::memcpy(out_.data() + begin, &length, sizeof(length));
  std::byte* to = out_.data() + begin + sizeof(length);
  for (const Bytes part : parts) {
    if (!part.empty()) std::memcpy(to, part.data(), part.size());
    to += part.size();
  }
  if (!shares) ends_.push_back(out_.size());
}

void Channel::Flush(fabric::Fabric* fabric, fabric::ConnectionId connection,
                    size_t max_message_bytes) {
  while (sent_bytes_ < out_.size()) {
    const size_t end = ends_.empty() ? out_.size() : ends_.front();
    const size_t bytes = std::min(
        {end - sent_bytes_, max_message_bytes, fabric::kMaxMessageBytes});
    std::byte* const message = fabric->BeginMessage(connection, bytes);
    if (message == nullptr) return;
    std::memcpy(message, out_.data() + sent_bytes_, bytes);
    fabric->EndMessage(connection, bytes);
    sent_bytes_ += bytes;
    if (sent_bytes_ == end && !ends_.empty()) ends_.pop_front();
  }
  out_.clear();
  sent_bytes_ = 0;
}

void Channel::Receive(const fabric::Event& message,
                      absl::FunctionRef<void(Bytes)> visit) {
  in_.insert(in_.end(), message.data, message.data + message.length_bytes);
  size_t at = 0;
  uint64_t length = 0;
  while (in_.size() - at >= sizeof(length)) {
    std::memcpy(&length, in_.data() + at, sizeof(length));
    const size_t end = at + sizeof(length) + RoundUp(length, sizeof(length));
    if (end > in_.size()) break;
    visit(Bytes(in_.data() + at + sizeof(length), length));
    at = end;
  }
  in_.erase(in_.begin(), in_.begin() + static_cast<std::ptrdiff_t>(at));
}

Bytes Channel::IncompleteFrame() const {
  return Bytes(in_).subspan(std::min(in_.size(), sizeof(uint64_t)));
}

}  // namespace whale::bench::replication
