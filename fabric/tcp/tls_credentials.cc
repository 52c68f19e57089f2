#include "fabric/tcp/tls_credentials.h"

#include <gnutls/crypto.h>

#include <array>
#include <cstddef>
#include <map>
#include <mutex>
#include <string>
#include <utility>

namespace whale::fabric::tcp {
namespace {

// CA, certificate and key.
using PemTexts = std::array<gnutls_datum_t, 3>;
// A copy of the key's text would stay in memory after its last user.
using PemDigests = std::array<std::array<std::byte, 32>, 3>;

struct LoadedCredentials {
  std::mutex mutex;
  std::map<PemDigests, Credentials::weak_type> by_digests;
};

int ParseCredentials(const PemTexts& texts, Credentials* credentials) {
  const auto& [ca, chain, key] = texts;
  gnutls_certificate_credentials_t made = nullptr;
  int result = gnutls_certificate_allocate_credentials(&made);
  if (result < 0) return result;
  credentials->reset(made, &gnutls_certificate_free_credentials);
  result =
      gnutls_certificate_set_x509_trust_mem(made, &ca, GNUTLS_X509_FMT_PEM);
  if (result <= 0) return result < 0 ? result : GNUTLS_E_NO_CERTIFICATE_FOUND;
  return gnutls_certificate_set_x509_key_mem(made, &chain, &key,
                                             GNUTLS_X509_FMT_PEM);
}

}  // namespace

int LoadCredentials(const TcpTls& pem, Credentials* credentials) {
  static auto* const loaded = new LoadedCredentials;
  const PemTexts texts = {DatumOf(pem.ca), DatumOf(pem.certificate),
                          DatumOf(pem.key)};
  PemDigests digests{};
  for (size_t i = 0; i < texts.size(); ++i) {
    const int error = gnutls_hash_fast(GNUTLS_DIG_SHA256, texts[i].data,
                                       texts[i].size, digests[i].data());
    if (error < 0) return error;
  }
  const std::lock_guard lock(loaded->mutex);
  std::erase_if(loaded->by_digests,
                [](const auto& entry) { return entry.second.expired(); });
  Credentials::weak_type& shared = loaded->by_digests[digests];
  Credentials found = shared.lock();
  if (found == nullptr) {
    if (const int error = ParseCredentials(texts, &found); error < 0)
      return error;
    shared = found;
  }
  *credentials = std::move(found);
  return 0;
}

}  // namespace whale::fabric::tcp
