// Reads and checks the PEM files of TLS, so that a mistake gets a message
// instead of a failed handshake.
//
// Thread-safety: plain values and functions without state.
#ifndef WHALE_CONTROL_RPC_TLS_FILES_H_
#define WHALE_CONTROL_RPC_TLS_FILES_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "control/rpc/security.h"
#include "fabric/tcp/tcp_fabric.h"

namespace whale::control {

// Certificates that were valid when they were checked.
struct Certificates {
  fabric::TcpTls pem;  // `ca` has only the valid CAs of the bundle
  absl::Time expiry;   // the earliest in the own chain
  // Of the CA that signed the own chain. If the bundle has no such CA, the
  // latest in the bundle.
  absl::Time ca_expiry;
  uint64_t ca_digest = 0;  // as in proto::ServerReport
};

// Returns the contents of a file of secrets or certificates. Errors: as
// ReadText; kInvalidArgument: the file is empty.
absl::StatusOr<std::string> ReadNonEmpty(const std::string& path);
absl::StatusOr<fabric::TcpTls> ReadTlsFiles(const TlsFiles& files);

// Checks `pem`, the contents of `files`. The result for these contents stays
// the same until `*recheck_at`, when a certificate becomes valid or expires.
// Errors: kInvalidArgument names the file and the cure.
absl::StatusOr<Certificates> CheckTlsFiles(const TlsFiles& files,
                                           const fabric::TcpTls& pem,
                                           absl::Time now,
                                           absl::Time* recheck_at);

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_TLS_FILES_H_
