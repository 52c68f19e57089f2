// The flags that say who somebody is and what it may do: certificates, tokens,
// plaintext.
//
// Thread-safety: as Options.
#ifndef WHALE_TOOLS_OPTIONS_SECURITY_FLAGS_H_
#define WHALE_TOOLS_OPTIONS_SECURITY_FLAGS_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "control/rpc/security.h"
#include "tools/options/options.h"

namespace whale::tools {

struct SecurityFlags {
  control::TlsFiles tls;
  std::string token_file;
  bool allow_plaintext = false;
};

void AddTlsFlags(Options* options, control::TlsFiles* tls);
void AddSecurityFlags(Options* options, SecurityFlags* flags);
// kInvalidArgument: the token's file cannot be read.
absl::StatusOr<control::ClientSecurity> ClientSecurityOf(
    const SecurityFlags& flags);

void AddServerSecurityFlags(Options* options,
                            control::ServerSecurity* security);
// For coordinators and servers.
void AddSocketGroupFlag(Options* options, std::string* group);
// See CoordinatorServerOptions::key_life.
void AddKeyLifeFlag(Options* options, absl::Duration* life);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_OPTIONS_SECURITY_FLAGS_H_
