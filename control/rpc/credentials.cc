#include "control/rpc/credentials.h"

#include <openssl/bio.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "common/address.h"
#include "common/check.h"
#include "common/input_file.h"
#include "common/status_macros.h"
#include "control/rpc/channel.h"
#include "control/rpc/local_user.h"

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

// Takes as long wherever they differ, so that nobody finds a token letter by
// letter.
bool SameToken(std::string_view a, std::string_view b) {
  return a.size() == b.size() &&
         CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

absl::StatusOr<std::string> Contents(const std::string& path) {
  WHALE_ASSIGN_OR_RETURN(std::string text, ReadText(path));
  if (!text.empty()) return text;
  return absl::InvalidArgumentError(
      absl::StrCat("cannot read ", path, ": it is empty"));
}

// Finds mistakes that would otherwise only fail the handshake, without a
// reason.
absl::Status CheckCertificate(const std::string& path, const std::string& pem) {
  const std::unique_ptr<BIO, int (*)(BIO*)> bio(
      BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), BIO_free);
  const std::unique_ptr<X509, void (*)(X509*)> certificate(
      PEM_read_bio_X509(bio.get(), nullptr, nullptr, nullptr), X509_free);
  if (certificate == nullptr) {
    return absl::InvalidArgumentError(path + " holds no certificate (PEM)");
  }
  if (X509_cmp_current_time(X509_get0_notAfter(certificate.get())) < 0) {
    return absl::InvalidArgumentError(
        absl::StrCat("the certificate in ", path,
                     " has expired: renew it, signed by the same CA"));
  }
  if (X509_cmp_current_time(X509_get0_notBefore(certificate.get())) > 0) {
    return absl::InvalidArgumentError(
        absl::StrCat("the certificate in ", path,
                     " is not valid yet: check this machine's clock"));
  }
  return absl::OkStatus();
}

absl::Status CheckPair(const TlsFiles& files, const std::string& certificate,
                       const std::string& key) {
  const std::unique_ptr<BIO, int (*)(BIO*)> certificate_bio(
      BIO_new_mem_buf(certificate.data(), static_cast<int>(certificate.size())),
      BIO_free);
  const std::unique_ptr<BIO, int (*)(BIO*)> key_bio(
      BIO_new_mem_buf(key.data(), static_cast<int>(key.size())), BIO_free);
  const std::unique_ptr<X509, void (*)(X509*)> x509(
      PEM_read_bio_X509(certificate_bio.get(), nullptr, nullptr, nullptr),
      X509_free);
  const std::unique_ptr<EVP_PKEY, void (*)(EVP_PKEY*)> pkey(
      PEM_read_bio_PrivateKey(key_bio.get(), nullptr, nullptr, nullptr),
      EVP_PKEY_free);
  if (pkey == nullptr) {
    return absl::InvalidArgumentError(files.key +
                                      " holds no private key (PEM)");
  }
  if (X509_check_private_key(x509.get(), pkey.get()) == 1) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat(
      files.key, " is not the key of the certificate in ", files.certificate));
}

struct TlsTexts {
  std::string ca, certificate, key;
};

absl::StatusOr<TlsTexts> ReadTls(const TlsFiles& files) {
  TlsTexts texts;
  WHALE_ASSIGN_OR_RETURN(texts.ca, Contents(files.ca));
  WHALE_ASSIGN_OR_RETURN(texts.certificate, Contents(files.certificate));
  WHALE_ASSIGN_OR_RETURN(texts.key, Contents(files.key));
  WHALE_RETURN_IF_ERROR(CheckCertificate(files.ca, texts.ca));
  WHALE_RETURN_IF_ERROR(CheckCertificate(files.certificate, texts.certificate));
  WHALE_RETURN_IF_ERROR(CheckPair(files, texts.certificate, texts.key));
  return texts;
}

// Empty: none.
std::string TokenOf(const grpc::ServerContextBase& context) {
  const auto& metadata = context.client_metadata();
  const auto it = metadata.find(kHeader);
  if (it == metadata.end()) return "";
  const std::string_view value(it->second.data(), it->second.size());
  if (value.substr(0, kBearer.size()) != kBearer) return "";
  return std::string(value.substr(kBearer.size()));
}

}  // namespace

