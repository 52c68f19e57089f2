// gRPC's credentials for every channel and every server of this program, from
// files. New connections use renewed files (tls_source.h). Included by .cc
// files that use gRPC only.
//
// Thread-safety: ChannelMaker and Guard may be used from any thread.
#ifndef WHALE_CONTROL_RPC_CREDENTIALS_H_
#define WHALE_CONTROL_RPC_CREDENTIALS_H_

#include <grpcpp/grpcpp.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/clock.h"
#include "control/rpc/local_user.h"
#include "control/rpc/security.h"
#include "control/rpc/tls_source.h"
#include "fabric/tcp/tcp_fabric.h"

namespace whale::control {

class Channel;

// Does nothing with an empty token.
void AddToken(const std::string& token, grpc::ClientContext* context);
// Empty: the call has none.
std::string TokenOf(const grpc::ServerContextBase& context);
// Returns true if a call has failed for the caller's token or user.
bool IsRefusal(const grpc::Status& status);

// Opens channels and puts the token into calls.
class ChannelMaker {
 public:
  // Errors: kInvalidArgument: TLS files that cannot be read, do not fit
  // together or have expired.
  static absl::StatusOr<ChannelMaker> Create(const ClientSecurity& security);

  // Gives plaintext connections as much time as those with TLS.
  void AllowForSlowPeer() { has_slow_peer_ = true; }

  // For a single call, or for callbacks, whose threads keep polling. The
  // channel keeps the certificates of this moment.
  // Errors: kInvalidArgument: plaintext beyond loopback.
  absl::StatusOr<std::shared_ptr<grpc::Channel>> Open(
      const std::string& address) const;
  // For repeated blocking calls. Errors: as Open.
  absl::StatusOr<std::shared_ptr<Channel>> OpenLasting(
      const std::string& address) const;
  // The same. With TLS, callers of this process that start at about the same
  // time with the same certificates share a channel, and so one handshake.
  // Tokens belong to calls, so they may differ.
  absl::StatusOr<std::shared_ptr<Channel>> OpenShared(
      const std::string& address, absl::Time now = absl::Now()) const;
  void Authorize(grpc::ClientContext* context) const;
  // Those that Open would use now; null without TLS.
  std::shared_ptr<const Certificates> certificates() const;
  // Returns true if those are not the ones in the files, which are unusable.
  bool keeps_earlier_certificates() const;

 private:
  ClientSecurity security_;
  std::shared_ptr<TlsSource> source_;  // null: plaintext
  bool has_slow_peer_ = false;
};

// Credentials of a server to which every peer with a certificate may connect;
// plaintext without files. They must outlive the server.
// Errors: as ChannelMaker::Create.
absl::StatusOr<std::shared_ptr<grpc::ServerCredentials>> ServerCredentialsOf(
    const TlsFiles& tls);

// For the data path over TCP, which has the same certificates. Nothing without
// files. Errors: as ChannelMaker::Create.
absl::StatusOr<std::optional<fabric::TcpTls>> TcpTlsOf(const TlsFiles& tls);

// Decides who may call a server.
class Guard {
 public:
  // Errors: kInvalidArgument, as above, and a file of tokens that makes no
  // sense; checks `address` too, on which the server listens.
  static absl::StatusOr<Guard> Create(const ServerSecurity& security,
                                      const std::string& address);

  std::shared_ptr<grpc::ServerCredentials> credentials() const {
    return credentials_;
  }
  // The port that a listener on port 0 was given. Call it before anybody can
  // know that port.
  void SetPort(int port);
  // Checks that the caller has a token that permits `needed`, or without
  // tokens, that it runs as a user who may do everything. UNAUTHENTICATED: no
  // token, or an unknown one; PERMISSION_DENIED: of another role or user.
  grpc::Status Check(const grpc::ServerContextBase& context, Role needed) const;
  // The same for a token that was shown earlier; OK without tokens. It asks
  // neither the kernel nor the database of users.
  grpc::Status CheckToken(const std::string& token, Role needed) const;
  // The most that the caller may do. REQUIRES: Check was ok for some role.
  Role RoleOf(const grpc::ServerContextBase& context) const;
  // Null without tokens.
  TokenSource* tokens() const { return tokens_.get(); }

 private:
  grpc::Status CheckUser(const std::string& peer) const;

  std::shared_ptr<grpc::ServerCredentials> credentials_;
  std::string address_;     // HOST:PORT listened on
  bool everybody_ = false;  // may do everything
  TrustedUsers users_;
  std::shared_ptr<TokenSource> tokens_;  // null: the caller's user decides
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_CREDENTIALS_H_
