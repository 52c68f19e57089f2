#include "node/wait_sampler.h"

#include <algorithm>
#include <utility>

namespace whale::node {
namespace {

constexpr int64_t kWaitSampleNs = 10'000'000;
// Timers and turns are always a little late.
constexpr int64_t kLateTurnStartNs = 5'000'000;

}  // namespace

void WaitSampler::Sample(int64_t now_ns, std::span<const fabric::Event> polled,
                         bool has_more) {
  const uint64_t turns = runtime_->counters.turns;
  // The time before the first turn went into recovery.
  if (turns == 0) sampled_ns_ = now_ns;
  if (pause_ns_ != 0) CountBacklog(now_ns, polled, has_more);

  const int64_t expected_ns =
      std::max({runtime_->now_ns, sampled_ns_,
                sleeps_after_turn_ == turns ? wakes_at_ns_ : 0});
  const bool is_late = expected_ns < now_ns - kLateTurnStartNs;
  const int64_t late_from_ns = is_late ? expected_ns : now_ns;
  for (const auto& replica : *replicas_) {
    ShardWaits waits = replica->Waits();
    if (!waits.any()) continue;
    WaitHistory& history = runtime_->slow.HistoryOf(replica->shard());
    history.Add(sampled_ns_, late_from_ns, waits);
    const Wait thread{WaitStage::kCpu, runtime_->options.id};
    waits.unordered = waits.commit = waits.replicas = waits.read = thread;
    history.Add(late_from_ns, now_ns, waits);
  }
  sampled_ns_ = now_ns;

  if (now_ns - late_from_ns >= SlowRequests::kSlowNs) {
    pause_ns_ = now_ns - late_from_ns;
    pause_ended_ns_ = now_ns;
  }
  due_ns_ = pause_ns_ != 0 ? 0 : now_ns + kWaitSampleNs;
}

// The first polls after a pause may find nothing, and on an overloaded server
// every poll is full. So the count ends after a short time at the latest.
void WaitSampler::CountBacklog(int64_t now_ns,
                               std::span<const fabric::Event> polled,
                               bool has_more) {
  for (const fabric::Event& event : polled) {
    // A new client's first request waits for the reply to its hello.
    const bool is_request = event.kind == fabric::EventKind::kReceived ||
                            event.kind == fabric::EventKind::kConnectRequest;
    if (is_request && clients_->IsClient(event.connection)) ++backlog_;
  }
  if ((has_more || backlog_ == 0) && now_ns - pause_ended_ns_ < kWaitSampleNs) {
    return;
  }
  runtime_->slow.OnPause(std::exchange(pause_ns_, 0),
                         std::exchange(backlog_, 0), now_ns);
}

}  // namespace whale::node
