// GnuTLS's form of a CA, a certificate and its key, loaded once per process.
//
// Loading makes and checks a signature, which is much of a new client's cost.
// Sessions only read the result, so threads may share it.
//
// Thread-safety: from any thread.
#ifndef WHALE_FABRIC_TCP_TLS_CREDENTIALS_H_
#define WHALE_FABRIC_TCP_TLS_CREDENTIALS_H_

#include <gnutls/gnutls.h>

#include <memory>
#include <string>

#include "fabric/tcp/tcp_fabric.h"

namespace whale::fabric::tcp {

using Credentials = std::shared_ptr<gnutls_certificate_credentials_st>;

inline gnutls_datum_t DatumOf(const std::string& text) {
  return {reinterpret_cast<unsigned char*>(const_cast<char*>(text.data())),
          static_cast<unsigned>(text.size())};
}

// All who pass the same three texts get the same object, while one of them has
// it. Returns an error of GnuTLS, which is negative, and then changes nothing.
int LoadCredentials(const TcpTls& pem, Credentials* credentials);

}  // namespace whale::fabric::tcp

#endif  // WHALE_FABRIC_TCP_TLS_CREDENTIALS_H_