absl::StatusOr<ChannelMaker> ChannelMaker::Create(
    const ClientSecurity& security) {
  // gRPC ends the process over other bytes in a header.
  if (!std::all_of(security.token.begin(), security.token.end(),
                   absl::ascii_isgraph)) {
    return absl::InvalidArgumentError(
        "the token has characters that no token has; make one with openssl "
        "rand -hex 24");
  }
  ChannelMaker maker;
  maker.security_ = security;
  if (security.tls.empty()) {
    maker.credentials_ = grpc::InsecureChannelCredentials();
    return maker;
  }
  WHALE_RETURN_IF_ERROR(CheckSecurity(security, ""));
  WHALE_ASSIGN_OR_RETURN(TlsTexts texts, ReadTls(security.tls));
  maker.credentials_ =
      grpc::SslCredentials({std::move(texts.ca), std::move(texts.key),
                            std::move(texts.certificate)});
  return maker;
}

absl::StatusOr<std::shared_ptr<grpc::Channel>> ChannelMaker::Open(
    const std::string& address) const {
  WHALE_ASSIGN_OR_RETURN(const HostPort parsed, ParseHostPort(address));
  WHALE_RETURN_IF_ERROR(CheckSecurity(security_, address));
  return OpenChannel(parsed.Text(), credentials_,
                     security_.tls.empty() ? kConnectMs : kTlsConnectMs);
}

void ChannelMaker::Authorize(grpc::ClientContext* context) const {
  if (security_.token.empty()) return;
  context->AddMetadata(kHeader,
                       absl::StrCat(std::string(kBearer), security_.token));
}

absl::StatusOr<std::optional<fabric::TcpTls>> TcpTlsOf(const TlsFiles& tls) {
  if (tls.empty()) return std::nullopt;
  WHALE_ASSIGN_OR_RETURN(TlsTexts texts, ReadTls(tls));
  return fabric::TcpTls{.ca = std::move(texts.ca),
                        .certificate = std::move(texts.certificate),
                        .key = std::move(texts.key)};
}

absl::StatusOr<std::shared_ptr<grpc::ServerCredentials>> ServerCredentialsOf(
    const TlsFiles& tls) {
  if (tls.empty()) return grpc::InsecureServerCredentials();
  WHALE_ASSIGN_OR_RETURN(TlsTexts texts, ReadTls(tls));
  grpc::SslServerCredentialsOptions options(
      GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY);
  options.pem_root_certs = std::move(texts.ca);
  options.pem_key_cert_pairs.push_back(
      {std::move(texts.key), std::move(texts.certificate)});
  return grpc::SslServerCredentials(options);
}

absl::StatusOr<Guard> Guard::Create(const ServerSecurity& security,
                                    const std::string& address) {
  WHALE_RETURN_IF_ERROR(CheckSecurity(security, address));
  Guard guard;
  guard.address_ = address;
  if (!security.tokens_file.empty()) {
    WHALE_ASSIGN_OR_RETURN(const std::string text,
                           Contents(security.tokens_file));
    WHALE_ASSIGN_OR_RETURN(guard.tokens_, ParseTokens(text));
  }
  // Callers from anywhere may do everything, so users of this machine may, too.
  guard.everybody_ = guard.tokens_.empty() && security.allow_plaintext;
  WHALE_ASSIGN_OR_RETURN(guard.users_,
                         TrustedUsers::Create(security.socket_group));
  WHALE_ASSIGN_OR_RETURN(guard.credentials_, ServerCredentialsOf(security.tls));
  return guard;
}

const Role* Guard::Find(std::string_view token) const {
  const Role* found = nullptr;
  for (const auto& [known, role] : tokens_) {
    if (SameToken(known, token)) found = &role;
  }
  return found;
}

grpc::Status Guard::Check(const grpc::ServerContextBase& context,
                          Role needed) const {
  if (everybody_) return grpc::Status::OK;
  if (tokens_.empty()) return CheckUser(context.peer());
  const std::string token = TokenOf(context);
  if (token.empty()) {
    return grpc::Status(grpc::StatusCode::UNAUTHENTICATED,
                        "a token is needed: give --token-file");
  }
  const Role* const role = Find(token);
  if (role == nullptr) {
    return grpc::Status(grpc::StatusCode::UNAUTHENTICATED,
                        "the token is not known here: check --token-file "
                        "against the coordinator's --tokens");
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
  if (tokens_.empty()) return Role::kAdmin;
  const Role* const role = Find(TokenOf(context));
  return role == nullptr ? Role::kReadOnly : *role;
}

}  // namespace whale::control
