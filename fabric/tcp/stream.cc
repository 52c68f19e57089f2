#include "fabric/tcp/stream.h"

#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

namespace whale::fabric::tcp {
namespace {

class PlainStream final : public Stream {
 public:
  PlainStream(FileDescriptor socket, const std::function<size_t(size_t)>* limit)
      : Stream(socket.get()), socket_(std::move(socket)), limit_(limit) {}

  Moved Receive(std::span<std::byte> room) override {
    const size_t most = Limited(room.size());
    const ssize_t got = recv(fd(), room.data(), most, 0);
    if (got < 0) return Failed();
    if (got == 0) return {.is_over = true};
    return {.bytes = static_cast<size_t>(got),
            .is_blocked = static_cast<size_t>(got) < most};
  }

  Moved Send(std::span<const iovec> pieces) override {
    // The kernel takes less time for send than for sendmsg.
    if (pieces.size() == 1 || *limit_) return SendOne(pieces.front());
    msghdr message{};
    message.msg_iov = const_cast<iovec*>(pieces.data());
    message.msg_iovlen = pieces.size();
    const ssize_t sent = sendmsg(fd(), &message, MSG_NOSIGNAL);
    if (sent < 0) return Failed();
    return {.bytes = static_cast<size_t>(sent)};
  }

  void EndSending() override { shutdown(fd(), SHUT_WR); }

 private:
  size_t Limited(size_t bytes) const {
    return *limit_ ? (*limit_)(bytes) : bytes;
  }

  Moved Failed() {
    if (errno == EAGAIN) return {.is_blocked = true};
    if (errno == EINTR) return {};
    why_over_ = std::strerror(errno);
    return {.is_over = true};
  }

  Moved SendOne(const iovec& piece) {
    const ssize_t sent =
        send(fd(), piece.iov_base, Limited(piece.iov_len), MSG_NOSIGNAL);
    if (sent < 0) return Failed();
    return {.bytes = static_cast<size_t>(sent)};
  }

  const FileDescriptor socket_;
  const std::function<size_t(size_t)>* const limit_;
};

}  // namespace

std::unique_ptr<Stream> MakePlainStream(
    FileDescriptor socket, const std::function<size_t(size_t)>* limit) {
  return std::make_unique<PlainStream>(std::move(socket), limit);
}

}  // namespace whale::fabric::tcp
