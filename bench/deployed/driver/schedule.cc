#include "bench/deployed/driver/schedule.h"

#include <algorithm>
#include <cmath>
#include <numeric>

namespace whale::bench::deployed {

Schedule::Schedule(const Plan& plan, int64_t now_ns)
    : plan_(plan),
      random_(plan.seed),
      due_ns_(now_ns),
      end_ns_(now_ns + plan.duration_ns),
      free_(plan.in_flight),
      arrival_ns_(plan.in_flight) {
  std::iota(free_.begin(), free_.end(), 0);
  if (plan.rate > 0) {
    end_ns_ = std::max<int64_t>(
        end_ns_, now_ns + std::llround(plan.operations * 1e9 / plan.rate));
  }
}

std::optional<uint32_t> Schedule::Next(int64_t now_ns) {
  if (has_ended_) return std::nullopt;
  if (plan_.rate == 0) due_ns_ = now_ns;
  has_ended_ = due_ns_ >= end_ns_ && started_ >= plan_.operations;
  if (!has_ended_ && now_ns > std::max(end_ns_, due_ns_) + kDrainNs) {
    has_ended_ = tally_.overloaded = true;
  }
  if (has_ended_ || free_.empty() || due_ns_ > now_ns) return std::nullopt;

  const uint32_t id = free_.front();
  free_.pop_front();
  arrival_ns_[id] = due_ns_;
  ++started_;
  if (plan_.rate > 0) {
    due_ns_ +=
        std::llround(-std::log1p(-random_.NextDouble()) * 1e9 / plan_.rate);
  }
  return id;
}

void Schedule::Finish(uint32_t id, const absl::Status& status, int64_t now_ns) {
  free_.push_back(id);
  if (status.ok()) {
    tally_.latency_ns.Record(now_ns - arrival_ns_[id]);
  } else if (tally_.errors++ == 0) {
    tally_.first_error = status.ToString();
  }
}

}  // namespace whale::bench::deployed
