// How long a server that is asked to stop goes on serving, so that the
// coordinator can move its roles (protocol, section 8, "An orderly stop").
//
// Exiting is safe at any time: a shard that the server has not left treats it
// as a failure. So the wait is short where it cannot help.
//
// Thread-safety: none.
#ifndef WHALE_NODE_HAND_OVER_H_
#define WHALE_NODE_HAND_OVER_H_

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "proto/directives.pb.h"

namespace whale::node {

class HandOver {
 public:
  static constexpr int64_t kMaxWaitNs = 5'000'000'000;
  // The coordinator replies to each report, and a stopping server sends twenty
  // a second.
  static constexpr int64_t kMaxSilenceNs = 1'000'000'000;

  enum class State : uint8_t {
    kWaiting,
    kDone,
    kNotOffered,  // no coordinator has directed this server
    kNoReply,
    kTookTooLong,
  };

  // Every directive, also before Begin.
  void OnDirective(const proto::Directive& directive, int64_t now_ns) {
    if (directive.rival() != 0) return;
    step_ = directive.hand_over();
    if (step_ == proto::HAND_OVER_WAIT) heard_ns_ = now_ns;
  }
  // With Server::AnnounceStop.
  void Begin(int64_t now_ns) { began_ns_ = heard_ns_ = now_ns; }

  // REQUIRES of both: Begin was called.
  State StateAt(int64_t now_ns) const {
    if (step_ == proto::HAND_OVER_DONE) return State::kDone;
    if (step_ == proto::HAND_OVER_UNKNOWN) return State::kNotOffered;
    if (now_ns >= began_ns_ + kMaxWaitNs) return State::kTookTooLong;
    return now_ns >= deadline_ns() ? State::kNoReply : State::kWaiting;
  }
  int64_t deadline_ns() const {
    return std::min(began_ns_ + kMaxWaitNs, heard_ns_ + kMaxSilenceNs);
  }

  // Why the wait ended without a hand-over; empty: it did not.
  static std::string_view WhyNotDone(State state) {
    switch (state) {
      case State::kNotOffered:
        return "no coordinator directs this server";
      case State::kNoReply:
        return "the coordinator does not reply";
      case State::kTookTooLong:
        return "the other replicas were not ready in time";
      default:
        return "";
    }
  }

 private:
  proto::HandOverStep step_ = proto::HAND_OVER_UNKNOWN;
  int64_t began_ns_ = 0;
  int64_t heard_ns_ = 0;
};

}  // namespace whale::node

#endif  // WHALE_NODE_HAND_OVER_H_
