// The one way to make a gRPC channel, and the pauses between attempts. Included
// only by .cc files that use gRPC.
#ifndef WHALE_CONTROL_RPC_CHANNEL_H_
#define WHALE_CONTROL_RPC_CHANNEL_H_

#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "common/address.h"
#include "common/prng.h"

namespace whale::control {

// Metadata of an answer by a coordinator that stands by: the address of the one
// that leads.
inline constexpr char kLeaderHeader[] = "whale-leader";
// In the initial metadata of Attach: the leader has the server's first report.
// A directive may take long, since none is sent before the cluster has formed.
inline constexpr char kRegisteredHeader[] = "whale-registered";
// While nobody leads: why this one would refuse the caller's token, if it led.
inline constexpr char kUnknownTokenHeader[] = "whale-unknown-token-bin";
inline constexpr char kWrongRoleHeader[] = "whale-wrong-role-bin";

// How long one attempt to connect may take. Without TLS that is a round trip,
// and a lost packet is sent again soonest by the next attempt. A handshake of
// TLS is work for both ends: where they are slow, and many connect at once, an
// attempt that is cut off only makes the next one slower.
inline constexpr int kConnectMs = 1000;
inline constexpr int kTlsConnectMs = 5000;

inline std::shared_ptr<grpc::Channel> OpenChannel(
    const std::string& address,
    const std::shared_ptr<grpc::ChannelCredentials>& credentials,
    int connect_ms, grpc::ChannelArguments arguments = {}) {
  arguments.SetMaxReceiveMessageSize(16 << 20);
  arguments.SetMaxSendMessageSize(16 << 20);
  // The pauses between attempts are ours; gRPC's own grow to minutes.
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 50);
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, connect_ms);
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 1000);
  // A peer whose machine is gone closes no connection. Without the last of
  // these gRPC stops asking after two pings of a call on which nothing is sent,
  // and the set-up stream of a connection is such a call all its life.
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, 5000);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, 3000);
  arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  // gRPC would obey http_proxy and its relatives, even for loopback.
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  // A restarted container has a new address. gRPC's default is 30 s.
  arguments.SetInt(GRPC_ARG_DNS_MIN_TIME_BETWEEN_RESOLUTIONS_MS, 1000);
  // A lookup that began during an outage would be repeated for two minutes, at
  // doubling intervals.
  arguments.SetInt(GRPC_ARG_DNS_ARES_QUERY_TIMEOUT_MS, 12000);
  return grpc::CreateCustomChannel(address, credentials, arguments);
}

// For a channel to IPs, whose peer must have a certificate for `name`.
inline grpc::ChannelArguments ArgumentsForName(const HostPort& name) {
  grpc::ChannelArguments arguments;
  arguments.SetString(GRPC_ARG_DEFAULT_AUTHORITY, name.Text());
  arguments.SetSslTargetNameOverride(name.host);
  return arguments;
}

// A long-lived channel for blocking calls.
//
// gRPC fails calls on a failed channel at once, and reconnects only while some
// call polls. A TLS handshake then never completes. So a failed channel is
// replaced: the next call resolves the name again and waits for one attempt.
// An idle one is replaced too, so that it connects with renewed certificates.
//
// Thread-safety: all functions from any thread.
class Channel {
 public:
  using Open = std::function<std::shared_ptr<grpc::Channel>()>;
  explicit Channel(Open open) : open_(std::move(open)), channel_(open_()) {}

  std::shared_ptr<grpc::Channel> ForCall() {
    const std::lock_guard lock(mutex_);
    const grpc_connectivity_state state = State();
    if (state == GRPC_CHANNEL_TRANSIENT_FAILURE || state == GRPC_CHANNEL_IDLE) {
      channel_ = open_();
    }
    return channel_;
  }
  // The next call uses a new connection. Calls under way keep theirs.
  void Replace() {
    const std::lock_guard lock(mutex_);
    channel_ = open_();
  }
  // gRPC redials a failed channel every second, also if nobody makes a call.
  void StopRedialing() {
    const std::lock_guard lock(mutex_);
    if (State() == GRPC_CHANNEL_TRANSIENT_FAILURE) channel_ = open_();
  }
  // Returns true if the error of a call that just failed came from the peer.
  bool IsConnected() {
    const std::lock_guard lock(mutex_);
    return State() == GRPC_CHANNEL_READY;
  }

 private:
  grpc_connectivity_state State() {
    return channel_->GetState(/*try_to_connect=*/false);
  }

  const Open open_;
  std::mutex mutex_;
  std::shared_ptr<grpc::Channel> channel_;  // guarded by mutex_
};

inline absl::Status FromGrpc(const grpc::Status& status) {
  return absl::Status(static_cast<absl::StatusCode>(status.error_code()),
                      status.error_message());
}

// Pauses that double from `min` to `max`, each between a half and the whole of
// it, so that many callers do not come back at once.
class Backoff {
 public:
  Backoff(uint64_t seed, absl::Duration min, absl::Duration max)
      : prng_(seed), min_(min), max_(max), next_(min) {}
  void Reset() { next_ = min_; }
  absl::Duration Next() {
    const absl::Duration pause = next_ * (0.5 + 0.5 * prng_.NextDouble());
    next_ = std::min(2 * next_, max_);
    return pause;
  }

 private:
  Prng prng_;
  const absl::Duration min_;
  const absl::Duration max_;
  absl::Duration next_;
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_CHANNEL_H_
