#include "gateway/state/peers.h"

#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "common/hash.h"

namespace whale::gateway {
namespace {

bool ParsePeerPort(const std::string& word, uint16_t* port) {
  uint32_t number = 0;
  if (!absl::SimpleAtoi(word, &number) || number > UINT16_MAX) return false;
  *port = static_cast<uint16_t>(number);
  return true;
}

}  // namespace

std::optional<PeerReport> PeerReport::Parse(std::string_view line) {
  const std::vector<std::string> words = absl::StrSplit(std::string(line), ' ');
  PeerReport report;
  if (words.size() < 5 || !absl::SimpleAtoi(words[0], &report.id) ||
      report.id == 0 || !ParsePeerPort(words[2], &report.sentinel_port) ||
      !ParsePeerPort(words[4], &report.advertised.port)) {
    return std::nullopt;
  }
  report.is_ready = words[1] == "ready";
  if (words[3] == "*") return report;
  const absl::StatusOr<std::string> host = ParseHost(words[3]);
  if (!host.ok()) return std::nullopt;
  report.advertised.host = *host;
  return report;
}

std::string PeerReport::Text() const {
  return absl::StrCat(id, is_ready ? " ready " : " not-ready ", sentinel_port,
                      " ", advertised.host.empty() ? "*" : advertised.host, " ",
                      advertised.port);
}

HostPort WithAdvertised(HostPort address, const HostPort& advertised) {
  if (!advertised.host.empty()) address.host = advertised.host;
  if (advertised.port != 0) address.port = advertised.port;
  return address;
}

std::optional<Master> ChooseMaster(const Chooser& chooser,
                                   std::span<const Peer> peers,
                                   const std::string& client_ip) {
  // When this host is cut off, all peers fall silent some seconds before the
  // gateway stops being ready. If they counted as lost, it would call all their
  // subscribers to itself, and the peers would see no change to announce. So
  // silence counts only once a later probe has succeeded. A lost peer is still
  // a better guess than none.
  const auto rank = [&](const Peer& peer) {
    const bool is_lost = peer.silent_since_ns <= chooser.served_after_ns;
    return std::pair(!is_lost,
                     HashKey(absl::StrCat(peer.report.id, " ", client_ip)));
  };
  Peer self = chooser.self;
  const Peer* best = self.report.is_ready ? &self : nullptr;
  for (const Peer& peer : peers) {
    if (peer.report.id == self.report.id) {
      self.listed = peer.listed;
      continue;
    }
    if (!peer.report.is_ready) continue;
    if (best == nullptr || rank(peer) > rank(*best)) best = &peer;
  }
  if (best == nullptr) return std::nullopt;
  return Master{
      .address = WithAdvertised(best->listed, best->report.advertised),
      .is_presumed =
          !self.report.is_ready && best->silent_since_ns != INT64_MAX};
}

}  // namespace whale::gateway
