#include "bench/deployed/driver/load.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bench/monotonic.h"
#include "common/status_macros.h"

namespace whale::bench::deployed {
namespace {

constexpr int64_t kMaxStallNs = 60'000'000'000;
constexpr int64_t kMaxSleepNs = 1'000'000'000;
// With more, clients would wait for each other, and move in lockstep.
constexpr size_t kRepliesPerTurn = 8;

}  // namespace

std::string ValueOf(size_t bytes) {
  Prng random(bytes);
  std::string value(bytes, 0);
  for (char& byte : value) byte = static_cast<char>(random.Next());
  return value;
}

absl::Status Load::AddClient(
    const std::function<Connected(const Done&)>& connect) {
  const Done done = [this](uint32_t id, const absl::Status& status) {
    schedule_->Finish(id, status, MonotonicNs());
  };
  WHALE_ASSIGN_OR_RETURN(auto connection, connect(done));
  WHALE_RETURN_IF_ERROR(poller_.Add(connection->descriptor(), clients_.size()));
  clients_.push_back({std::move(connection)});
  return absl::OkStatus();
}

absl::StatusOr<Tally> Load::Run(const Plan& plan, const Workload& workload) {
  if (workload.clients == 0 || workload.clients > clients_.size() ||
      workload.keys == 0 || plan.in_flight == 0 || plan.rate < 0) {
    return absl::InvalidArgumentError(
        "a run needs connected clients, keys, a depth, and no negative rate");
  }
  Prng random(~plan.seed);
  uint64_t started = 0;
  int64_t last_start_ns = MonotonicNs();
  schedule_ = std::make_unique<Schedule>(plan, last_start_ns);
  while (true) {
    const int64_t now_ns = MonotonicNs();
    while (const auto id = schedule_->Next(now_ns)) {
      const uint64_t index = workload.is_sequential
                                 ? started++ % workload.keys
                                 : random.Below(workload.keys);
      const std::string key = absl::StrCat(
          "key", absl::Dec(workload.first_key + index, absl::kZeroPad11));
      const uint32_t client = *id % workload.clients;
      clients_[client].connection->Start({*id, workload.is_put, key, value_});
      Touch(client);
      last_start_ns = now_ns;
    }
    if (schedule_->is_done()) return schedule_->tally();
    if (now_ns - last_start_ns > kMaxStallNs) {
      return absl::DeadlineExceededError("no reply for a minute");
    }
    WHALE_RETURN_IF_ERROR(Wait());
  }
}

void Load::Touch(uint32_t client) {
  if (!std::exchange(clients_[client].needs_flush, true))
    touched_.push_back(client);
}

absl::Status Load::Receive(uint32_t client) {
  Touch(client);
  return clients_[client].connection->Receive();
}

absl::Status Load::Flush() {
  for (const uint32_t client : touched_) {
    Member& member = clients_[client];
    WHALE_ASSIGN_OR_RETURN(const int64_t idle_ns, member.connection->Flush());
    member.needs_flush = false;
    member.timer_ns = MonotonicNs() + idle_ns;
    first_timer_ns_ = std::min(first_timer_ns_, member.timer_ns);
  }
  touched_.clear();
  return absl::OkStatus();
}

absl::Status Load::RunTimers(int64_t now_ns) {
  if (now_ns < first_timer_ns_) return absl::OkStatus();
  first_timer_ns_ = now_ns + kMaxSleepNs;
  for (uint32_t client = 0; client < clients_.size(); ++client) {
    const Member& member = clients_[client];
    if (member.timer_ns > now_ns) {
      first_timer_ns_ = std::min(first_timer_ns_, member.timer_ns);
    } else if (!member.needs_flush) {
      WHALE_RETURN_IF_ERROR(Receive(client));
    }
  }
  return absl::OkStatus();
}

absl::Status Load::Wait() {
  const auto until = [](int64_t time_ns) {
    return std::clamp<int64_t>(time_ns - MonotonicNs(), 0, kMaxSleepNs);
  };
  if (clients_.size() == 1 &&
      clients_[0].connection->RunOwnLoop(until(schedule_->wake_ns()))) {
    return absl::OkStatus();
  }
  WHALE_RETURN_IF_ERROR(Flush());
  const int64_t wake_ns = std::min(schedule_->wake_ns(), first_timer_ns_);
  for (const epoll_event& event :
       poller_.Wait(until(wake_ns), kRepliesPerTurn)) {
    WHALE_RETURN_IF_ERROR(Receive(event.data.u32));
  }
  return RunTimers(MonotonicNs());
}

}  // namespace whale::bench::deployed
