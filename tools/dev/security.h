// Certificates and tokens of `whale dev --tls`: a certificate authority, one
// certificate for all processes and clients of the cluster, and a token for
// each role. The openssl program makes the certificates.
//
// Thread-safety: none.
#ifndef WHALE_TOOLS_DEV_SECURITY_H_
#define WHALE_TOOLS_DEV_SECURITY_H_

#include <string>
#include <vector>

#include "absl/status/status.h"

namespace whale::tools {

class DevSecurity {
 public:
  // Keeps everything in `folder`.
  explicit DevSecurity(std::string folder) : folder_(std::move(folder)) {}

  // Makes what is not there yet; private to the user. kUnavailable: openssl is
  // not installed, or says why not.
  absl::Status Make() const;

  std::vector<std::string> CoordinatorArguments() const;
  std::vector<std::string> ServerArguments() const;
  std::vector<std::string> AdminArguments() const;
  // The gateway has no token: its clients have theirs.
  std::vector<std::string> GatewayArguments() const;
  // Environment of clients of a role, "WHALE_TLS_CA=..".
  std::vector<std::string> ClientEnvironment(const std::string& role) const;

 private:
  std::string Path(const std::string& name) const {
    return folder_ + "/" + name;
  }
  absl::Status MakeCertificates() const;
  absl::Status MakeTokens() const;

  const std::string folder_;
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_DEV_SECURITY_H_
