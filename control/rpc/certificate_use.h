// Finds out by trial handshakes whether peers would accept a process's
// certificate for what the process does with it.
//
// Open connections outlive a renewal, so a certificate that nobody accepts may
// cause its outage only at a restart, weeks later. The trials assume that peers
// trust the same CAs as this process. That is not so in every set-up, so a
// fault alone never keeps a process from starting.
//
// Thread-safety: plain values and functions without state. The functions block
// for some milliseconds for each handshake.
#ifndef WHALE_CONTROL_RPC_CERTIFICATE_USE_H_
#define WHALE_CONTROL_RPC_CERTIFICATE_USE_H_

#include <set>
#include <string>

#include "absl/status/status.h"
#include "control/rpc/security.h"
#include "fabric/tcp/tcp_fabric.h"

namespace whale::control {

struct CertificateUse {
  bool calls = false;   // it opens TLS connections
  bool serves = false;  // it accepts them
  // Names or IP addresses by which it tells others to reach it.
  std::set<std::string> hosts = {};
  // Those at which it listens. Peers may use them, if the certificate has them.
  std::set<std::string> listening_hosts = {};

  bool operator==(const CertificateUse&) const = default;
};

// Returns the cause and the fix of each fault. `pem` is the contents of
// `files`. REQUIRES: CheckTlsFiles has accepted `pem`.
std::set<std::string> FaultsOf(const TlsFiles& files, const fabric::TcpTls& pem,
                               const CertificateUse& use);

// Fails if a peer that accepts `current` would refuse `next`. If the process
// serves other machines and `use.hosts` is empty, peers may use any name of
// `current`. REQUIRES: as FaultsOf, for both. Errors: kInvalidArgument.
absl::Status CheckRenewal(const TlsFiles& files, const fabric::TcpTls& current,
                          const fabric::TcpTls& next, CertificateUse use);

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_CERTIFICATE_USE_H_
