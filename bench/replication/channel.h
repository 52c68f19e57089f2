// Frames of any length over the messages of one connection.
//
// Short frames may share a message, and long ones take several.
//
// Thread-safety: none. Failure: the peer is this program, and is believed.
#ifndef WHALE_BENCH_REPLICATION_CHANNEL_H_
#define WHALE_BENCH_REPLICATION_CHANNEL_H_

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <span>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "common/ring_queue.h"
#include "fabric/fabric.h"

namespace whale::bench::replication {

using Bytes = std::span<const std::byte>;

template <typename T>
Bytes BytesOf(const T& value) {
  return std::as_bytes(std::span(&value, 1));
}
inline Bytes BytesOfText(std::string_view text) {
  return std::as_bytes(std::span(text));
}
inline std::string_view TextOf(Bytes bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

// How soon a channel with a backlog tries again.
inline constexpr int64_t kBacklogRetryNs = 20'000;

class Channel {
 public:
  // Queues one frame. `shares`: the next frame may be in the same message.
  void Send(std::initializer_list<Bytes> parts, bool shares);
  // Sends what the fabric takes.
  void Flush(fabric::Fabric* fabric, fabric::ConnectionId connection,
             size_t max_message_bytes = fabric::kMaxMessageBytes);
  bool has_backlog() const { return !out_.empty(); }

  // Visits the frames that `message` completes. They are aligned to 8 bytes.
  void Receive(const fabric::Event& message,
               absl::FunctionRef<void(Bytes)> visit);
  // What has arrived of the next frame.
  Bytes IncompleteFrame() const;

 private:
  std::vector<std::byte> out_;
  size_t sent_bytes_ = 0;      // of out_
  RingQueue<size_t> ends_{8};  // in out_, at which a message must end
  std::vector<std::byte> in_;
};

}  // namespace whale::bench::replication

#endif  // WHALE_BENCH_REPLICATION_CHANNEL_H_
