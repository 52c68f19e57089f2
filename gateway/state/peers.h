// What a gateway knows of those in --sentinel-peers, and which of them it names
// as the master.
//
// Each client's IP puts the gateways into an order of its own (rendezvous
// hashing), and the first ready one is its master. So gateways that reach each
// other agree without an election. A disagreement is safe, because all gateways
// serve the same keys. The order depends on ids, and not on addresses, which
// each gateway's list may spell differently.
//
// Thread-safety: plain values and pure functions.
#ifndef WHALE_GATEWAY_STATE_PEERS_H_
#define WHALE_GATEWAY_STATE_PEERS_H_

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "common/address.h"

namespace whale::gateway {

// A gateway's reply to SENTINEL PEER. Later releases may append words.
struct PeerReport {
  // Returns nullopt for other lines, such as the error of an older release.
  static std::optional<PeerReport> Parse(std::string_view line);
  std::string Text() const;

  uint64_t id = 0;  // random for each start; 0: there was no report
  bool is_ready = false;
  uint16_t sentinel_port = 0;
  HostPort advertised;  // as in SentinelOptions
};

struct Peer {
  HostPort listed;    // in --sentinel-peers
  PeerReport report;  // the last one
  // When the first question since that report has failed.
  int64_t silent_since_ns = INT64_MAX;
};

// Replaces those parts of the address that `advertised` has.
HostPort WithAdvertised(HostPort address, const HostPort& advertised);

// The gateway that chooses.
struct Chooser {
  Peer self;  // `listed`: its address unless it is among the peers
  int64_t served_after_ns = 0;  // see Readiness
};

struct Master {
  HostPort address;
  // The chooser is not ready, and this peer was when it last replied.
  bool is_presumed = false;
};

// Returns nullopt if no gateway is ready.
std::optional<Master> ChooseMaster(const Chooser& chooser,
                                   std::span<const Peer> peers,
                                   const std::string& client_ip);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_STATE_PEERS_H_
