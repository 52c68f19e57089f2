// HTTP requests by libcurl, on connections that stay open. It uses no proxy,
// and follows no redirect. The SDK does not link it.
//
// Thread-safety: all functions from any thread.
#ifndef WHALE_CONTROL_STORE_HTTP_CLIENT_H_
#define WHALE_CONTROL_STORE_HTTP_CLIENT_H_

#include <cstddef>
#include <mutex>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "control/rpc/security.h"

namespace whale::control {

inline constexpr size_t kMaxHttpReplyBytes = size_t{32} << 20;

struct HttpRequest {
  std::string method = "GET";
  std::string url;
  std::vector<std::string> headers;
  std::string body;
  TlsFiles tls;             // each file is optional
  std::string socket_path;  // connect there instead of to the URL's host
  absl::Duration timeout;   // of the whole request
};

struct HttpAnswer {
  int status = 0;
  std::string body;
  absl::Duration retry_after;  // 0 without that header
};

class HttpClient {
 public:
  HttpClient() = default;
  HttpClient(const HttpClient&) = delete;
  HttpClient& operator=(const HttpClient&) = delete;
  ~HttpClient();

  // Never returns a part of a body whose length was announced. Errors:
  // kDeadlineExceeded; kResourceExhausted: the body is too long;
  // kUnauthenticated: the TLS handshake has failed; kUnavailable: all else.
  absl::StatusOr<HttpAnswer> Call(const HttpRequest& request);

 private:
  void* TakeHandle();

  std::mutex mutex_;
  std::vector<void*> idle_;  // libcurl's handles; guarded by mutex_
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_STORE_HTTP_CLIENT_H_
