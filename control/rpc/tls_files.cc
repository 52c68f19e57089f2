#include "control/rpc/tls_files.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <ctime>
#include <memory>
#include <numeric>
#include <set>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "common/input_file.h"
#include "common/status_macros.h"

namespace whale::control {
namespace {

using Bio = std::unique_ptr<BIO, decltype(&BIO_free)>;

// One certificate of a PEM file.
struct PemEntry {
  std::unique_ptr<X509, decltype(&X509_free)> x509;
  std::string text;
  absl::Time begin;
  absl::Time end;

  bool IsValid(absl::Time now) const { return begin <= now && now < end; }
};

Bio BioOf(const std::string& pem) {
  return {BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), BIO_free};
}

absl::Time TimeOf(const ASN1_TIME* time) {
  std::tm parts{};
  if (ASN1_TIME_to_tm(time, &parts) != 1) return absl::UnixEpoch();
  return absl::FromTM(parts, absl::UTCTimeZone());
}

// Without this callback, OpenSSL asks the terminal.
int NoPassphrase(char* /*buffer*/, int /*size*/, int /*writing*/,
                 void* /*context*/) {
  return -1;
}

// Returns at least one entry.
absl::StatusOr<std::vector<PemEntry>> ParsePem(const std::string& path,
                                               const std::string& pem) {
  std::vector<PemEntry> entries;
  const Bio bio = BioOf(pem);
  size_t from = 0;
  while (X509* x509 =
             PEM_read_bio_X509_AUX(bio.get(), nullptr, NoPassphrase, nullptr)) {
    const size_t to = pem.size() - BIO_ctrl_pending(bio.get());
    entries.push_back({.x509 = {x509, X509_free},
                       .text = pem.substr(from, to - from),
                       .begin = TimeOf(X509_get0_notBefore(x509)),
                       .end = TimeOf(X509_get0_notAfter(x509))});
    from = to;
  }
  if (entries.empty()) {
    return absl::InvalidArgumentError(path + " holds no certificate (PEM)");
  }
  return entries;
}

absl::Time NextChange(const std::vector<PemEntry>& entries, absl::Time now) {
  absl::Time next = absl::InfiniteFuture();
  for (const PemEntry& entry : entries) {
    for (const absl::Time time : {entry.begin, entry.end}) {
      if (time > now) next = std::min(next, time);
    }
  }
  return next;
}

absl::Status CheckValidity(const std::string& path, const PemEntry& entry,
                           absl::Time now) {
  if (entry.IsValid(now)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "the certificate in ", path,
      now < entry.begin ? " is not valid yet: check this machine's clock"
                        : " has expired: renew it, signed by the same CA"));
}

// Leaves the other CAs out: a TLS library may take the first with a fitting
// name, valid or not.
absl::StatusOr<std::string> ValidCas(const std::string& path,
                                     const std::vector<PemEntry>& cas,
                                     absl::Time now) {
  std::string text;
  for (const PemEntry& ca : cas) {
    if (ca.IsValid(now)) text += ca.text;
  }
  if (!text.empty()) return text;
  return CheckValidity(path, *std::ranges::max_element(cas, {}, &PemEntry::end),
                       now);
}

absl::Status CheckKey(const TlsFiles& files, const PemEntry& certificate,
                      const std::string& pem) {
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(
      PEM_read_bio_PrivateKey(BioOf(pem).get(), nullptr, NoPassphrase, nullptr),
      EVP_PKEY_free);
  if (key == nullptr) {
    return absl::InvalidArgumentError(
        files.key + " holds no private key (PEM) without a passphrase");
  }
  if (X509_check_private_key(certificate.x509.get(), key.get()) == 1) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat(
      files.key, " is not the key of the certificate in ", files.certificate));
}

bool HasSigned(const PemEntry& ca, const PemEntry& certificate) {
  return X509_check_issued(ca.x509.get(), certificate.x509.get()) ==
             X509_V_OK &&
         X509_verify(certificate.x509.get(), X509_get0_pubkey(ca.x509.get())) ==
             1;
}

