#include "control/core/status/leader_loss.h"

#include <algorithm>
#include <set>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "common/address.h"

namespace whale::control {
namespace {

// A live coordinator that some server reaches.
struct ReachedCoordinator {
  const proto::CoordinatorStatus* status = nullptr;
  const proto::CoordinatorAccess* access = nullptr;
  std::set<uint32_t> by;
};
using ReachedCoordinators = std::map<uint64_t, ReachedCoordinator>;

// Whale knows a host by its machine's name, and etcd by its address.
struct LostHost {
  std::string machine;
  std::set<std::string> store_hosts;
};

ReachedCoordinators FindReached(const proto::ControlPlane& plane,
                                const LiveReports& reports) {
  ReachedCoordinators reached;
  for (const auto& [server, report] : reports) {
    for (const proto::CoordinatorProbe& probe : report->coordinators()) {
      const uint64_t id = probe.access().id();
      const auto one = std::ranges::find(plane.coordinators(), id,
                                         &proto::CoordinatorStatus::id);
      if (id == 0 || probe.is_silent() || one == plane.coordinators().end() ||
          !one->alive()) {
        continue;
      }
      reached[id].status = &*one;
      reached[id].access = &probe.access();
      reached[id].by.insert(server);
    }
  }
  return reached;
}

bool SharesHost(const ReachedCoordinator& one,
                const proto::StoreMember& member) {
  const auto address = ParseHostPort(one.status->address());
  return absl::c_linear_search(one.access->local_members(), member.id()) ||
         (address.ok() && address->host == member.host());
}

// A member of etcd whose machine is not known may be on any.
std::vector<LostHost> PossibleLosses(const proto::ControlPlane& plane,
                                     const ReachedCoordinators& reached) {
  std::map<std::string, std::set<std::string>> by_machine;
  std::set<std::string> placed;
  for (const auto& [id, one] : reached) {
    std::set<std::string>& store_hosts = by_machine[one.status->machine()];
    for (const proto::StoreMember& member : plane.store_members()) {
      if (!SharesHost(one, member)) continue;
      store_hosts.insert(member.host());
      placed.insert(member.host());
    }
  }
  by_machine.try_emplace("");  // one without a coordinator
  std::vector<LostHost> losses;
  for (const auto& [machine, store_hosts] : by_machine) {
    losses.push_back({machine, store_hosts});
    if (!store_hosts.empty()) continue;
    for (const proto::StoreMember& member : plane.store_members()) {
      if (placed.contains(member.host())) continue;
      losses.push_back({machine, {member.host()}});
    }
  }
  return losses;
}

std::string WhyNoLeaderWithout(const LostHost& lost,
                               const proto::ControlPlane& plane,
                               const ReachedCoordinators& reached,
                               const LiveReports& reports) {
  std::set<uint64_t> members;
  size_t voters = 0;
  for (const proto::StoreMember& member : plane.store_members()) {
    if (!member.votes()) continue;
    ++voters;
    if (member.alive() && !lost.store_hosts.contains(member.host())) {
      members.insert(member.id());
    }
  }
  if (voters > 0 && members.size() <= voters / 2) {
    return "etcd would lose its majority";
  }
  std::set<uint32_t> directed;
  for (const auto& [id, one] : reached) {
    const bool has_store =
        voters == 0 ||
        std::ranges::any_of(one.access->store_members(), [&](uint64_t member) {
          return members.contains(member);
        });
    if (has_store && one.status->machine() != lost.machine) {
      directed.insert(one.by.begin(), one.by.end());
    }
  }
  if (directed.empty() && voters > 0) {
    return "no coordinator is known to reach etcd (see their --store)";
  }
  for (const auto& [id, report] : reports) {
    if (directed.contains(id) ||
        (!lost.machine.empty() && report->machine() == lost.machine)) {
      continue;
    }
    return absl::StrCat("server ", id,
                        " is not known to reach a coordinator that can lead "
                        "(see its --coordinator)");
  }
  return "";
}

}  // namespace

std::string WhyLeaderNeedsAHost(const proto::ControlPlane& plane,
                                const LiveReports& reports) {
  const ReachedCoordinators reached = FindReached(plane, reports);
  if (reached.empty()) {
    return "the servers have not said which coordinators they reach";
  }
  for (const LostHost& lost : PossibleLosses(plane, reached)) {
    std::string why = WhyNoLeaderWithout(lost, plane, reached, reports);
    if (why.empty()) continue;
    std::string what = lost.machine;
    for (const std::string& host : lost.store_hosts) {
      absl::StrAppend(&what, what.empty() ? "" : " and ", "etcd at ", host);
    }
    return what.empty() ? why : absl::StrCat("without ", what, ", ", why);
  }
  return "";
}

}  // namespace whale::control
