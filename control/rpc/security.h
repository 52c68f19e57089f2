// Rules for gRPC between processes: files of certificates, tokens and their
// roles (plain values; credentials.h makes gRPC's credentials from them).
//
// Every endpoint asks for TLS with certificates on both sides and for a token.
// Without TLS it serves, and is talked to, on loopback only, or where plaintext
// is allowed explicitly.
//
// Thread-safety: plain values, pure functions.
#ifndef WHALE_CONTROL_RPC_SECURITY_H_
#define WHALE_CONTROL_RPC_SECURITY_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace whale::control {

class TokenSource;

// PEM files; all empty: no TLS.
struct TlsFiles {
  std::string ca;           // that signed the certificates of the others
  std::string certificate;  // own
  std::string key;

  bool empty() const {
    return ca.empty() && certificate.empty() && key.empty();
  }
};

// For callers.
struct ClientSecurity {
  TlsFiles tls;
  std::string token;
  bool allow_plaintext = false;  // beyond loopback
  // If set, calls carry its current token instead of `token`.
  std::shared_ptr<TokenSource> token_source;
};

// For servers.
struct ServerSecurity {
  TlsFiles tls;
  // One "ROLE TOKEN" per line, # begins a comment. Empty: the user of this
  // process, root and the members of `socket_group` may do everything; with
  // `allow_plaintext`, everybody.
  std::string tokens_file;
  std::string socket_group;
  bool allow_plaintext = false;  // beyond loopback
  // `tokens_file`, if the caller has opened it already.
  std::shared_ptr<TokenSource> token_source;
};

// Rights of a token. Each role has the rights of those before it, except that a
// server only reads.
enum class Role : uint8_t { kReadOnly, kReadWrite, kServer, kAdmin };
std::string_view RoleName(Role role);
bool Permits(Role has, Role needed);

// The tokens of a file by their text. Errors: kInvalidArgument names the line.
absl::StatusOr<std::map<std::string, Role>> ParseTokens(std::string_view text);

// What logs call each token of that file: the comment on its line, or else a
// fingerprint. A comment that is as long as a token may be one, so it counts
// only if the file also has the line "# name=COMMENT".
std::map<std::string, std::string> TokenNames(const std::string& text);

// Returns true if "host:port" is of this machine's loopback, by its text.
bool IsLoopback(std::string_view address);

// kInvalidArgument: plaintext where it is not allowed, or half of TLS; says
// what to give.
absl::Status CheckSecurity(const ClientSecurity& security,
                           std::string_view address);
// For all of them.
absl::Status CheckChannels(const ClientSecurity& security,
                           const std::vector<std::string>& addresses);
absl::Status CheckSecurity(const ServerSecurity& security,
                           std::string_view address);

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_SECURITY_H_
