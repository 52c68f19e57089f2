// Whether the gateway can serve, for /readyz and SENTINEL.
//
// It cannot if ten rounds of probes, a second apart, have all failed. A probe
// is a linearizable get, which an isolated server cannot serve. One success at
// any replica of any shard is enough, so a failover, a lost shard or an absent
// coordinator does not take all gateways out. A gateway that cannot probe,
// because it has no token, is ready. A new one that can is ready after its
// first success.
//
// A silent replica stalls those gets, so it also suffices that most replicas of
// a shard with three or more reply to stale gets. With two replicas, one of
// them suffices for the length of --lease.
//
// Thread-safety: all functions from any thread.
#ifndef WHALE_GATEWAY_STATE_READINESS_H_
#define WHALE_GATEWAY_STATE_READINESS_H_

#include <atomic>
#include <cstdint>
#include <mutex>
#include <string_view>

#include "gateway/state/primary_reach.h"

namespace whale::gateway {

inline constexpr std::string_view kWhyCutOff =
    "no shard has served a read for 10 s; check `whale status`, and the "
    "network between this machine and the servers";

class Readiness {
 public:
  static constexpr int kMaxSilentRounds = 10;
  enum class Round : uint8_t { kNone, kOneServer, kManyServers };
  enum class Change : uint8_t { kNone, kLost, kRegained };

  // Somebody asks for the readiness, so rounds continue for ever. Otherwise an
  // idle gateway sends the cluster nothing.
  void ProbeAlways() { probes_always_ = true; }
  // Before the first round, if the gateway can probe.
  void AwaitFirstProbe() { is_new_ = true; }
  // A command has timed out, so rounds continue until a probe succeeds.
  void Suspect() { is_suspect_ = true; }

  // Each thread that can probe calls this once a second. One gets the round.
  Round BeginRound(int64_t now_ns);
  // A probe of the round that began at `round_ns` has succeeded.
  void OnAnswer(int64_t round_ns);
  // One of a shard's two members has replied in that round. Either the other
  // one is silent, or the gateway is cut off together with this one. So the
  // round is excused only while a failover may be waiting for the lease.
  void OnAnswerOfHalf(int64_t round_ns, int64_t lease_ns);
  // Updates is_ready. Each change is returned to one caller.
  Change Judge(int64_t now_ns);
  // Load balancers hear of a stop at once, and Sentinel clients after OnStop.
  void OnStopSoon() { stops_soon_ = true; }
  void OnStop() { is_stopping_ = true; }

  bool is_ready() const { return !is_new_ && !is_cut_off_ && !is_stopping_; }
  // For /readyz. Empty: it is ready, and will stay.
  std::string_view WhyNotReady() const;
  bool is_new() const { return is_new_; }
  bool is_stopping() const { return is_stopping_; }
  // The gateway has reached the cluster after this time, or cannot probe.
  int64_t served_after_ns() const { return served_after_ns_; }
  // How often the change was kLost.
  uint64_t outages() const { return outages_; }

  PrimaryReach primaries;

 private:
  std::atomic<bool> is_new_ = false;
  std::atomic<bool> stops_soon_ = false;
  std::atomic<bool> probes_always_ = false;
  std::atomic<bool> is_suspect_ = false;
  std::atomic<bool> is_cut_off_ = false;
  std::atomic<bool> is_stopping_ = false;
  std::atomic<uint64_t> outages_ = 0;
  std::atomic<int64_t> served_after_ns_ = 0;  // written under mutex_

  std::mutex mutex_;
  int64_t next_round_ns_ = 0;  // guarded by mutex_
  // Rounds and not time, so that a pause of this process counts as one.
  int silent_rounds_ = 0;  // guarded by mutex_
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_STATE_READINESS_H_
