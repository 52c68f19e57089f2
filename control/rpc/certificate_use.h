// Finds out whether peers would accept a process's certificate for what the
// process does with it.
//
// Open connections outlive a renewal, so a certificate that nobody accepts may
// cause its outage only at a restart, weeks later. The check assumes that peers
// trust the same CAs as this process. That is not so in every set-up, so a
// fault alone never keeps a process from starting.
//
// Thread-safety: plain values and a function without state.
#ifndef WHALE_CONTROL_RPC_CERTIFICATE_USE_H_
#define WHALE_CONTROL_RPC_CERTIFICATE_USE_H_

#include <map>
#include <set>
#include <string>

#include "control/rpc/security.h"
#include "fabric/tcp/tcp_fabric.h"

namespace whale::control {

struct CertificateUse {
  bool calls = false;   // it opens TLS connections
  bool serves = false;  // it accepts them
  // Names or IP addresses by which it tells others to reach it.
  std::set<std::string> hosts = {};

  bool operator==(const CertificateUse&) const = default;
};

// Maps what a fault concerns ("chain", a usage or a host) to its cause and fix.
using CertificateFaults = std::map<std::string, std::string>;

// `pem` is the contents of `files`. Dates are left to CheckTlsFiles.
// REQUIRES: CheckTlsFiles has accepted `pem.certificate`.
CertificateFaults FaultsOf(const TlsFiles& files, const fabric::TcpTls& pem,
                           const CertificateUse& use);

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_CERTIFICATE_USE_H_
