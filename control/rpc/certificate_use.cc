#include "control/rpc/certificate_use.h"

#include <arpa/inet.h>
#include <gnutls/x509.h>

#include <algorithm>
#include <array>
#include <future>
#include <map>
#include <ranges>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "common/address.h"
#include "common/check.h"
#include "control/rpc/trial_handshake.h"
#include "fabric/tcp/tls_credentials.h"

namespace whale::control {
namespace {

// The data path and the gateway use GnuTLS. gRPC checks chains with OpenSSL, as
// most Redis clients do, and has its own rules for names.
constexpr std::array kTlsLibraries = {std::pair{"GnuTLS", &TryGnuTlsHandshake},
                                      std::pair{"gRPC", &TryGrpcHandshake}};

// Maps a library and a usage or host to the text of its fault.
using TrialFaults = std::map<std::pair<std::string, std::string>, std::string>;

// Returns hosts that the certificate claims to be for: its alternative names,
// or else its common name. There is at least one, which may be empty.
std::vector<std::string> ClaimedHosts(const std::string& certificate) {
  gnutls_x509_crt_t leaf = nullptr;
  WHALE_CHECK(gnutls_x509_crt_init(&leaf) == 0);
  const absl::Cleanup free_leaf = [leaf] { gnutls_x509_crt_deinit(leaf); };
  const gnutls_datum_t text = fabric::tcp::DatumOf(certificate);
  if (gnutls_x509_crt_import(leaf, &text, GNUTLS_X509_FMT_PEM) < 0) return {""};
  std::vector<std::string> hosts;
  std::array<char, 4096> name{};
  for (int i = 0, type = 0; type >= 0; ++i) {
    size_t bytes = name.size();
    type = gnutls_x509_crt_get_subject_alt_name(leaf, i, name.data(), &bytes,
                                                nullptr);
    std::array<char, INET6_ADDRSTRLEN> ip{};
    if (type == GNUTLS_SAN_DNSNAME) {
      hosts.push_back(
          absl::StrReplaceAll({name.data(), bytes}, {{"*", "any"}}));
    } else if (type == GNUTLS_SAN_IPADDRESS) {
      inet_ntop(bytes == sizeof(in_addr) ? AF_INET : AF_INET6, name.data(),
                ip.data(), ip.size());
      hosts.emplace_back(ip.data());
    }
  }
  if (!hosts.empty()) return hosts;
  size_t bytes = name.size();
  const int error = gnutls_x509_crt_get_dn_by_oid(
      leaf, GNUTLS_OID_X520_COMMON_NAME, 0, 0, name.data(), &bytes);
  return {std::string(name.data(), error < 0 ? 0 : bytes)};
}

TrialFaults RunTrials(const TlsFiles& files, fabric::TcpTls own,
                      const CertificateUse& use) {
  // A certificate that is only for clients could not play its own peer.
  fabric::TcpTls peer = MakeTrialPeer();
  peer.ca = own.ca;
  own.ca.insert(0, peer.certificate);
  const std::string what = "the certificate in " + files.certificate;
  TrialFaults faults;
  for (const auto& [library, handshake] : kTlsLibraries) {
    const auto add = [&](const char* role, const char* usage,
                         const absl::Status& status) {
      if (status.ok()) return;
      faults[{library, usage}] = absl::StrCat(
          what, " fails in a trial handshake as a TLS ", role, " (", library,
          ": ", status.message(), "); it needs the usage ", usage,
          ", and valid intermediate certificates up to a CA in ", files.ca);
    };
    if (use.calls) {
      add("client", "clientAuth", handshake(own, peer, kTrialPeerName));
    }
    if (!use.serves) continue;
    std::set<std::string> refused = use.hosts;
    std::erase_if(refused, [&](const std::string& host) {
      return handshake(peer, own, host).ok();
    });
    // If no host is accepted, the names may not be what is wrong.
    if (refused.size() == use.hosts.size()) {
      add("server", "serverAuth",
          handshake(peer, own, ClaimedHosts(own.certificate).front()));
    }
    const auto general = faults.find({library, "serverAuth"});
    for (const std::string& host : refused) {
      faults[{library, "host " + host}] =
          general != faults.end()
              ? general->second
              : absl::StrCat(what, " is not for ", host,
                             ", by which others can reach this process; get "
                             "one with that subject alternative name");
    }
  }
  return faults;
}

// The caller may be a callback of gRPC, whose thread must not wait for gRPC's
// own work. A new thread also keeps the caller's queue of OpenSSL errors clean.
TrialFaults FailedTrials(const TlsFiles& files, const fabric::TcpTls& pem,
                         const CertificateUse& use) {
  return std::async(std::launch::async | std::launch::deferred, RunTrials,
                    files, pem, use)
      .get();
}

}  // namespace

std::set<std::string> FaultsOf(const TlsFiles& files, const fabric::TcpTls& pem,
                               const CertificateUse& use) {
  return FailedTrials(files, pem, use) | std::views::values |
         std::ranges::to<std::set>();
}

absl::Status CheckRenewal(const TlsFiles& files, const fabric::TcpTls& current,
                          const fabric::TcpTls& next, CertificateUse use) {
  if (use.hosts.empty() &&
      !std::ranges::all_of(use.listening_hosts, IsLoopbackHost)) {
    use.hosts.insert_range(ClaimedHosts(current.certificate));
  }
  use.hosts.merge(use.listening_hosts);
  const TrialFaults faults = FailedTrials(files, next, use);
  if (faults.empty()) return absl::OkStatus();
  const TrialFaults known = FailedTrials(files, current, use);
  for (const auto& [trial, text] : faults) {
    if (!known.contains(trial)) return absl::InvalidArgumentError(text);
  }
  return absl::OkStatus();
}

}  // namespace whale::control
