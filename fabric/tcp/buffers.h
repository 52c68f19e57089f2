// Buffers for bytes on their way. A connection has one only while it needs it,
// so that thousands of idle connections take no memory.
//
// Thread-safety: none. Ownership: whoever took a buffer gives it back. One that
// is dropped instead still counts as taken.
#ifndef WHALE_FABRIC_TCP_BUFFERS_H_
#define WHALE_FABRIC_TCP_BUFFERS_H_

#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

namespace whale::fabric::tcp {

using Buffer = std::unique_ptr<std::byte[]>;

class BufferPool {
 public:
  // More than the longest message, and small enough to stay in the caches.
  static constexpr size_t kBufferBytes = 64 * 1024;

  size_t taken_bytes() const { return taken_ * kBufferBytes; }

  Buffer Take() {
    ++taken_;
    if (free_.empty()) {
      return std::make_unique_for_overwrite<std::byte[]>(kBufferBytes);
    }
    Buffer buffer = std::move(free_.back());  // the warmest
    free_.pop_back();
    return buffer;
  }
  void Give(Buffer buffer) {
    --taken_;
    if (free_.size() < kMostFree) free_.push_back(std::move(buffer));
  }

 private:
  static constexpr size_t kMostFree = 64;

  std::vector<Buffer> free_;
  size_t taken_ = 0;
};

}  // namespace whale::fabric::tcp

#endif  // WHALE_FABRIC_TCP_BUFFERS_H_
