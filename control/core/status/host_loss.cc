#include "control/core/status/host_loss.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "control/core/state/spare_syncs.h"
#include "control/core/status/leader_loss.h"

namespace whale::control {
namespace {

// How many are left without the host that has most of them.
size_t LeftAfterLoss(const std::multiset<std::string>& hosts) {
  size_t most = 0;
  for (const std::string& host : hosts)
    most = std::max(most, hosts.count(host));
  return hosts.size() - most;
}

using HostsOfServers = std::map<uint32_t, std::string>;

// Machines in different zones may have the same host name, such as "localhost".
// A name that an operator has given means one machine.
HostsOfServers HostsOf(const LiveReports& reports) {
  std::set<std::string> given;
  for (const auto& [id, report] : reports) {
    if (report->machine_is_given()) given.insert(report->machine());
  }
  HostsOfServers hosts;
  for (const auto& [id, report] : reports) {
    hosts[id] =
        absl::StrCat(given.contains(report->machine()) ? "" : report->zone(),
                     "/", report->machine());
  }
  return hosts;
}

bool HasAllValuesOf(const proto::ServerReport& report, uint32_t shard) {
  const auto own =
      std::ranges::find(report.shards(), shard, &proto::ShardReport::shard);
  return own != report.shards().end() && !own->damaged() &&
         (own->history().empty() ||
          own->durable() >= own->history().rbegin()->start());
}

std::string WhyShardNeedsAHost(const proto::ShardEntry& shard,
                               const LiveReports& reports,
                               const HostsOfServers& hosts) {
  if (!shard.active()) return "not served";
  std::multiset<std::string> all;
  std::multiset<std::string> acknowledging;  // have a value before its reply
  uint32_t position = 0;
  for (const uint32_t member : shard.members()) {
    const bool acknowledges = position++ <= MirrorsInForce(shard);
    const auto it = reports.find(member);
    if (it == reports.end() || !HasAllValuesOf(*it->second, shard.shard()))
      continue;
    all.insert(hosts.at(member));
    if (acknowledges) acknowledging.insert(hosts.at(member));
  }
  const uint32_t needed = std::max(shard.policy().min_replicas(), 1U);
  if (all.size() > 1 && LeftAfterLoss(all) == 0) {
    return "all replicas are on one host";
  }
  if (LeftAfterLoss(all) < needed) {
    return absl::StrCat(LeftAfterLoss(all), " of the ", needed,
                        " replicas that writes need would be left");
  }
  return LeftAfterLoss(acknowledging) > 0
             ? ""
             : "values are acknowledged while only one host has them (see "
               "--mirrors)";
}

void JudgeShardHosts(const proto::ClusterMap& map, const LiveReports& reports,
                     proto::ControlPlane* plane) {
  if (map.shards().empty()) {
    plane->add_why_not(map.cluster_uuid().empty()
                           ? "the cluster is not formed yet"
                           : "the cluster does not serve yet");
  }
  const HostsOfServers hosts = HostsOf(reports);
  std::map<std::string, std::vector<uint32_t>> by_reason;
  for (const proto::ShardEntry& shard : map.shards()) {
    by_reason[WhyShardNeedsAHost(shard, reports, hosts)].push_back(
        shard.shard());
  }
  by_reason.erase("");
  for (const auto& [why, shards] : by_reason) {
    const bool is_all = std::ssize(shards) == map.shards_size();
    plane->add_why_not(absl::StrCat(
        is_all ? "every shard" : "shard " + absl::StrJoin(shards, ", "), ": ",
        why));
  }
}

// Returns two coordinators of `report` whose stores have no coordinator in
// common, or nothing.
std::string StrangersOf(const proto::ServerReport& report) {
  const proto::CoordinatorProbe* first = nullptr;
  for (const proto::CoordinatorProbe& probe : report.coordinators()) {
    if (probe.roster().empty()) continue;
    if (first == nullptr) first = &probe;
    if (std::ranges::find_first_of(probe.roster(), first->roster()) ==
        probe.roster().end()) {
      return absl::StrCat(first->address(), " and ", probe.address());
    }
  }
  return "";
}

void AddWhatServersSee(const LiveReports& reports,
                       proto::ClusterStatus* status) {
  proto::ControlPlane* plane = status->mutable_control_plane();
  for (const auto& [id, report] : reports) {
    for (const proto::CoordinatorProbe& probe : report->coordinators()) {
      if (probe.is_silent() &&
          std::ranges::count(plane->coordinators(), probe.address(),
                             &proto::CoordinatorStatus::address) == 0) {
        plane->add_coordinators()->set_address(probe.address());
      }
    }
    const std::string strangers = StrangersOf(*report);
    if (strangers.empty() || plane->stores_differ()) continue;
    plane->set_stores_differ(true);
    plane->add_why_not("coordinators use different stores");
    status->add_warnings(absl::StrCat(
        "server ", id, " was given the coordinators ", strangers,
        ", which use different stores; give all the same --store and "
        "--store-prefix, and check that their etcd members are one cluster"));
  }
}

std::string WhyCoordinatorsNeedAHost(const proto::ControlPlane& plane,
                                     const LiveReports& reports) {
  std::multiset<std::string> machines;
  for (const proto::CoordinatorStatus& one : plane.coordinators()) {
    if (!one.alive()) continue;
    machines.insert(one.machine());
  }
  if (machines.size() < 2) return "only one coordinator runs";
  if (LeftAfterLoss(machines) == 0) return "all coordinators are on one host";
  for (const auto& [id, report] : reports) {
    if (!report->coordinators().empty() &&
        std::ranges::count(report->coordinators(), false,
                           &proto::CoordinatorProbe::is_silent) < 2) {
      return absl::StrCat(
          "server ", id,
          " reaches only one coordinator (see its --coordinator)");
    }
  }
  return "";
}

void JudgeStoreMembers(const LiveReports& reports,
                       proto::ClusterStatus* status) {
  proto::ControlPlane* plane = status->mutable_control_plane();
  std::multiset<std::string> hosts;
  size_t voters = 0;
  for (const proto::StoreMember& member : plane->store_members()) {
    voters += member.votes() ? 1 : 0;
    if (member.alive() && member.votes()) hosts.insert(member.host());
    if (member.alive()) continue;
    status->add_warnings(
        absl::StrCat("the etcd member ", member.name(), " at ", member.host(),
                     " is down; start it, or replace it if it has lost its "
                     "data (operations.md, \"Replace a lost host\")"));
  }
  if (voters > 0 && LeftAfterLoss(hosts) <= voters / 2) {
    plane->add_why_not("etcd would lose its majority");
  }
  std::set<std::string> machines;
  for (const auto& [id, host] : HostsOf(reports)) machines.insert(host);
  if (voters != 1 || machines.size() < 2) return;
  plane->set_store_has_one_member(true);
  status->add_warnings(
      "etcd has one member, and no failover is possible without its host; add "
      "two with `etcdctl member add`");
}

// Each failover writes the store.
void JudgeStoreWrites(proto::ClusterStatus* status) {
  proto::ControlPlane* plane = status->mutable_control_plane();
  for (const proto::StoreMember& member : plane->store_members()) {
    if (member.trouble().empty() || !status->store_trouble().empty()) continue;
    status->set_store_trouble(member.trouble());
    status->add_warnings(member.trouble());
  }
  if (!status->store_trouble().empty())
    plane->add_why_not(status->store_trouble());
}

}  // namespace

LiveReports ReportsOfLiveServers(const proto::ClusterStatus& status) {
  LiveReports reports;
  for (const proto::ServerReport& report : status.reports()) {
    reports[report.server_id()] = &report;
  }
  for (const proto::ServerEntry& server : status.map().servers()) {
    if (!server.alive()) reports.erase(server.server_id());
  }
  return reports;
}

void JudgeHostLoss(proto::ClusterStatus* status) {
  proto::ControlPlane* plane = status->mutable_control_plane();
  const LiveReports reports = ReportsOfLiveServers(*status);
  JudgeShardHosts(status->map(), reports, plane);
  AddWhatServersSee(reports, status);
  for (const proto::CoordinatorStatus& one : plane->coordinators()) {
    if (one.alive()) continue;
    status->add_warnings(absl::StrCat(
        "the coordinator at ", one.address(),
        " is gone or cannot reach the store; start it, or read its log"));
  }
  std::string why = WhyCoordinatorsNeedAHost(*plane, reports);
  if (!why.empty()) plane->add_why_not(std::move(why));
  JudgeStoreMembers(reports, status);
  JudgeStoreWrites(status);
  // The reasons above are easier to read, and this one would repeat them.
  why = plane->why_not().empty() ? WhyLeaderNeedsAHost(*plane, reports) : "";
  if (!why.empty()) plane->add_why_not(std::move(why));
  plane->set_survives_host_loss(plane->why_not().empty());
}

}  // namespace whale::control
