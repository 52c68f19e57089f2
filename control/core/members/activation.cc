#include "control/core/members/activation.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "control/core/health/fitness.h"
#include "control/core/members/member_health.h"
#include "control/core/view/facts.h"
#include "control/core/view/peer_leases.h"

namespace whale::control {
namespace {

// Returns the first member that is absent or does not serve, or 0.
uint32_t FirstNotServing(const ShardView& view) {
  for (const uint32_t member : view.stored().members()) {
    const proto::ShardReport* report = view.ReportOf(member);
    if (!view.cluster.IsPresent(member) || report == nullptr ||
        report->phase() != proto::SHARD_ACTIVE ||
        report->epoch() != view.stored().epoch()) {
      return member;
    }
  }
  return 0;
}

}  // namespace

std::string WhyNotAllServe(const ShardView& view) {
  const uint32_t member = FirstNotServing(view);
  if (member == 0) return "";
  const ClusterView& cluster = view.cluster;
  if (!cluster.IsPresent(member)) {
    return absl::StrCat(
        cluster.registry.WhyAway(member, cluster.silence_ns, cluster.now_ns),
        WhenShardContinues(view));
  }
  const std::string& note = cluster.registry.Find(member)->report.note();
  return absl::StrCat("server ", member, " does not serve in epoch ",
                      view.stored().epoch(), " yet", note.empty() ? "" : ": ",
                      note);
}

std::vector<uint32_t> HoldingUp(const ShardView& view) {
  std::vector<uint32_t> idle;
  for (const uint32_t member : view.stored().members()) {
    if (HasDoneItsPart(view, member)) continue;
    const proto::ShardReport* report = view.ReportOf(member);
    if (report == nullptr || report->unreached().empty()) {
      idle.push_back(member);
    }
  }
  return idle;
}

bool OldLeasesAreOver(const ShardView& view) {
  if (view.stored().epoch() == 1) return true;  // there is no older one
  if (view.now_ns() < PeerLeasesEndNs(view)) return false;
  if (view.stored().skips_lease_wait()) return true;
  std::vector<uint32_t> excluded;
  for (const proto::StoredServer& server : view.cluster.stored.servers()) {
    if (!view.IsMember(server.server_id())) {
      excluded.push_back(server.server_id());
    }
  }
  return view.now_ns() >=
         view.cluster.leases.CertainlyFreeAtNs(view.shard, excluded);
}

int64_t ActivationDueNs(const ShardView& view) {
  const Activation& activation = view.state.activation;
  if (view.change() != nullptr || activation.may_serve ||
      activation.told_since_ns == 0) {
    return INT64_MAX;
  }
  const int64_t end_ns = PeerLeasesEndNs(view);
  return end_ns > view.now_ns() ? end_ns : INT64_MAX;
}

// A step takes a directive, a drain or a new connection, and a report.
int64_t StepTimeoutNs(const ShardView& view) {
  constexpr uint64_t kMaxRoundTripUs = 1'000'000;
  uint64_t round_trip_us = 0;
  for (const uint32_t member : view.stored().members()) {
    if (!view.cluster.IsPresent(member)) continue;
    round_trip_us =
        std::max(round_trip_us,
                 view.cluster.registry.Find(member)->report.round_trip_us());
  }
  return view.cluster.options.stop_timeout_ns +
         4 * static_cast<int64_t>(std::min(round_trip_us, kMaxRoundTripUs)) *
             1000;
}

bool TookTooLong(const ShardView& view, int64_t since_ns) {
  return view.cluster.registry.ListenedNs(since_ns, view.now_ns()) >=
         view.cluster.silence_ns + StepTimeoutNs(view);
}

bool CanGoOnWithout(const ShardView& view,
                    const std::vector<uint32_t>& servers) {
  uint32_t others = 0;
  for (const uint32_t member : view.stored().members()) {
    if (std::find(servers.begin(), servers.end(), member) != servers.end()) {
      if (!LeaseIsOver(view, member)) return false;
    } else if (IsFit(view, member)) {
      ++others;
    }
  }
  return others >= LeastSurvivors(view);
}

bool AllMembersServe(const ShardView& view) {
  return FirstNotServing(view) == 0;
}

}  // namespace whale::control
