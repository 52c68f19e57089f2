#include "node/base/slow_requests.h"

#include <array>
#include <cstddef>

#include "absl/strings/str_cat.h"
#include "absl/strings/substitute.h"
#include "common/check.h"

namespace whale::node {
namespace {

// Between two lines about one cause.
constexpr int64_t kSlowLinePauseNs = 10'000'000'000;
// One stall ends many requests at once, so slow requests count as separate
// incidents only if they are this far apart.
constexpr int64_t kIncidentNs = 1'000'000'000;
// A cause recurs after so many incidents, until it is absent for so long.
constexpr int kRecurringIncidents = 3;
constexpr int64_t kForgetCauseNs = 60'000'000'000;
// A quicker fetch is not the longest stage of any slow write.
constexpr int64_t kLateValueNs = SlowRequests::kSlowNs / 4;
constexpr size_t kMaxLateValues = 256;

// By stage. Each continues "waited for", and $0 is the server.
constexpr std::array kAwaitedTexts = {
    "earlier writes to pass the link or disk of $0",
    "$0 to store earlier writes",
    "the new replica at $0 to catch up",
    "a free segment at $0",
    "free space in the pool of $0",
    "a transaction that had lost a conflict on the same key",
    "the value to arrive from the client",
    "an acknowledgement from $0",
    "the disk of $0",
    "a durable copy at $0",
    "$0 to confirm the epoch",
    "the primary, $0",
    "the thread of $0, which was stopped or busy"};
static_assert(kAwaitedTexts.size() == kWaitStageNames.size());

std::string AwaitedText(Wait wait) {
  const std::string who = wait.server == ServerId()
                              ? "all other members"
                              : absl::StrCat("server ", wait.server.value());
  return absl::StrCat(
      absl::Substitute(kAwaitedTexts.at(static_cast<size_t>(wait.stage)), who),
      " (", std::string(wait.name()), ")");
}

}  // namespace

void SlowRequests::OnValueFetched(RequestId write, int64_t took_ns) {
  if (took_ns < kLateValueNs) return;
  if (late_values_.size() == kMaxLateValues) late_values_.pop_front();
  late_values_.push_back({write, took_ns});
}

void SlowRequests::OnReply(ShardId shard, WaitingRequest request,
                           std::optional<RequestId> write, int64_t now_ns) {
  for (size_t i = 0; write && i < late_values_.size(); ++i) {
    auto& [id, took_ns] = late_values_[i];
    if (write == id) request.value_ns = std::exchange(took_ns, 0);
  }
  Wait wait = HistoryOf(shard).Longest(request);
  // The read gate has counted a write without effect that has waited there.
  if (write && wait.stage == WaitStage::kLease) return;
  // Samples are taken between turns, so a request without any has spent its
  // time within a single turn.
  if (!wait) wait = {WaitStage::kCpu};
  Report(shard, write ? "write" : "read", wait, request.since_ns, now_ns);
}

void SlowRequests::Report(ShardId shard, const char* kind, Wait wait,
                          int64_t since_ns, int64_t now_ns) {
  if (wait.stage == WaitStage::kCpu) wait.server = options_->id;
  if (!Count(wait, 1, now_ns)) return;
  options_->warn(
      absl::StrCat("slow request: a ", kind, " of shard ", shard.value(),
                   " took ", (now_ns - since_ns) / 1'000'000,
                   " ms, and waited longest for ", AwaitedText(wait)));
}

void SlowRequests::OnPause(int64_t late_ns, uint64_t requests, int64_t now_ns) {
  // A stall that delays no request is a cause of its own, without a server, so
  // that its line does not take the place of a request's.
  const ServerId server = requests > 0 ? options_->id : ServerId();
  if (!Count({WaitStage::kCpu, server}, requests, now_ns)) return;
  options_->warn(absl::StrCat(
      "slow server: the thread of server ", options_->id.value(),
      " was stopped or busy for at least ", late_ns / 1'000'000, " ms, and ",
      requests, requests == 1 ? " request" : " requests",
      " waited for it (cpu)"));
}

void SlowRequests::OnSlowSync(int64_t took_ns, int64_t now_ns) {
  if (!Count({WaitStage::kDisk}, 0, now_ns)) return;
  options_->warn(absl::StrCat("slow disk: a sync of the disk of server ",
                              options_->id.value(), " took about ",
                              took_ns / 1'000'000, " ms (disk)"));
}

bool SlowRequests::Count(Wait wait, uint64_t requests, int64_t now_ns) {
  WHALE_CHECK(static_cast<bool>(wait));
  counters_->slow_requests[static_cast<size_t>(wait.stage)] += requests;
  Cause& cause = causes_[wait];
  const int64_t calm_ns = now_ns - cause.incident_ns;
  if (calm_ns > kForgetCauseNs) cause = {.next_line_ns = cause.next_line_ns};
  cause.requests += requests;
  if (requests > 0 && (cause.incidents == 0 || calm_ns >= kIncidentNs)) {
    cause.incident_ns = now_ns;
    ++cause.incidents;
  }
  if (now_ns < cause.next_line_ns || !options_->warn) return false;
  cause.next_line_ns = now_ns + kSlowLinePauseNs;
  return true;
}

std::vector<std::string> SlowRequests::Recurring(int64_t now_ns) const {
  std::vector<std::string> texts;
  for (const auto& [wait, cause] : causes_) {
    if (cause.incidents >= kRecurringIncidents &&
        now_ns - cause.incident_ns <= kForgetCauseNs) {
      texts.push_back(
          absl::StrCat(cause.requests, " have taken over ", kSlowNs / 1'000'000,
                       " ms, and waited longest for ", AwaitedText(wait)));
    }
  }
  return texts;
}

}  // namespace whale::node
