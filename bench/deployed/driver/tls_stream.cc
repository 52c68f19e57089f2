#include "bench/deployed/driver/tls_stream.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <poll.h>

#include <cerrno>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/status_macros.h"

namespace whale::bench::deployed {
namespace {

constexpr int kOn = 1;
constexpr int kSocketTimeoutMs = 60'000;

absl::Status TlsError(std::string_view what) {
  const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
  ERR_clear_error();
  return absl::UnavailableError(absl::StrCat(
      std::string(what), ": ",
      reason != nullptr ? reason : "the peer closed the connection"));
}

sockaddr_in Loopback(uint16_t port) {
  return {.sin_family = AF_INET,
          .sin_port = htons(port),
          .sin_addr = {htonl(INADDR_LOOPBACK)}};
}

}  // namespace

absl::StatusOr<TlsContext> LoadTls(const std::string& directory) {
  TlsContext context(SSL_CTX_new(TLS_method()));
  SSL_CTX* const tls = context.get();
  if (tls == nullptr ||
      SSL_CTX_load_verify_file(tls, (directory + "/ca.pem").c_str()) != 1 ||
      SSL_CTX_use_certificate_chain_file(
          tls, (directory + "/cert.pem").c_str()) != 1 ||
      SSL_CTX_use_PrivateKey_file(tls, (directory + "/key.pem").c_str(),
                                  SSL_FILETYPE_PEM) != 1 ||
      SSL_CTX_set_ciphersuites(tls, "TLS_AES_128_GCM_SHA256") != 1) {
    return TlsError("cannot load the certificates in " + directory);
  }
  SSL_CTX_set_verify(tls, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
                     nullptr);
  SSL_CTX_set_num_tickets(tls, 0);
  SSL_CTX_set_read_ahead(tls, 1);  // one read for a record's header and body
  return context;
}

absl::StatusOr<FileDescriptor> Listen(uint16_t port) {
  FileDescriptor listener(socket(AF_INET, SOCK_STREAM, 0));
  const sockaddr_in address = Loopback(port);
  if (!listener.valid() ||
      setsockopt(listener.get(), SOL_SOCKET, SO_REUSEADDR, &kOn, sizeof(kOn)) !=
          0 ||
      bind(listener.get(), reinterpret_cast<const sockaddr*>(&address),
           sizeof(address)) != 0 ||
      listen(listener.get(), SOMAXCONN) != 0) {
    return absl::ErrnoToStatus(errno,
                               absl::StrCat("cannot listen on port ", port));
  }
  return listener;
}

TlsStream::TlsStream(SSL_CTX* context, FileDescriptor socket)
    : socket_(std::move(socket)),
      session_(context != nullptr ? SSL_new(context) : nullptr) {}

absl::StatusOr<TlsStream> TlsStream::Dial(SSL_CTX* context, uint16_t port) {
  TlsStream stream(context, FileDescriptor(socket(AF_INET, SOCK_STREAM, 0)));
  const sockaddr_in address = Loopback(port);
  if (connect(stream.descriptor(), reinterpret_cast<const sockaddr*>(&address),
              sizeof(address)) != 0) {
    return absl::ErrnoToStatus(errno,
                               absl::StrCat("cannot connect to port ", port));
  }
  WHALE_RETURN_IF_ERROR(stream.Handshake(SSL_connect));
  return stream;
}

absl::StatusOr<TlsStream> TlsStream::Accept(SSL_CTX* context, int listener) {
  FileDescriptor socket(accept(listener, nullptr, nullptr));
  if (!socket.valid()) return absl::ErrnoToStatus(errno, "accept");
  TlsStream stream(context, std::move(socket));
  WHALE_RETURN_IF_ERROR(stream.Handshake(SSL_accept));
  return stream;
}

absl::Status TlsStream::Handshake(int (*step)(SSL*)) {
  if (setsockopt(descriptor(), IPPROTO_TCP, TCP_NODELAY, &kOn, sizeof(kOn)) !=
          0 ||
      fcntl(descriptor(), F_SETFL, O_NONBLOCK) != 0) {
    return absl::ErrnoToStatus(errno, "cannot set up a socket");
  }
  if (!session_) return absl::OkStatus();
  SSL_set_fd(session_.get(), descriptor());
  while (true) {
    const int result = step(session_.get());
    if (result == 1) return absl::OkStatus();
    WHALE_RETURN_IF_ERROR(AwaitRetry(result));
  }
}

absl::Status TlsStream::Send(std::string_view bytes) {
  while (!bytes.empty()) {
    const int result =
        session_ ? SSL_write(session_.get(), bytes.data(), bytes.size())
                 : write(descriptor(), bytes.data(), bytes.size());
    if (result > 0) {
      bytes.remove_prefix(result);
    } else {
      WHALE_RETURN_IF_ERROR(AwaitRetry(result));
    }
  }
  return absl::OkStatus();
}

absl::Status TlsStream::Receive() {
  char record[SSL3_RT_MAX_PLAIN_LENGTH];
  if (!session_) {
    const ssize_t bytes = read(descriptor(), record, sizeof(record));
    if (bytes > 0) input_.append(record, bytes);
    return bytes > 0 || (bytes < 0 && errno == EAGAIN)
               ? absl::OkStatus()
               : TlsError("cannot receive");
  }
  do {
    const int result = SSL_read(session_.get(), record, sizeof(record));
    if (result <= 0) {
      if (SSL_get_error(session_.get(), result) == SSL_ERROR_WANT_READ) break;
      return TlsError("cannot receive");
    }
    input_.append(record, result);
  } while (SSL_has_pending(session_.get()) == 1);
  return absl::OkStatus();
}

absl::Status TlsStream::Await(int16_t events) const {
  pollfd wanted = {.fd = descriptor(), .events = events};
  return poll(&wanted, 1, kSocketTimeoutMs) != 0
             ? absl::OkStatus()
             : absl::DeadlineExceededError("the peer is stalled");
}

absl::Status TlsStream::AwaitRetry(int result) const {
  if (!session_)
    return errno == EAGAIN ? Await(POLLOUT) : TlsError("cannot send");
  switch (SSL_get_error(session_.get(), result)) {
    case SSL_ERROR_WANT_READ:
      return Await(POLLIN);
    case SSL_ERROR_WANT_WRITE:
      return Await(POLLOUT);
    default:
      return TlsError("TLS failed");
  }
}

}  // namespace whale::bench::deployed
