// TLS 1.3 over the sockets of a tcp fabric, with certificates on both sides.
//
// GnuTLS takes less time per record than OpenSSL 3.0
// (docs/internals/decisions.md).
//
// A stream keeps the certificates with which it began (TcpTls::renewed).
//
// Thread-safety: none. Ownership: the context outlives its streams.
#ifndef WHALE_FABRIC_TCP_TLS_H_
#define WHALE_FABRIC_TCP_TLS_H_

#include <gnutls/gnutls.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "common/file_descriptor.h"
#include "fabric/tcp/stream.h"
#include "fabric/tcp/tcp_fabric.h"

namespace whale::fabric::tcp {

class TlsContext {
 public:
  // Errors: kInvalidArgument (certificates that GnuTLS does not take).
  static absl::StatusOr<std::unique_ptr<TlsContext>> Create(
      const TcpTls& certificates);
  ~TlsContext();
  TlsContext(const TlsContext&) = delete;
  TlsContext& operator=(const TlsContext&) = delete;

  // The handshake goes on in Receive and Send. The peer's certificate must be
  // for `host`, a name or an IP address. `limit`: as for MakePlainStream.
  // Null: no memory.
  std::unique_ptr<Stream> Connect(FileDescriptor socket,
                                  const std::string& host,
                                  const std::function<size_t(size_t)>* limit);
  // For a socket that was accepted. The peer needs a certificate for any name.
  std::unique_ptr<Stream> Accept(FileDescriptor socket,
                                 const std::function<size_t(size_t)>* limit);
  // Later calls of Accept ask for no certificate. The stream's owner must
  // authenticate the peer.
  void WaiveClientCertificates() { waives_client_certificates_ = true; }

 private:
  TlsContext() = default;
  void LoadRenewed();
  // `host`: as for Connect. Nothing: this end is the server.
  std::unique_ptr<Stream> Wrap(std::unique_ptr<Stream> socket,
                               std::optional<std::string> host);

  gnutls_priority_t priorities_ = nullptr;
  std::shared_ptr<gnutls_certificate_credentials_st> credentials_;
  std::function<std::shared_ptr<const TcpTls>()> renewed_;
  std::shared_ptr<const TcpTls> last_renewed_;
  bool waives_client_certificates_ = false;
};

}  // namespace whale::fabric::tcp

#endif  // WHALE_FABRIC_TCP_TLS_H_
