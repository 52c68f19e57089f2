// The state by which a gateway acts as a Redis Sentinel.
//
// All gateways are equal, so each one names itself as the master while it is
// ready. Most clients ask the next sentinel when they lose their connection.
// Jedis moves only on the event +switch-master, so a gateway publishes that
// when another one is gone. commands/sentinel.cc has the commands.
#ifndef WHALE_GATEWAY_SENTINEL_H_
#define WHALE_GATEWAY_SENTINEL_H_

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

namespace whale::gateway {

class Session;

struct SentinelOptions {
  std::string name = "mymaster";
  // No host: as each client has reached the gateway. Port 0: that as well.
  HostPort advertised;
  // Not from the coordinator: any token can report a gateway there, and would
  // then get the tokens of the clients that are sent to it.
  std::vector<HostPort> peers;
};

struct MasterSwitch {
  uint64_t number = 0;  // 0: there was none
  HostPort from;        // no host: not known
};

// Thread-safety: all functions from any thread. The options do not change once
// clients are served.
class Sentinel {
 public:
  // Subscribers are to use this gateway.
  void Switch(HostPort from) {
    const std::lock_guard lock(mutex_);
    last_switch_ = {last_switch_.number + 1, std::move(from)};
  }
  MasterSwitch last_switch() const {
    const std::lock_guard lock(mutex_);
    return last_switch_;
  }

  SentinelOptions options;
  std::atomic<bool> is_used = false;             // a client has sent SENTINEL
  std::atomic<bool> has_had_subscriber = false;  // of +switch-master

 private:
  mutable std::mutex mutex_;
  MasterSwitch last_switch_;  // guarded by mutex_
};

// What one connection has asked of the sentinel. Thread-safety: none.
struct SentinelClient {
  size_t subscriptions() const { return channels.size() + patterns.size(); }

  std::set<std::string> channels;
  std::set<std::string> patterns;
  std::string master_name;   // that it has last asked for
  uint64_t seen_switch = 0;  // its number
  bool has_asked = false;    // by SENTINEL or a subscription
};

// A name must be one short word of the event +switch-master.
bool IsMasterName(std::string_view name);

// Adds the event to the session's output, unless it has had it or is busy.
// Returns true if there is output.
bool PublishSwitch(const MasterSwitch& event, Session& session);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_SENTINEL_H_
