// A connected socket, as bytes that come and go without blocking.
//
// Thread-safety: none. Ownership: the stream owns its socket and closes it.
#ifndef WHALE_FABRIC_TCP_STREAM_H_
#define WHALE_FABRIC_TCP_STREAM_H_

#include <sys/uio.h>

#include <cstddef>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "common/file_descriptor.h"

namespace whale::fabric::tcp {

struct Moved {
  size_t bytes = 0;
  // Nothing more can be moved until epoll reports the socket again.
  bool is_blocked = false;
  // Nothing more can be moved ever.
  bool is_over = false;
};

class Stream {
 public:
  virtual ~Stream() = default;
  // REQUIRES: `room` is not empty.
  virtual Moved Receive(std::span<std::byte> room) = 0;
  // REQUIRES: `pieces` are what was not sent before, and perhaps more.
  virtual Moved Send(std::span<const iovec> pieces) = 0;
  // Tells the peer that nothing more comes.
  virtual void EndSending() = 0;
  // Bytes that Send keeps for a socket that had no room for them.
  virtual size_t held_bytes() const { return 0; }
  // The host that the peer has asked for by TLS (SNI). Empty: none.
  virtual std::string server_name() const { return {}; }

  int fd() const { return fd_; }
  // Why nothing more can be moved, if more is known than that the peer closed.
  const std::string& why_over() const { return why_over_; }
  // Returns true if either end has refused the other's TLS handshake. A peer
  // that only disconnects, such as a probe of the port, does not count.
  bool has_failed_handshake() const { return has_failed_handshake_; }

 protected:
  explicit Stream(int fd) : fd_(fd) {}

  std::string why_over_;
  bool has_failed_handshake_ = false;

 private:
  const int fd_;
};

// Plain TCP. `limit`: see TcpOptions::limit_transfer; it outlives the stream.
std::unique_ptr<Stream> MakePlainStream(
    FileDescriptor socket, const std::function<size_t(size_t)>* limit);

}  // namespace whale::fabric::tcp

#endif  // WHALE_FABRIC_TCP_STREAM_H_
