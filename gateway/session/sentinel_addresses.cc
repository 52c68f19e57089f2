#include "gateway/session/sentinel_addresses.h"

#include <string>
#include <utility>

namespace whale::gateway {
namespace {

HostPort OwnAddressFor(Session& session) {
  const Facts& facts = session.facts();
  HostPort address = session.host().ReachedAt();
  if (session.sentinel_client.is_on_sentinel_port) address.port = facts.port;
  return WithAdvertised(std::move(address), facts.sentinel.options.advertised);
}

Chooser ChooserAt(HostPort address, const Facts& facts) {
  return {.self = {.listed = std::move(address), .report = OwnReport(facts)},
          .served_after_ns = facts.readiness.served_after_ns()};
}

}  // namespace

PeerReport OwnReport(const Facts& facts) {
  return {.id = facts.sentinel.id,
          .is_ready = facts.readiness.is_ready(),
          .sentinel_port = facts.sentinel.options.port,
          .advertised = facts.sentinel.options.advertised};
}

std::optional<Master> MasterFor(Session& session) {
  const PeerView view = session.facts().sentinel.view();
  std::string ip = ParseHostPort(session.address()).value_or(HostPort()).host;
  // Debian resolves a host's own name to loopback, so a client on this host
  // comes from another address than it does at the peers.
  if (IsLoopbackHost(ip) && !view.own_ip.empty()) ip = view.own_ip;
  return ChooseMaster(ChooserAt(OwnAddressFor(session), session.facts()),
                      view.peers, ip);
}

std::vector<HostPort> OtherSentinelsFor(Session& session) {
  const Sentinel& sentinel = session.facts().sentinel;
  const HostPort own = OwnAddressFor(session);
  const PeerView view = sentinel.view();
  std::vector<HostPort> others;
  for (const Peer& peer : view.peers) {
    if (peer.report.id == sentinel.id || peer.listed.Text() == own.Text()) {
      continue;
    }
    HostPort address = peer.listed;
    if (session.sentinel_client.is_on_sentinel_port) {
      // Clients that require some number of sentinels also count those that
      // have been down since this one started.
      const bool seems_alike = peer.report.id == 0 && address.port == own.port;
      address.port =
          seems_alike ? sentinel.options.port : peer.report.sentinel_port;
    }
    if (address.port != 0) others.push_back(std::move(address));
  }
  return others;
}

bool SendsClientsAway(const Facts& facts) {
  if (facts.readiness.is_ready()) return false;
  const PeerView view = facts.sentinel.view();
  return ChooseMaster(ChooserAt({}, facts), view.peers, "").has_value();
}

}  // namespace whale::gateway
