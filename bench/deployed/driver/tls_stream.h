// A TLS connection on loopback, with certificates on both sides.
//
// It uses OpenSSL directly and not Whale's fabric, so that neither the floor
// nor the other stores' figures depend on Whale's code.
//
// Thread-safety: none. Handshakes and Send block; Receive does not.
#ifndef WHALE_BENCH_DEPLOYED_DRIVER_TLS_STREAM_H_
#define WHALE_BENCH_DEPLOYED_DRIVER_TLS_STREAM_H_

#include <openssl/ssl.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "common/file_descriptor.h"

namespace whale::bench::deployed {

struct FreeTls {
  void operator()(SSL_CTX* context) const { SSL_CTX_free(context); }
  void operator()(SSL* session) const { SSL_free(session); }
};
using TlsContext = std::unique_ptr<SSL_CTX, FreeTls>;

// `directory` is one of deploy/make_access.sh.
absl::StatusOr<TlsContext> LoadTls(const std::string& directory);
absl::StatusOr<FileDescriptor> Listen(uint16_t port);

class TlsStream {
 public:
  // Without a context, the stream is plaintext.
  static absl::StatusOr<TlsStream> Dial(SSL_CTX* context, uint16_t port);
  static absl::StatusOr<TlsStream> Accept(SSL_CTX* context, int listener);

  int descriptor() const { return socket_.get(); }
  absl::Status Send(std::string_view bytes);
  // Appends what has arrived to input(). Fails if the peer has closed.
  absl::Status Receive();
  // Waits for poll(2)'s `events`, but not forever.
  absl::Status Await(int16_t events) const;
  // The caller erases what it has consumed.
  std::string& input() { return input_; }

 private:
  TlsStream(SSL_CTX* context, FileDescriptor socket);
  absl::Status Handshake(int (*step)(SSL*));
  // Waits until a call that returned `result` can be repeated.
  absl::Status AwaitRetry(int result) const;

  FileDescriptor socket_;
  std::unique_ptr<SSL, FreeTls> session_;
  std::string input_;
};

}  // namespace whale::bench::deployed

#endif  // WHALE_BENCH_DEPLOYED_DRIVER_TLS_STREAM_H_
