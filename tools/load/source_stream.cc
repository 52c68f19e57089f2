#include "tools/load/source_stream.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/x509_vfy.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/input_file.h"
#include "common/status_macros.h"
#include "common/units.h"

namespace whale::tools {
namespace {

using TlsContext = std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)>;

// OpenSSL takes lengths as int.
int ChunkOf(size_t bytes) {
  return static_cast<int>(std::min<size_t>(bytes, kMiB));
}

const char* TlsReason() {
  const char* const reason = ERR_reason_error_string(ERR_peek_error());
  return reason != nullptr ? reason : "unknown error";
}

absl::Status BadPem(const char* flag, const std::string& file) {
  WHALE_RETURN_IF_ERROR(CheckSecretPath(flag, file));
  const absl::StatusOr<InputFile> opened = InputFile::Open(file);
  return absl::InvalidArgumentError(
      opened.ok()
          ? absl::StrCat(flag, " ", file, " cannot be used: ", TlsReason(),
                         "; give a PEM file without a passphrase")
          : absl::StrCat(flag, ": ", opened.status().message()));
}

absl::Status LoadPemFiles(const SourceOptions& options, SSL_CTX* context) {
  // By default, OpenSSL would ask the terminal for a passphrase.
  SSL_CTX_set_default_passwd_cb(context,
                                [](char*, int, int, void*) { return 0; });
  if (options.ca_file.empty()) {
    SSL_CTX_set_default_verify_paths(context);
  } else if (SSL_CTX_load_verify_locations(context, options.ca_file.c_str(),
                                           nullptr) != 1) {
    return BadPem("--source-ca", options.ca_file);
  }
  if (options.certificate_file.empty() != options.key_file.empty()) {
    return absl::InvalidArgumentError(
        "give both --source-cert and --source-key, or neither");
  }
  if (options.key_file.empty()) return absl::OkStatus();
  if (SSL_CTX_use_certificate_chain_file(
          context, options.certificate_file.c_str()) != 1) {
    return BadPem("--source-cert", options.certificate_file);
  }
  if (SSL_CTX_use_PrivateKey_file(context, options.key_file.c_str(),
                                  SSL_FILETYPE_PEM) != 1 ||
      SSL_CTX_check_private_key(context) != 1) {
    return BadPem("--source-key", options.key_file);
  }
  return absl::OkStatus();
}

absl::Status ConnectionBroke(int error) {
  return absl::AbortedError(error == 0 ? "the peer closed the connection"
                                       : absl::StrCat("the connection broke: ",
                                                      std::strerror(error)));
}

bool IsNameMismatch(int64_t error) {
  return error == X509_V_ERR_HOSTNAME_MISMATCH ||
         error == X509_V_ERR_IP_ADDRESS_MISMATCH;
}

// OpenSSL calls it for each finding, so all its other checks still count.
int AcceptClusterHost(int is_valid, X509_STORE_CTX* store) {
  if (is_valid == 1 || !IsNameMismatch(X509_STORE_CTX_get_error(store)))
    return is_valid;
  const auto* tls = static_cast<const SSL*>(
      X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()));
  const auto* host = static_cast<const std::string*>(SSL_get_app_data(tls));
  if (X509_check_host(X509_STORE_CTX_get0_cert(store), host->data(),
                      host->size(), /*flags=*/0, nullptr) != 1) {
    return 0;
  }
  X509_STORE_CTX_set_error(store, X509_V_OK);
  return 1;
}

absl::Status TlsFailure(const SSL* tls) {
  if (const auto result = SSL_get_verify_result(tls); result != X509_V_OK) {
    const bool is_name = IsNameMismatch(result);
    return absl::UnauthenticatedError(absl::StrCat(
        "its certificate is not accepted: ",
        X509_verify_cert_error_string(result),
        is_name ? "; put a host in the URL that the certificate names"
                : "; give the CA that signed it with --source-ca, or renew "
                  "it if it has expired"));
  }
  if (ERR_GET_REASON(ERR_peek_error()) >= SSL_AD_REASON_OFFSET) {
    return absl::UnauthenticatedError(absl::StrCat(
        "it refused TLS: ", TlsReason(),
        "; give a certificate that it accepts with --source-cert and "
        "--source-key"));
  }
  return absl::AbortedError(absl::StrCat("TLS failed: ", TlsReason()));
}

}  // namespace

absl::Status SourceStream::Connect(const HostPort& address, bool has_tls) {
  if (has_tls) WHALE_RETURN_IF_ERROR(PrepareTls(address.host));
  WHALE_ASSIGN_OR_RETURN(const std::vector<SocketAddress> candidates,
                         ResolveAddress(address));
  absl::Status status;
  for (const SocketAddress& candidate : candidates) {
    status = ConnectTo(candidate);
    if (status.ok()) return has_tls ? Handshake() : status;
    if (absl::IsCancelled(status)) return status;
  }
  return absl::UnavailableError(
      absl::StrCat("cannot connect: ", status.message(),
                   "; check that Redis listens at this host and port"));
}

