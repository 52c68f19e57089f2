#include "node/health/health_watch.h"

#include <algorithm>
#include <utility>

#include "absl/algorithm/container.h"

namespace whale::node {
namespace {

// Not 100 ms, the period of CPU quotas: ticks would meet only one of its
// phases.
constexpr int64_t kTickNs = 89'000'000;
// A server that has moved nothing for so long ticks less often: waking up is
// most of what an idle cluster costs.
constexpr int64_t kDozeAfterNs = 2'000'000'000;
constexpr int64_t kDozingTickNs = 4 * kTickNs;
// In a tick. About 1 Mbit/s.
constexpr uint64_t kTrafficBytes = 11'000;
constexpr uint64_t kBytesOfARequest = 64;

uint64_t MovedBytes(const Runtime& runtime) {
  const Counters& counters = runtime.counters;
  return runtime.link_load.totals().committed_bytes +
         runtime.link_load.totals().backup_bytes +
         runtime.link_load.totals().tail_bytes + counters.bytes_written +
         counters.bytes_read + counters.copied_bytes +
         kBytesOfARequest * (counters.gets + counters.scanned_keys);
}

}  // namespace

void HealthWatch::OnDirective(const proto::Directive& directive) {
  const bool was_on = is_on();
  lease_us_ = 0;
  next_ns_ = INT64_MAX;
  peers_.Unshare();
  for (const proto::ShardDirective& shard : directive.shards()) {
    // The child of a canceled split has no policy.
    if (!shard.has_policy()) continue;
    next_ns_ = 0;
    if (!shard.policy().waits_for_lease()) {
      const uint64_t lease_us = shard.policy().lease_us();
      lease_us_ = is_fast() ? std::min(lease_us_, lease_us) : lease_us;
    }
    if (absl::c_linear_search(shard.members(), runtime_->options.id.value())) {
      peers_.Share(shard);
    }
  }
  dozes_ &= is_on();
  if (!is_on()) return;
  if (!was_on) tick_ns_ = runtime_->now_ns + kTickNs;
  if (!is_fast()) return;
  const uint64_t call = directive.roll_call();
  is_called_ |= call != 0 && std::exchange(roll_call_, call) != call;
  disk_.Check(directive.disk_check());
}

void HealthWatch::OnProbeDone(const WorkCookie& cookie,
                              const fabric::Event& event) {
  peers_.OnProbeDone(cookie, event);
  if (next_ns_ > runtime_->now_ns && is_on()) Plan();
}

bool HealthWatch::Turn() {
  bool has_news = std::exchange(is_called_, false);
  // Before the next probes, so that their wait begins at 0.
  has_news |= peers_.Look();
  has_news |= disk_.Look();
  if (dozes_ && HasMoved()) tick_ns_ = std::min(tick_ns_, runtime_->now_ns);
  if (runtime_->now_ns >= tick_ns_) has_news |= Tick();
  Plan();
  return has_news && is_fast();
}

bool HealthWatch::HasMoved() const {
  return MovedBytes(*runtime_) != moved_bytes_;
}

bool HealthWatch::Tick() {
  const int64_t now_ns = runtime_->now_ns;
  const int64_t delay_ns = now_ns - tick_ns_;
  turn_delays_.Add(delay_ns, now_ns);
  minute_turn_delays_.Add(delay_ns, now_ns);
  const uint64_t moved_bytes = MovedBytes(*runtime_);
  if (moved_bytes != moved_bytes_) dozes_from_ns_ = now_ns + kDozeAfterNs;
  dozes_ = now_ns >= dozes_from_ns_ && !peers_.AwaitsProbe();
  const int64_t period_ns = dozes_ ? kDozingTickNs : kTickNs;
  tick_ns_ += (delay_ns / period_ns + 1) * period_ns;
  if (moved_bytes - std::exchange(moved_bytes_, moved_bytes) >= kTrafficBytes) {
    traffic_until_ns_ = now_ns + RecentMedian::kWindowNs;
  }
  peers_.Tick();
  return disk_.Tick(lease_us_);
}

void HealthWatch::Plan() {
  next_ns_ = std::min({tick_ns_, peers_.NextLookNs(), disk_.NextLookNs()});
}

void HealthWatch::FillReport(proto::ServerReport* report) const {
  disk_.FillReport(report);
  if (!is_on()) return;
  peers_.FillReport(report);
  report->set_turn_delay_us(turn_delays_.MedianUs(runtime_->now_ns));
  report->set_best_turn_delay_us(turn_delays_.best_us());
  report->set_mean_turn_delay_us(turn_delays_.MeanUs(runtime_->now_ns));
  report->set_minute_turn_delay_us(minute_turn_delays_.Us(runtime_->now_ns));
  report->set_has_traffic(runtime_->now_ns < traffic_until_ns_);
}

}  // namespace whale::node
