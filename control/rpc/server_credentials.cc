#include "control/rpc/server_credentials.h"

#include <grpc/grpc.h>
#include <grpc/grpc_security.h>

#include <string>
#include <type_traits>
#include <utility>

#include "common/check.h"

#if __has_include(<grpc/credentials.h>)
#include <grpc/credentials.h>
#endif

namespace whale::control {
namespace {

// Uses gRPC's C interface. The C++ interface has only experimental providers,
// and in 1.51 only one that applies files unchecked.
class CertificateFetcher {
 public:
  explicit CertificateFetcher(std::shared_ptr<TlsSource> source)
      : source_(std::move(source)) {}

  grpc_server_credentials* NewCredentials() {
    return grpc_ssl_server_credentials_create_with_options(
        grpc_ssl_server_credentials_create_options_using_config_fetcher(
            GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY, &Fetch,
            this));
  }

 private:
  // gRPC calls this before each handshake, one call at a time for a port.
  static grpc_ssl_certificate_config_reload_status Fetch(
      void* context, grpc_ssl_server_certificate_config** config) {
    auto* const self = static_cast<CertificateFetcher*>(context);
    std::shared_ptr<const Certificates> current = self->source_->Current();
    if (current == self->in_use_) {
      return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_UNCHANGED;
    }
    const fabric::TcpTls& pem = current->pem;
    const grpc_ssl_pem_key_cert_pair own{pem.key.c_str(),
                                         pem.certificate.c_str()};
    *config =
        grpc_ssl_server_certificate_config_create(pem.ca.c_str(), &own, 1);
    self->in_use_ = std::move(current);
    return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_NEW;
  }

  const std::shared_ptr<TlsSource> source_;
  std::shared_ptr<const Certificates> in_use_;
};

// Owns credentials of the C interface. Current gRPC has a constructor for that.
template <typename Base, bool = std::is_abstract_v<Base>>
class WrappedCredentials : public Base {
 public:
  explicit WrappedCredentials(grpc_server_credentials* credentials)
      : Base(credentials) {}
};

template <typename Base>
class WrappedCredentials<Base, true> : public Base {
 public:
  explicit WrappedCredentials(grpc_server_credentials* credentials)
      : credentials_(credentials) {}
  ~WrappedCredentials() override {
    grpc_server_credentials_release(credentials_);
  }

  void SetAuthMetadataProcessor(
      const std::shared_ptr<grpc::AuthMetadataProcessor>& /*unused*/) override {
    WHALE_CHECK_MSG(false, "Guard checks the callers");
  }

 private:
  int AddPortToServer(const std::string& address,
                      grpc_server* server) override {
    return grpc_server_add_http2_port(server, address.c_str(), credentials_);
  }

  grpc_server_credentials* const credentials_;
};

struct RenewedServerCredentials {
  explicit RenewedServerCredentials(std::shared_ptr<TlsSource> source)
      : fetcher(std::move(source)), wrapped(fetcher.NewCredentials()) {}

  CertificateFetcher fetcher;
  WrappedCredentials<grpc::ServerCredentials> wrapped;
};

}  // namespace

std::shared_ptr<grpc::ServerCredentials> TlsServerCredentials(
    std::shared_ptr<TlsSource> source) {
  const auto owner =
      std::make_shared<RenewedServerCredentials>(std::move(source));
  return {owner, &owner->wrapped};
}

}  // namespace whale::control
