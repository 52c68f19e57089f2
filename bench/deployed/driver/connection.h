// One independent client of a store, driven by the caller's event loop.
//
// Thread-safety: none. Failure: a returned error means that the connection is
// unusable. Failed requests are reported through `Done`.
#ifndef WHALE_BENCH_DEPLOYED_DRIVER_CONNECTION_H_
#define WHALE_BENCH_DEPLOYED_DRIVER_CONNECTION_H_

#include <openssl/ssl.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace whale::bench::deployed {

struct Request {
  uint32_t id = 0;
  bool is_put = false;
  std::string_view key;
  // What a put writes, and what a get must return. Valid until it is done.
  std::string_view value;
};

// Must not call the connection.
using Done = std::function<void(uint32_t id, const absl::Status&)>;

inline absl::Status CheckValue(std::string_view found,
                               std::string_view expected) {
  return found == expected
             ? absl::OkStatus()
             : absl::DataLossError("a get returned a wrong value");
}

class Connection {
 public:
  static constexpr int64_t kMaxIdleNs = 60'000'000'000;

  virtual ~Connection() = default;
  virtual int descriptor() const = 0;
  virtual void Start(const Request& request) = 0;
  // Sends what was started. Returns the nanoseconds after which Receive must
  // run even if the descriptor is not readable.
  virtual absl::StatusOr<int64_t> Flush() = 0;
  // Never blocks.
  virtual absl::Status Receive() = 0;
  // Sends and receives by the client library's own loop, as a program with a
  // single client would. Returns false if there is none, or nothing to wait
  // for.
  virtual bool RunOwnLoop(int64_t /*max_ns*/) { return false; }
};

struct Endpoint {
  uint16_t port = 0;   // on loopback
  std::string access;  // a directory of deploy/make_access.sh; empty: no TLS
  SSL_CTX* tls = nullptr;
  std::string token;     // empty: none
  bool waits = false;    // WAIT 2 follows SETs
  uint16_t servers = 1;  // of the floor, on the ports from `port` on
  uint32_t client = 0;   // this one's number
};

using Connected = absl::StatusOr<std::unique_ptr<Connection>>;

Connected ConnectSdk(const Endpoint& endpoint, const Done& done);
// Valkey, Whale's gateway, and one server of the floor.
Connected ConnectResp(const Endpoint& endpoint, const Done& done);
// All servers of the floor.
Connected ConnectSpread(const Endpoint& endpoint, const Done& done);
// Takes one request at a time. REQUIRES: TLS.
Connected ConnectEtcd(const Endpoint& endpoint, const Done& done);

}  // namespace whale::bench::deployed

#endif  // WHALE_BENCH_DEPLOYED_DRIVER_CONNECTION_H_
