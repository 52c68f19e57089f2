// The state by which a gateway acts as a Redis Sentinel.
//
// All gateways are equal, so any ready one can be a client's master. peers.h
// chooses it; a gateway without peers names itself. Most clients ask again when
// they lose their connection. Jedis moves only on the event +switch-master, so
// a gateway publishes that when its choice changes. Without peers, it does
// when the coordinator misses any gateway. commands/sentinel.cc has the
// commands.
#ifndef WHALE_GATEWAY_STATE_SENTINEL_H_
#define WHALE_GATEWAY_STATE_SENTINEL_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/address.h"
#include "gateway/state/client_hosts.h"
#include "gateway/state/peers.h"

namespace whale::gateway {

class Session;
struct Command;

struct SentinelOptions {
  std::string name = "mymaster";
  // No host: as each client has reached the gateway. Port 0: that as well.
  HostPort advertised;
  // Not from the coordinator: any token can report a gateway there, and would
  // then get the tokens of the clients that are sent to it.
  std::vector<HostPort> peers;
  uint16_t port = 0;  // on which the gateway is only a sentinel; 0: none
};

struct MasterSwitch {
  uint64_t number = 0;  // 0: there was none
  HostPort from;        // no host: not known
};

struct PeerView {
  std::vector<Peer> peers;  // in the order of the options
  std::string own_ip;       // as peers on other hosts see it; empty: not known
  bool awaits_clients = false;  // a peer may be about to tell its own
};

// Thread-safety: all functions from any thread. Options and id do not change
// once clients are served.
class Sentinel {
 public:
  // Subscribers are told their master, even if the choice has not changed:
  // they may have followed a gateway that chose differently.
  void Switch(HostPort from) {
    const std::lock_guard lock(mutex_);
    last_switch_ = {last_switch_.number + 1, std::move(from)};
  }
  MasterSwitch last_switch() const {
    const std::lock_guard lock(mutex_);
    return last_switch_;
  }
  void set_view(PeerView view) {
    const std::lock_guard lock(mutex_);
    view_ = std::move(view);
  }
  PeerView view() const {
    const std::lock_guard lock(mutex_);
    return view_;
  }
  // Debian resolves a host's own name to loopback, so a client on this host
  // comes from another address than it does at the peers.
  std::string AsPeersSee(const std::string& ip) const {
    const std::lock_guard lock(mutex_);
    return !view_.own_ip.empty() && IsLoopbackHost(ip) ? view_.own_ip : ip;
  }

  SentinelOptions options;
  std::string secret;                            // of the id
  int64_t settles_by_ns = 0;                     // see IsSentinelSettled
  ClientHosts hosts;                             // only with peers
  uint64_t id = 1;                               // see PeerReport
  std::atomic<bool> is_used = false;             // somebody has sent SENTINEL
  std::atomic<bool> has_had_subscriber = false;  // of +switch-master

 private:
  mutable std::mutex mutex_;
  MasterSwitch last_switch_;  // guarded by mutex_
  PeerView view_;             // guarded by mutex_
};

// What one connection has asked of the sentinel. Thread-safety: none.
struct SentinelClient {
  size_t subscriptions() const { return channels.size() + patterns.size(); }

  std::set<std::string> channels;
  std::set<std::string> patterns;
  std::string master_name;   // that it has last asked for
  HostPort master;           // that it was last told; no host: none
  uint64_t seen_switch = 0;  // its number
  bool has_asked = false;    // by SENTINEL or a subscription
  bool is_on_sentinel_port = false;
};

// Returns the error for a command that the sentinel's port does not serve, or
// else nothing.
std::string WhyNotForSentinel(const Command& command);

// A name must be one short word of the event +switch-master.
bool IsMasterName(std::string_view name);

// Adds +sdown and +switch-master to a subscriber's output if its master has
// changed or it has not had `event`, unless it is busy. Returns true if there
// is output.
bool PublishSwitch(const MasterSwitch& event, Session& session);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_STATE_SENTINEL_H_
