#include "control/rpc/credentials.h"

#include <openssl/crypto.h>
#include <unistd.h>

#include <algorithm>
#include <map>
#include <mutex>
#include <string_view>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/address.h"
#include "common/check.h"
#include "common/name_cache.h"
#include "common/status_macros.h"
#include "control/rpc/channel.h"
#include "control/rpc/local_user.h"
#include "control/rpc/server_credentials.h"
#include "control/rpc/server_limits.h"
#include "control/rpc/token_source.h"

namespace whale::control {
namespace {

constexpr char kHeader[] = "authorization";
constexpr std::string_view kBearer = "Bearer ";

// By default OpenSSL frees the state of all threads in exit(). gRPC does not
// join all its threads, and a thread that ends at that moment frees its state
// a second time (https://github.com/grpc/grpc/issues/38539). Only the first
// use of OpenSSL in a process can turn the clean-up off, so this runs before
// main().
[[maybe_unused]] const int kKeepOpenSslAtExit =
    OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);

// `certificates`: null for plaintext.
std::shared_ptr<grpc::Channel> OpenTarget(
    const std::string& target, const Certificates* certificates,
    bool has_slow_peer, const grpc::ChannelArguments& arguments) {
  if (certificates == nullptr) {
    return OpenChannel(target, grpc::InsecureChannelCredentials(),
                       has_slow_peer ? kTlsConnectMs : kConnectMs, arguments);
  }
  const fabric::TcpTls& pem = certificates->pem;
  return OpenChannel(target,
                     grpc::SslCredentials({pem.ca, pem.key, pem.certificate}),
                     kTlsConnectMs, arguments);
}

// Returns gRPC's target for the addresses of a name; empty: none is known. A
// target has one family, so beside IPv6, IPv4 addresses are mapped into that.
std::string KeptTarget(const HostPort& name) {
  if (!NeedsNameServer(name.host)) return "";
  const KnownName known = NameCache::Shared().Await(name, absl::ZeroDuration());
  const bool has_ipv6 =
      std::ranges::count(known.addresses, AF_INET6, &SocketAddress::family) > 0;
  std::string target;
  for (const SocketAddress& address : known.addresses) {
    HostPort ip = address.Numeric();
    if (has_ipv6 && address.family() == AF_INET) ip.host.insert(0, "::ffff:");
    const char* const scheme = has_ipv6 ? "ipv6:" : "ipv4:";
    absl::StrAppend(&target, target.empty() ? scheme : ",", ip.Text());
  }
  return target;
}

// Each user may have a few calls that wait for a new map.
constexpr int kMaxChannelUsers = kMostCallsOfAConnection / 4;
// After that, the peer may be gone unnoticed, or may not trust the certificate
// any more. A new client must find that out with a connection of its own.
constexpr absl::Duration kTimeToJoinChannel = absl::Seconds(5);

struct YoungChannels {
  // Without tokens, a coordinator admits the user who owns the socket. A forked
  // process must not use its parent's.
  using Name = std::tuple<std::string, uid_t, pid_t, const Certificates*>;
  struct Entry {
    std::weak_ptr<Channel> channel;
    // Renewed ones may get the address of those in the name.
    std::weak_ptr<const Certificates> certificates;
    absl::Time opened;
  };

  std::mutex mutex;
  std::map<Name, Entry> by_name;
};

}  // namespace

void AddToken(const std::string& token, grpc::ClientContext* context) {
  if (token.empty()) return;
  context->AddMetadata(kHeader, absl::StrCat(std::string(kBearer), token));
}

std::string TokenOf(const grpc::ServerContextBase& context) {
  const auto& metadata = context.client_metadata();
  const auto it = metadata.find(kHeader);
  if (it == metadata.end()) return "";
  const std::string_view value(it->second.data(), it->second.size());
  if (value.substr(0, kBearer.size()) != kBearer) return "";
  return std::string(value.substr(kBearer.size()));
}

bool IsRefusal(const grpc::Status& status) {
  return status.error_code() == grpc::StatusCode::UNAUTHENTICATED ||
         status.error_code() == grpc::StatusCode::PERMISSION_DENIED;
}

absl::StatusOr<ChannelMaker> ChannelMaker::Create(
    const ClientSecurity& security) {
  WHALE_RETURN_IF_ERROR(CheckTokenCharacters(security.token));
  ChannelMaker maker;
  maker.security_ = security;
  if (security.tls.empty()) return maker;
  WHALE_RETURN_IF_ERROR(CheckSecurity(security, ""));
  WHALE_ASSIGN_OR_RETURN(maker.source_, TlsSource::Open(security.tls));
  maker.source_->AddUse({.calls = true});
  return maker;
}

absl::StatusOr<std::shared_ptr<grpc::Channel>> ChannelMaker::Open(
    const std::string& address) const {
  WHALE_ASSIGN_OR_RETURN(const HostPort parsed, ParseHostPort(address));
  WHALE_RETURN_IF_ERROR(CheckSecurity(security_, address));
  return OpenTarget(parsed.Text(), certificates().get(), has_slow_peer_, {});
}

std::shared_ptr<const Certificates> ChannelMaker::certificates() const {
  return source_ == nullptr ? nullptr : source_->Current();
}

bool ChannelMaker::keeps_earlier_certificates() const {
  return source_ != nullptr && !source_->problem().ok();
}