absl::Time CaExpiry(const std::vector<PemEntry>& cas, const PemEntry& top) {
  absl::Time latest = absl::InfinitePast();
  for (const PemEntry& ca : cas) {
    if (HasSigned(ca, top)) latest = std::max(latest, ca.end);
  }
  if (latest != absl::InfinitePast()) return latest;
  return std::ranges::max_element(cas, {}, &PemEntry::end)->end;
}

// By the CAs' keys, which a renewal keeps, and in any order. Processes of
// different releases compare the result.
uint64_t CaDigest(const std::vector<PemEntry>& cas, const PemEntry& top,
                  absl::Time now) {
  std::set<uint64_t> parts;
  for (const PemEntry& ca : cas) {
    if (!ca.IsValid(now)) continue;
    std::array<unsigned char, EVP_MAX_MD_SIZE> hash{};
    X509_pubkey_digest(ca.x509.get(), EVP_sha256(), hash.data(), nullptr);
    std::array<uint64_t, 2> words{};
    std::memcpy(words.data(), hash.data(), sizeof(words));
    parts.insert(words[0]);
    if (HasSigned(ca, top)) parts.insert(words[1]);
  }
  return std::accumulate(parts.begin(), parts.end(), uint64_t{0});
}

}  // namespace

absl::StatusOr<std::string> ReadNonEmpty(const std::string& path) {
  WHALE_ASSIGN_OR_RETURN(std::string text, ReadText(path));
  if (!text.empty()) return text;
  return absl::InvalidArgumentError(
      absl::StrCat("cannot read ", path, ": it is empty"));
}

absl::StatusOr<fabric::TcpTls> ReadTlsFiles(const TlsFiles& files) {
  WHALE_RETURN_IF_ERROR(CheckSecretPath("tls-ca", files.ca));
  WHALE_RETURN_IF_ERROR(CheckSecretPath("tls-cert", files.certificate));
  WHALE_RETURN_IF_ERROR(CheckSecretPath("tls-key", files.key));
  fabric::TcpTls pem;
  WHALE_ASSIGN_OR_RETURN(pem.ca, ReadNonEmpty(files.ca));
  WHALE_ASSIGN_OR_RETURN(pem.certificate, ReadNonEmpty(files.certificate));
  WHALE_ASSIGN_OR_RETURN(pem.key, ReadNonEmpty(files.key));
  return pem;
}

absl::StatusOr<Certificates> CheckTlsFiles(const TlsFiles& files,
                                           const fabric::TcpTls& pem,
                                           absl::Time now,
                                           absl::Time* recheck_at) {
  // Errors left in this thread's queue would fail its next use of OpenSSL.
  ERR_set_mark();
  const absl::Cleanup forget_errors = [] { ERR_pop_to_mark(); };
  *recheck_at = absl::InfiniteFuture();
  WHALE_ASSIGN_OR_RETURN(const auto cas, ParsePem(files.ca, pem.ca));
  WHALE_ASSIGN_OR_RETURN(const auto chain,
                         ParsePem(files.certificate, pem.certificate));
  *recheck_at = std::min(NextChange(cas, now), NextChange(chain, now));
  Certificates checked{
      .pem = pem,
      .expiry = std::ranges::min_element(chain, {}, &PemEntry::end)->end,
      .ca_expiry = CaExpiry(cas, chain.back()),
      .ca_digest = CaDigest(cas, chain.back(), now)};
  WHALE_ASSIGN_OR_RETURN(checked.pem.ca, ValidCas(files.ca, cas, now));
  WHALE_RETURN_IF_ERROR(CheckValidity(files.certificate, chain.front(), now));
  WHALE_RETURN_IF_ERROR(CheckKey(files, chain.front(), pem.key));
  return checked;
}

}  // namespace whale::control
