#include "control/rpc/certificate_use.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <memory>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "common/check.h"

namespace whale::control {
namespace {

struct FreeStack {
  void operator()(STACK_OF(X509) * stack) const {
    sk_X509_pop_free(stack, X509_free);
  }
};
using Stack = std::unique_ptr<STACK_OF(X509), FreeStack>;

Stack CertificatesIn(const std::string& pem) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> bio(
      BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), BIO_free);
  Stack stack(sk_X509_new_null());
  while (X509* x509 =
             PEM_read_bio_X509_AUX(bio.get(), nullptr, nullptr, nullptr)) {
    sk_X509_push(stack.get(), x509);
  }
  return stack;
}

// Returns OpenSSL's reason, or X509_V_OK.
int VerifyChain(const Stack& chain, const Stack& cas) {
  const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> context(
      X509_STORE_CTX_new(), X509_STORE_CTX_free);
  WHALE_CHECK(X509_STORE_CTX_init(context.get(), nullptr,
                                  sk_X509_value(chain.get(), 0),
                                  chain.get()) == 1);
  X509_STORE_CTX_set0_trusted_stack(context.get(), cas.get());
  X509_STORE_CTX_set_flags(context.get(), X509_V_FLAG_NO_CHECK_TIME);
  X509_verify_cert(context.get());
  return X509_STORE_CTX_get_error(context.get());
}

// An intermediate CA can limit the usages of what it signs.
bool Permits(const Stack& chain, int purpose) {
  for (int i = 0; i < sk_X509_num(chain.get()); ++i) {
    X509* const x509 = sk_X509_value(chain.get(), i);
    const bool is_ca = i > 0;
    if (is_ca && X509_check_ca(x509) == 0) continue;
    if (X509_check_purpose(x509, purpose, is_ca ? 1 : 0) <= 0) return false;
  }
  return true;
}

bool HasName(X509* x509, const std::string& host) {
  constexpr int kNoAddress = -2;
  const int has_address = X509_check_ip_asc(x509, host.c_str(), 0);
  if (has_address != kNoAddress) return has_address == 1;
  const auto has = [x509](absl::string_view name) {
    return X509_check_host(x509, name.data(), name.size(), 0, nullptr) == 1;
  };
  return has(host) || has(absl::StripSuffix(host, "."));
}

}  // namespace

CertificateFaults FaultsOf(const TlsFiles& files, const fabric::TcpTls& pem,
                           const CertificateUse& use) {
  // Errors left in this thread's queue would fail its next use of OpenSSL.
  ERR_set_mark();
  const absl::Cleanup forget_errors = [] { ERR_pop_to_mark(); };
  const Stack chain = CertificatesIn(pem.certificate);
  WHALE_CHECK(sk_X509_num(chain.get()) > 0);
  const std::string what = "the certificate in " + files.certificate;
  CertificateFaults faults;
  if (const int error = VerifyChain(chain, CertificatesIn(pem.ca));
      error != X509_V_OK) {
    faults["chain"] = absl::StrCat(
        what, " does not lead to a CA in ", files.ca, " (",
        X509_verify_cert_error_string(error),
        "); append its intermediate certificates to it, or add its CA");
  }
  const auto need_usage = [&](int purpose, const char* usage,
                              const char* role) {
    if (Permits(chain, purpose)) return;
    faults[usage] =
        absl::StrCat(what, " does not permit use as a TLS ", role,
                     "; get one with the extended key usage ", usage);
  };
  if (use.calls) need_usage(X509_PURPOSE_SSL_CLIENT, "clientAuth", "client");
  if (use.serves) need_usage(X509_PURPOSE_SSL_SERVER, "serverAuth", "server");
  for (const std::string& host : use.hosts) {
    if (HasName(sk_X509_value(chain.get(), 0), host)) continue;
    faults["host " + host] = absl::StrCat(
        what, " is not for ", host,
        ", by which others reach this process; get one with that name");
  }
  return faults;
}

}  // namespace whale::control
