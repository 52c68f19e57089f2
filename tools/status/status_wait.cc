#include "tools/status/status_wait.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "control/core/status/missing_services.h"
#include "tools/status/status_text.h"

namespace whale::tools {
namespace {

constexpr absl::Duration kTimeToMiss =
    absl::Microseconds(control::kTimeToMissUs);
// Servers that were started with the wait need no advice to start them.
constexpr absl::Duration kTimeToForm = absl::Seconds(10);

// Reports bring the servers' probes of coordinators, and are rare with a long
// lease.
absl::Duration AgeOfNewestReport(const proto::ClusterStatus& status) {
  const auto& ages = status.report_age_us();
  return absl::Microseconds(
      ages.empty() ? 0 : *std::min_element(ages.begin(), ages.end()));
}

}  // namespace

StatusWait::StatusWait(Goal goal, absl::Duration max_wait)
    : goal_(goal),
      max_wait_(max_wait == absl::ZeroDuration() ? absl::InfiniteDuration()
                                                 : max_wait) {}

absl::Duration StatusWait::deadline() const {
  if (complete_since_ == absl::InfiniteDuration()) return max_wait_;
  return std::max(max_wait_, complete_since_ + 2 * kTimeToMiss);
}

StatusWait::Step StatusWait::OnPoll(
    const absl::StatusOr<proto::ClusterStatus>& status, absl::Duration asked_at,
    absl::Duration now) {
  if (!status.ok()) return Miss(std::string(status.status().message()), now);
  if (status->verdict().cause() == "forming" &&
      status->map().cluster_uuid().empty() &&
      now < std::min(kTimeToForm, max_wait_)) {
    return Miss("the cluster is not formed yet", now);
  }
  std::string why = WhyNotWhole(*status);
  if (goal_ == Goal::kReplicas) {
    return why.empty() ? Step{State::kDone, {"all replicas are in sync"}}
                       : Miss(why, now);
  }
  control::MissingServices found = control::FindMissingServices(*status);
  for (const std::string& spare : found.spares) {
    // Without a limit, a script would hang on a spare that was switched off.
    if (max_wait_ == absl::InfiniteDuration()) {
      found.unchecked.push_back(
          spare +
          " is unreachable, but holds no replica; --max-wait waits for it");
    } else {
      found.missing.push_back(spare +
                              ", an unreachable spare (start or drain it)");
    }
  }
  if (!found.missing.empty()) {
    why = absl::StrCat("waits for ", absl::StrJoin(found.missing, "; "),
                       why.empty() ? "" : "; ", why);
  }
  if (!why.empty()) return Miss(why, now);

  // Right after a restart, the status still shows the processes from before it.
  // A store that hangs prolongs that.
  complete_since_ = std::min(complete_since_, now);
  const absl::Duration complete_for = asked_at - complete_since_;
  if (complete_for < kTimeToMiss + AgeOfNewestReport(*status)) {
    return Continue("checks that all services stay up", now);
  }
  if (complete_for <
      absl::Microseconds(status->control_plane().survey_age_us())) {
    return Continue("waits for the configuration store to list its members",
                    now);
  }
  Step done{State::kDone, {}};
  for (const std::string& what : found.unchecked) {
    done.lines.push_back("not checked: " + what);
  }
  done.lines.push_back(absl::StrCat(
      "all replicas are in sync, and ",
      found.unchecked.empty() ? "no coordinator, etcd member or listed gateway"
                              : "nothing that was checked",
      " is missing"));
  return done;
}

StatusWait::Step StatusWait::Continue(std::string why,
                                      absl::Duration now) const {
  return {now < deadline() ? State::kWaiting : State::kTimedOut,
          {std::move(why)}};
}

StatusWait::Step StatusWait::Miss(std::string why, absl::Duration now) {
  complete_since_ = absl::InfiniteDuration();
  return Continue(std::move(why), now);
}

}  // namespace whale::tools
