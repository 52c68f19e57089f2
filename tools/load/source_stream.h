// A TCP connection to the Redis that is loaded, with or without TLS.
//
// Thread-safety: none. SIGPIPE must be ignored. Errors name cause and cure, but
// not the peer.
#ifndef WHALE_TOOLS_LOAD_SOURCE_STREAM_H_
#define WHALE_TOOLS_LOAD_SOURCE_STREAM_H_

#include <openssl/ssl.h>

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "common/address.h"
#include "common/file_descriptor.h"
#include "common/socket_address.h"

namespace whale::tools {

struct SourceOptions {
  // PEM files. Without a CA, those of the system count.
  std::string ca_file, certificate_file, key_file;
  // For a node of a Redis Cluster: the host that the user has named. Nodes
  // often announce IP addresses, but share a certificate for that name.
  std::string cluster_host;
  // Max time without a byte.
  absl::Duration timeout = absl::Seconds(30);
  // Runs before each read, and about every millisecond of a wait. Its error
  // ends the call.
  std::function<absl::Status()> on_turn;
};

class SourceStream {
 public:
  explicit SourceStream(SourceOptions options) : options_(std::move(options)) {}

  // With TLS, the peer's certificate must be valid for `address.host` or
  // `cluster_host`.
  absl::Status Connect(const HostPort& address, bool has_tls);
  absl::Status Write(std::string_view bytes);
  // Reads at least one byte. The end of the stream is an error.
  absl::StatusOr<size_t> Read(char* to, size_t max_bytes);

 private:
  absl::Status ConnectTo(const SocketAddress& address);
  absl::Status PrepareTls(const std::string& host);
  absl::Status Handshake();
  // `events`: those of poll(2).
  absl::Status Await(int events);
  // After a call that returned `result` <= 0: waits until it may be repeated,
  // or returns why it failed. `events`: what a call without TLS needs.
  absl::Status AwaitRetry(int result, int events);

  SourceOptions options_;
  FileDescriptor socket_;
  std::unique_ptr<SSL, decltype(&SSL_free)> tls_{nullptr, &SSL_free};
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_LOAD_SOURCE_STREAM_H_