absl::Status SourceStream::ConnectTo(const SocketAddress& address) {
  socket_ = FileDescriptor(
      socket(address.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!socket_.valid() ||
      (connect(socket_.get(), address.get(), address.length_bytes) != 0 &&
       errno != EINPROGRESS)) {
    return absl::UnavailableError(std::strerror(errno));
  }
  WHALE_RETURN_IF_ERROR(Await(POLLOUT));
  int error = 0;
  socklen_t length = sizeof(error);
  getsockopt(socket_.get(), SOL_SOCKET, SO_ERROR, &error, &length);
  if (error != 0) return absl::UnavailableError(std::strerror(error));
  const int on = 1;
  setsockopt(socket_.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
  return absl::OkStatus();
}

absl::Status SourceStream::PrepareTls(const std::string& host) {
  ERR_clear_error();
  const TlsContext context(SSL_CTX_new(TLS_client_method()), &SSL_CTX_free);
  if (context == nullptr) return absl::InternalError(TlsReason());
  SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION);
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
  WHALE_RETURN_IF_ERROR(LoadPemFiles(options_, context.get()));
  tls_.reset(SSL_new(context.get()));
  if (tls_ == nullptr) return absl::InternalError(TlsReason());
  if (!options_.cluster_host.empty()) {
    SSL_set_app_data(tls_.get(), &options_.cluster_host);
    SSL_set_verify(tls_.get(), SSL_VERIFY_PEER, AcceptClusterHost);
  }
  const bool is_ip = X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(tls_.get()),
                                                   host.c_str()) == 1;
  if (!is_ip && (SSL_set1_host(tls_.get(), host.c_str()) != 1 ||
                 SSL_set_tlsext_host_name(tls_.get(), host.c_str()) != 1)) {
    return absl::InvalidArgumentError("TLS does not take this name of a host");
  }
  return absl::OkStatus();
}

absl::Status SourceStream::Handshake() {
  SSL_set_fd(tls_.get(), socket_.get());
  while (true) {
    ERR_clear_error();
    errno = 0;
    const int result = SSL_connect(tls_.get());
    if (result == 1) return absl::OkStatus();
    absl::Status status = AwaitRetry(result, POLLIN);
    if (absl::IsAborted(status) || absl::IsDeadlineExceeded(status)) {
      return absl::UnavailableError(
          absl::StrCat("no TLS handshake: ", status.message(),
                       "; if this port has no TLS, write redis://"));
    }
    WHALE_RETURN_IF_ERROR(status);
  }
}

absl::Status SourceStream::Write(std::string_view bytes) {
  while (!bytes.empty()) {
    ERR_clear_error();
    errno = 0;
    const int chunk = ChunkOf(bytes.size());
    const int sent =
        tls_ ? SSL_write(tls_.get(), bytes.data(), chunk)
             : static_cast<int>(write(socket_.get(), bytes.data(), chunk));
    if (sent > 0) {
      bytes.remove_prefix(sent);
    } else {
      WHALE_RETURN_IF_ERROR(AwaitRetry(sent, POLLOUT));
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<size_t> SourceStream::Read(char* to, size_t max_bytes) {
  WHALE_RETURN_IF_ERROR(options_.on_turn());
  while (true) {
    ERR_clear_error();
    errno = 0;
    const int got =
        tls_ ? SSL_read(tls_.get(), to, ChunkOf(max_bytes))
             : static_cast<int>(read(socket_.get(), to, ChunkOf(max_bytes)));
    if (got > 0) return static_cast<size_t>(got);
    WHALE_RETURN_IF_ERROR(AwaitRetry(got, POLLIN));
  }
}

absl::Status SourceStream::AwaitRetry(int result, int events) {
  const int error = errno;
  if (tls_ == nullptr) {
    return error == EAGAIN || error == EINTR ? Await(events)
                                             : ConnectionBroke(error);
  }
  switch (SSL_get_error(tls_.get(), result)) {
    case SSL_ERROR_WANT_READ:
      return Await(POLLIN);
    case SSL_ERROR_WANT_WRITE:
      return Await(POLLOUT);
    case SSL_ERROR_SSL:
      return TlsFailure(tls_.get());
    default:
      return ConnectionBroke(error);
  }
}

absl::Status SourceStream::Await(int events) {
  const absl::Time deadline = absl::Now() + options_.timeout;
  pollfd source{.fd = socket_.get(),
                .events = static_cast<decltype(pollfd::events)>(events)};
  while (poll(&source, 1, /*timeout=*/1) <= 0) {
    if (absl::Now() >= deadline) {
      return absl::DeadlineExceededError(absl::StrCat(
          "nothing came for ", absl::FormatDuration(options_.timeout),
          " (--source-timeout)"));
    }
    WHALE_RETURN_IF_ERROR(options_.on_turn());
  }
  return absl::OkStatus();
}

}  // namespace whale::tools
