// The socket below a TLS session, as the TLS library sees it.
//
// The library asks for a record's header and its body one by one. The transport
// reads ahead, so that many records share a system call. Writes never block:
// the transport keeps the bytes that the socket does not take. So the library
// never has to resume a write. An idle transport has no buffer, and a short
// read needs none: it uses that of the thread. So do writes that are gathered.
//
// Thread-safety: none. Ownership: the transport owns the stream.
#ifndef WHALE_FABRIC_TCP_TLS_TRANSPORT_H_
#define WHALE_FABRIC_TCP_TLS_TRANSPORT_H_

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "fabric/tcp/buffers.h"
#include "fabric/tcp/stream.h"

namespace whale::fabric::tcp {

class TlsTransport {
 public:
  // Nine full records, with their headers and tags.
  static constexpr size_t kMaxGatheredBytes = 145 * 1024;

  explicit TlsTransport(std::unique_ptr<Stream> socket)
      : socket_(std::move(socket)) {}

  // As Stream::Receive. A drained transport makes no system call.
  Moved Read(std::span<std::byte> room);
  // Returns true if Read has returned all bytes that had arrived.
  bool is_drained() const { return unread_.empty() && is_socket_empty_; }
  // More bytes may have arrived since the last Read.
  void BeginReads() {
    is_socket_empty_ = false;
    may_borrow_ = unread_.empty();
  }
  // Must follow the Reads before the thread uses another transport.
  void EndReads();

  // Takes all bytes, and returns their number. Flush reports errors.
  size_t Write(std::span<const iovec> pieces);
  // Writes in between share a system call, up to kMaxGatheredBytes. The thread
  // uses no other transport meanwhile, and does not read from this one.
  void BeginWrites() { gathers_ = true; }
  void EndWrites();
  size_t held_bytes() const { return unsent_.empty() ? 0 : unsent_.capacity(); }
  // Sends the bytes that Write kept. All are sent unless the result is blocked
  // or over. The result counts no bytes.
  Moved Flush();

  Stream& socket() { return *socket_; }

 private:
  static constexpr size_t kReadAheadBytes = 65 * 1024;
  static_assert(kReadAheadBytes <= kMaxGatheredBytes);

  size_t SendOrKeep(std::span<const iovec> pieces);

  const std::unique_ptr<Stream> socket_;
  Buffer buffer_;
  std::span<std::byte> unread_;  // in buffer_, or else in the thread's
  bool may_borrow_ = false;
  bool is_socket_empty_ = false;
  bool gathers_ = false;
  size_t gathered_bytes_ = 0;  // in the thread's buffer
  std::string unsent_;
};

}  // namespace whale::fabric::tcp

#endif  // WHALE_FABRIC_TCP_TLS_TRANSPORT_H_
