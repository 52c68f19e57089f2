// Decides when the requests of one run start, and records their latency.
//
// In an open loop, arrivals are a Poisson process, and latency counts from the
// arrival. So a stall also counts for the requests that queue behind it. Pure:
// the caller supplies the time.
#ifndef WHALE_BENCH_DEPLOYED_DRIVER_SCHEDULE_H_
#define WHALE_BENCH_DEPLOYED_DRIVER_SCHEDULE_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "bench/histogram.h"
#include "common/prng.h"

namespace whale::bench::deployed {

struct Plan {
  double rate = 0;  // arrivals per second; 0: a closed loop
  // A run lasts until it has reached both.
  int64_t duration_ns = 0;
  uint64_t operations = 0;
  uint32_t in_flight = 1;  // max; request ids are below it
  uint64_t seed = 0;
};

struct Tally {
  Histogram latency_ns;  // of requests that succeeded
  uint64_t errors = 0;
  std::string first_error;
  // The store was still far behind at the end, so some arrivals were not sent.
  bool overloaded = false;
};

class Schedule {
 public:
  // After an open loop's end, queued arrivals still start for this long.
  static constexpr int64_t kDrainNs = 200'000'000;

  Schedule(const Plan& plan, int64_t now_ns);

  // Returns the id of a request to start now. Ids are reused in turn.
  std::optional<uint32_t> Next(int64_t now_ns);
  void Finish(uint32_t id, const absl::Status& status, int64_t now_ns);
  // When Next has another request; INT64_MAX if a reply must come first.
  int64_t wake_ns() const {
    return has_ended_ || free_.empty() ? INT64_MAX : due_ns_;
  }
  bool is_done() const { return has_ended_ && free_.size() == plan_.in_flight; }
  const Tally& tally() const { return tally_; }

 private:
  const Plan plan_;
  Prng random_;
  int64_t due_ns_;
  int64_t end_ns_;
  uint64_t started_ = 0;
  bool has_ended_ = false;
  std::deque<uint32_t> free_;
  std::vector<int64_t> arrival_ns_;
  Tally tally_;
};

}  // namespace whale::bench::deployed

#endif  // WHALE_BENCH_DEPLOYED_DRIVER_SCHEDULE_H_
