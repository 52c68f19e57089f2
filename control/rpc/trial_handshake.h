// TLS handshakes between two ends in this process, with the libraries and the
// settings of real connections. Nothing is sent over a network.
//
// Thread-safety: from any thread. A handshake blocks for some milliseconds.
#ifndef WHALE_CONTROL_RPC_TRIAL_HANDSHAKE_H_
#define WHALE_CONTROL_RPC_TRIAL_HANDSHAKE_H_

#include <string>

#include "absl/status/status.h"
#include "fabric/tcp/tcp_fabric.h"

namespace whale::control {

inline constexpr char kTrialPeerName[] = "peer.whale.invalid";

// Returns a new key, and a self-signed certificate for kTrialPeerName that
// permits all usages. `ca` is empty.
fabric::TcpTls MakeTrialPeer();

// Both return OK if each end accepts the other's certificate, and the server's
// is for `host`. An error has the library's reason.
absl::Status TryGnuTlsHandshake(const fabric::TcpTls& client,
                                const fabric::TcpTls& server,
                                const std::string& host);
absl::Status TryGrpcHandshake(const fabric::TcpTls& client,
                              const fabric::TcpTls& server,
                              const std::string& host);

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_TRIAL_HANDSHAKE_H_