absl::StatusOr<std::shared_ptr<Channel>> ChannelMaker::OpenLasting(
    const std::string& address) const {
  WHALE_ASSIGN_OR_RETURN(const HostPort name, ParseHostPort(address));
  WHALE_RETURN_IF_ERROR(CheckSecurity(security_, address));
  return std::make_shared<Channel>([maker = *this, name] {
    // gRPC's own lookup ends with its channel, which is replaced after each
    // failure. So it serves only until this process has resolved the name.
    const std::string kept = KeptTarget(name);
    return OpenTarget(
        kept.empty() ? name.Text() : kept, maker.certificates().get(),
        maker.has_slow_peer_,
        kept.empty() ? grpc::ChannelArguments() : ArgumentsForName(name));
  });
}

absl::StatusOr<std::shared_ptr<Channel>> ChannelMaker::OpenShared(
    const std::string& address, absl::Time now) const {
  static auto* const young = new YoungChannels;
  const std::shared_ptr<const Certificates> current = certificates();
  if (current == nullptr) return OpenLasting(address);
  WHALE_RETURN_IF_ERROR(CheckSecurity(security_, address));
  const std::lock_guard lock(young->mutex);
  std::erase_if(young->by_name, [now](const auto& named) {
    return named.second.certificates.expired() ||
           absl::AbsDuration(now - named.second.opened) > kTimeToJoinChannel;
  });
  YoungChannels::Entry& entry =
      young->by_name[{address, geteuid(), getpid(), current.get()}];
  std::shared_ptr<Channel> channel = entry.channel.lock();
  if (channel == nullptr || channel.use_count() > kMaxChannelUsers) {
    WHALE_ASSIGN_OR_RETURN(channel, OpenLasting(address));
    entry = {channel, current, now};
  }
  return channel;
}

void ChannelMaker::Authorize(grpc::ClientContext* context) const {
  AddToken(security_.token_source == nullptr
               ? security_.token
               : security_.token_source->Presented(),
           context);
}

absl::StatusOr<std::optional<fabric::TcpTls>> TcpTlsOf(const TlsFiles& tls) {
  if (tls.empty()) return std::nullopt;
  WHALE_ASSIGN_OR_RETURN(const auto source, TlsSource::Open(tls));
  fabric::TcpTls first = source->Current()->pem;
  first.renewed = [source] {
    const std::shared_ptr<const Certificates> current = source->Current();
    return std::shared_ptr<const fabric::TcpTls>(current, &current->pem);
  };
  return first;
}

absl::StatusOr<std::shared_ptr<grpc::ServerCredentials>> ServerCredentialsOf(
    const TlsFiles& tls) {
  if (tls.empty()) return grpc::InsecureServerCredentials();
  WHALE_ASSIGN_OR_RETURN(auto source, TlsSource::Open(tls));
  source->AddUse({.serves = true});
  return TlsServerCredentials(std::move(source));
}

absl::StatusOr<Guard> Guard::Create(const ServerSecurity& security,
                                    const std::string& address) {
  WHALE_RETURN_IF_ERROR(CheckSecurity(security, address));
  Guard guard;
  guard.address_ = address;
  guard.tokens_ = security.token_source;
  if (guard.tokens_ == nullptr && !security.tokens_file.empty()) {
    WHALE_ASSIGN_OR_RETURN(
        guard.tokens_,
        TokenSource::Open(TokenSource::Kind::kList, security.tokens_file));
  }
  // Callers from anywhere may do everything, so users of this machine may, too.
  guard.everybody_ = guard.tokens_ == nullptr && security.allow_plaintext;
  WHALE_ASSIGN_OR_RETURN(guard.users_,
                         TrustedUsers::Create(security.socket_group));
  WHALE_ASSIGN_OR_RETURN(guard.credentials_, ServerCredentialsOf(security.tls));
  return guard;
}

grpc::Status Guard::Check(const grpc::ServerContextBase& context,
                          Role needed) const {
  if (everybody_) return grpc::Status::OK;
  if (tokens_ == nullptr) return CheckUser(context.peer());
  return CheckToken(TokenOf(context), needed);
}

grpc::Status Guard::CheckToken(const std::string& token, Role needed) const {
  if (tokens_ == nullptr) return grpc::Status::OK;
  if (token.empty()) {
    return grpc::Status(grpc::StatusCode::UNAUTHENTICATED,
                        "a token is needed, and none was given");
  }
  const std::optional<Role> role = tokens_->RoleOf(token);
  if (!role) {
    return grpc::Status(grpc::StatusCode::UNAUTHENTICATED,
                        "the token is not known here");
  }
  if (Permits(*role, needed)) return grpc::Status::OK;
  return grpc::Status(
      grpc::StatusCode::PERMISSION_DENIED,
      absl::StrCat("this needs the role ", std::string(RoleName(needed)),
                   "; the token's is ", std::string(RoleName(*role))));
}

grpc::Status Guard::CheckUser(const std::string& peer) const {
  const absl::Status status = users_.Check(peer, address_);
  return grpc::Status(static_cast<grpc::StatusCode>(status.code()),
                      std::string(status.message()));
}

void Guard::SetPort(int port) {
  absl::StatusOr<HostPort> address = ParseHostPort(address_, /*least_port=*/0);
  WHALE_CHECK(address.ok());  // CheckSecurity has read it before
  address->port = static_cast<uint16_t>(port);
  address_ = address->Text();
}

Role Guard::RoleOf(const grpc::ServerContextBase& context) const {
  if (tokens_ == nullptr) return Role::kAdmin;
  return tokens_->RoleOf(TokenOf(context)).value_or(Role::kReadOnly);
}

}  // namespace whale::control
