// One node's clocks: the world's time with an offset and a rate of its own.
// That rate is a time service's slew, so the unslewed clock does not have it.
//
// Thread-safety: none.
#ifndef WHALE_SIM_SIM_CLOCK_H_
#define WHALE_SIM_SIM_CLOCK_H_

#include <cstdint>
#include <optional>
#include <utility>

#include "common/clock.h"
#include "common/cluster_clock.h"
#include "sim/world.h"

namespace whale::sim {

// When the simulated world began, in the cluster's time.
inline constexpr int64_t kClusterBeginsMs = 1'000'000'000;

class SimClock final : public Clock {
 public:
  // `drift_ppm`: how much faster than the world's, in millionths.
  SimClock(const World* world, int64_t offset_ns, int64_t drift_ppm)
      : world_(world),
        began_ns_(offset_ns),
        offset_ns_(offset_ns),
        drift_ppm_(drift_ppm) {}

  int64_t NowNs() override {
    if (read_before_ns_.has_value()) {
      return *std::exchange(read_before_ns_, std::nullopt);
    }
    return LocalTime(world_->now_ns());
  }

  ClockReading ReadAll() override {
    ++full_readings_;
    const int64_t now_ns = LocalTime(world_->now_ns());
    return {.now_ns = now_ns,
            .unslewed_ns = began_ns_ - missed_ns_ +
                           stopped_at_ns_.value_or(world_->now_ns()),
            .unix_ms = kClusterTimeBeginsMs + WallMs(now_ns)};
  }
  uint64_t full_readings() const { return full_readings_; }
  // The wall clock at this local time, in the cluster's time.
  int64_t WallMs(int64_t local_ns) const {
    return kClusterBeginsMs + wall_error_ms_ +
           (local_ns - began_ns_) / kMillisecond;
  }
  int64_t began_ns() const { return began_ns_; }
  // The wall clock is wrong by so much from now on, beside its drift.
  void set_wall_error_ms(int64_t error_ms) { wall_error_ms_ = error_ms; }

  int64_t drift_ppm() const { return drift_ppm_; }
  void SetDrift(int64_t drift_ppm) {
    const int64_t local_ns = LocalTime(world_->now_ns());
    drift_ppm_ = drift_ppm;
    offset_ns_ += local_ns - LocalTime(world_->now_ns());
  }

  // The process stops just after it has read the clock, or goes on as if that
  // had not been: the next reading is of now, whenever it is asked for.
  void ReadBeforePause() { read_before_ns_ = LocalTime(world_->now_ns()); }
  // The same for a pause that is over: the next reading is `local_ns`.
  void ReadEarlier(int64_t local_ns) { read_before_ns_ = local_ns; }
  bool read_before_pause() const { return read_before_ns_.has_value(); }
  void ForgetReading() { read_before_ns_.reset(); }

  // All clocks of the machine gain so much at once.
  void Jump(int64_t by_ns) {
    offset_ns_ += by_ns;
    missed_ns_ -= by_ns;
  }

  // The clock misses the time between the two calls.
  void Stop() { stopped_at_ns_ = stopped_at_ns_.value_or(world_->now_ns()); }
  void Continue() {
    if (const auto at_ns = std::exchange(stopped_at_ns_, std::nullopt)) {
      offset_ns_ -= LocalTime(world_->now_ns()) - LocalTime(*at_ns);
      missed_ns_ += world_->now_ns() - *at_ns;
    }
  }

  int64_t LocalTime(int64_t world_ns) const {
    world_ns = stopped_at_ns_.value_or(world_ns);
    return offset_ns_ + world_ns + world_ns / kMillion * drift_ppm_ +
           world_ns % kMillion * drift_ppm_ / kMillion;
  }
  // A world time at which the local one has reached `local_ns`; at most a few
  // nanoseconds late.
  int64_t WorldTime(int64_t local_ns) const {
    const __int128 scaled =
        static_cast<__int128>(local_ns - offset_ns_) * kMillion;
    return static_cast<int64_t>(scaled / (kMillion + drift_ppm_)) + 2;
  }

 private:
  static constexpr int64_t kMillion = 1'000'000;
  const World* const world_;
  const int64_t began_ns_;  // the local time when the world began
  int64_t offset_ns_;
  int64_t drift_ppm_;
  int64_t missed_ns_ = 0;  // in all stops
  int64_t wall_error_ms_ = 0;
  uint64_t full_readings_ = 0;
  std::optional<int64_t> read_before_ns_;
  std::optional<int64_t> stopped_at_ns_;  // the world's time
};

}  // namespace whale::sim

#endif  // WHALE_SIM_SIM_CLOCK_H_
