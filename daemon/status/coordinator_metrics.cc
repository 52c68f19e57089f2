#include "daemon/status/coordinator_metrics.h"

#include <algorithm>
#include <iterator>
#include <set>

#include "absl/strings/str_cat.h"
#include "control/core/status/cluster_verdict.h"
#include "control/core/status/health_status.h"
#include "control/rpc/listener.h"
#include "daemon/base/metric_families.h"
#include "daemon/status/status_lookup.h"

namespace whale::daemon {
namespace {

using prometheus::MetricFamily;
using prometheus::MetricType;

void AddOne(MetricFamilies* families, const char* name, const char* help,
            double value) {
  MetricFamilies::Add(families->Family(name, help, MetricType::Gauge), value);
}

void AddVerdict(const proto::ClusterVerdict& verdict,
                MetricFamilies* families) {
  MetricFamily& levels = families->Family(
      "coordinator_verdict",
      "1 for the level that whale status shows, and 0 for the others",
      MetricType::Gauge);
  for (const char* level : control::kVerdictLevels) {
    MetricFamilies::Add(levels, verdict.level() == level, {{"level", level}});
  }
  // Apart, so that a change of the cause does not restart an alert's timer.
  MetricFamilies::Add(
      families->Family("coordinator_verdict_cause",
                       "1, with the cause of the verdict as its label",
                       MetricType::Gauge),
      1, {{"cause", verdict.cause()}});
}

// Each cause has a series from the start, so that its first failover is a rise.
void AddHealth(const proto::ClusterStatus& status, MetricFamilies* families) {
  MetricFamily& suspects =
      families->Family("coordinator_suspected_servers",
                       "Servers against which there is evidence, by its cause",
                       MetricType::Gauge);
  MetricFamily& failovers = families->Family(
      "coordinator_failover_seconds",
      "Time from the first sign of a fault until a shard serves without the "
      "server",
      MetricType::Summary);
  for (size_t i = 1; i < control::kCauses; ++i) {
    const std::string cause =
        control::CauseName(static_cast<control::Cause>(i));
    const auto suspected = std::ranges::count_if(
        status.suspicions(), [&](const proto::Suspicion& suspicion) {
          return suspicion.cause() == cause && suspicion.rejoin_in_us() == 0;
        });
    MetricFamilies::Add(suspects, static_cast<double>(suspected),
                        {{"cause", cause}});
    proto::FailoverCount count;
    for (const proto::FailoverCount& counted : status.failovers()) {
      if (counted.cause() == cause) count = counted;
    }
    MetricFamilies::AddSum(failovers, count.count(),
                           static_cast<double>(count.total_us()) / 1e6,
                           {{"cause", cause}});
  }
  MetricFamilies::Add(
      families->Family("coordinator_false_alarms_total",
                       "Processes that came back after their host was taken "
                       "for lost",
                       MetricType::Counter),
      static_cast<double>(status.false_alarms()));
}

void AddSurroundings(const proto::ClusterStatus& status,
                     MetricFamilies* families) {
  AddOne(families, "coordinator_store_unusable",
         "Whether the configuration store hangs or takes no writes",
         !status.store_trouble().empty());
  AddOne(families, "coordinator_store_nearly_full",
         "Whether the disk of a file store has little more space than its "
         "reserve",
         status.store_is_nearly_full());
  AddOne(families, "coordinator_removed_token_servers",
         "Servers that delay every revocation, because their own token was "
         "removed",
         status.removed_token_servers_size());
}

// Links of a dead server fail, too, and that has its own metric.
void AddFailedLinks(const proto::ClusterStatus& status,
                    MetricFamilies* families) {
  std::set<uint32_t> alive;
  for (const proto::ServerEntry& server : status.map().servers()) {
    if (server.alive()) alive.insert(server.server_id());
  }
  int failed = 0;
  for (const proto::ServerReport& report : status.reports()) {
    for (const proto::LinkFault& fault : report.link_faults()) {
      failed += fault.failed() && alive.contains(report.server_id()) &&
                alive.contains(fault.server_id());
    }
  }
  AddOne(families, "coordinator_failed_links",
         "Links between running servers that are down or drop large packets",
         failed);
}

void AddControlPlane(const proto::ControlPlane& plane,
                     MetricFamilies* families) {
  AddOne(families, "coordinator_survives_host_loss",
         "Whether the cluster goes on by itself if any one host is lost",
         plane.survives_host_loss());
  AddOne(families, "coordinator_store_has_one_member",
         "Whether an etcd of one member serves several hosts",
         plane.store_has_one_member());
  AddOne(families, "coordinator_stores_differ",
         "Whether a server was given coordinators of different stores",
         plane.stores_differ());
  AddOne(families, "coordinator_tokens_differ",
         "Whether the coordinators accept different tokens",
         plane.tokens_differ());
  MetricFamily& peers = families->Family(
      "coordinator_peer_up", "Whether a coordinator runs and reaches the store",
      MetricType::Gauge);
  for (const proto::CoordinatorStatus& one : plane.coordinators()) {
    MetricFamilies::Add(peers, one.alive(), {{"address", one.address()}});
  }
  AddOne(families, "coordinator_store_members_down",
         "Members of etcd that do not reply",
         static_cast<double>(std::ranges::count(plane.store_members(), false,
                                                &proto::StoreMember::alive)));
  if (plane.store_members().empty()) return;
  MetricFamily& members =
      families->Family("coordinator_store_member_up",
                       "Whether a member of etcd replies", MetricType::Gauge);
  for (const proto::StoreMember& one : plane.store_members()) {
    MetricFamilies::Add(members, one.alive(), {{"member", one.name()}});
  }
}

void AddStatus(const proto::ClusterStatus& status, MetricFamilies* families) {
  const proto::ClusterMap& map = status.map();
  const auto alive =
      std::count_if(map.servers().begin(), map.servers().end(),
                    [](const proto::ServerEntry& s) { return s.alive(); });
  const auto active =
      std::count_if(map.shards().begin(), map.shards().end(),
                    [](const proto::ShardEntry& s) { return s.active(); });
  MetricFamily& servers = families->Family(
      "coordinator_servers", "Servers of the cluster", MetricType::Gauge);
  MetricFamilies::Add(servers, static_cast<double>(alive),
                      {{"state", "alive"}});
  MetricFamilies::Add(servers,
                      static_cast<double>(map.servers_size() - alive +
                                          std::ssize(UnheardServers(status))),
                      {{"state", "away"}});
  MetricFamily& shards = families->Family(
      "coordinator_shards", "Shards of the cluster", MetricType::Gauge);
  MetricFamilies::Add(shards, static_cast<double>(active),
                      {{"state", "active"}});
  MetricFamilies::Add(shards, static_cast<double>(map.shards_size() - active),
                      {{"state", "waiting"}});
  AddFailedLinks(status, families);
  AddOne(families, "coordinator_warnings", "Warnings that whale status shows",
         status.warnings_size());
  AddOne(families, "coordinator_moves",
         "Replicas that are moving to or from a server", status.moves_size());
  if (status.has_capacity()) {
    AddOne(families, "coordinator_live_bytes",
           "Live records of all shards, counting one replica",
           static_cast<double>(status.capacity().live_bytes()));
    AddOne(families, "coordinator_free_bytes",
           "Live data that still fits before the first shard is full",
           static_cast<double>(status.capacity().free_bytes()));
  }
  std::set<uint32_t> sharing;
  for (const proto::SharedZone& shared : status.shared_zones()) {
    sharing.insert(shared.shard());
  }
  AddOne(families, "coordinator_shards_sharing_zone",
         "Shards with several replicas in one zone, which may fail together",
         static_cast<double>(sharing.size()));
  AddOne(families, "coordinator_map_version", "Version of the clients' map",
         static_cast<double>(map.version()));
  MetricFamily& epochs =
      families->Family("coordinator_shard_epoch",
                       "Epoch of the stored configuration", MetricType::Gauge);
  MetricFamily& replicas = families->Family(
      "coordinator_shard_replicas", "Members of the stored configuration",
      MetricType::Gauge);
  MetricFamily& evicts = families->Family(
      "coordinator_shard_evicts",
      "Whether the shard evicts keys when it is full", MetricType::Gauge);
  for (const proto::ShardEntry& shard : map.shards()) {
    const std::string number = absl::StrCat(shard.shard());
    MetricFamilies::Add(epochs, static_cast<double>(shard.epoch()),
                        {{"shard", number}});
    MetricFamilies::Add(replicas, shard.members_size(), {{"shard", number}});
    MetricFamilies::Add(evicts, shard.policy().evicts(), {{"shard", number}});
  }
}

}  // namespace

void CoordinatorMetrics::Note(const control::ChangeRecord& record) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (record.abandoned) {
    ++abandoned_;
    return;
  }
  ++done_;
  seconds_ += static_cast<double>(record.TotalNs()) / 1e9;
  for (size_t i = 0; i < control::kChangeSteps; ++i) {
    step_seconds_[i] += static_cast<double>(record.step_ns[i]) / 1e9;
  }
}

std::string CoordinatorMetrics::Text(
    const absl::StatusOr<proto::ClusterStatus>& status) const {
  MetricFamilies families;
  AddOne(&families, "coordinator_leads", "Whether this coordinator leads",
         status.ok());
  if (status.ok() && control::CheckReportsHaveCome(*status).ok()) {
    AddVerdict(control::VerdictOf(*status), &families);
    AddStatus(*status, &families);
    AddHealth(*status, &families);
    AddSurroundings(*status, &families);
    AddControlPlane(status->control_plane(), &families);
  }
  const std::lock_guard<std::mutex> lock(mutex_);
  MetricFamily& changes = families.Family(
      "coordinator_changes_total",
      "Changes of a shard's configuration; abandoned ones are restarted",
      MetricType::Counter);
  MetricFamilies::Add(changes, static_cast<double>(done_),
                      {{"result", "done"}});
  MetricFamilies::Add(changes, static_cast<double>(abandoned_),
                      {{"result", "abandoned"}});
  MetricFamilies::AddSum(
      families.Family("coordinator_change_seconds",
                      "Time from the cause of a configuration change until all "
                      "members serve",
                      MetricType::Summary),
      done_, seconds_);
  MetricFamilies::Add(
      families.Family("coordinator_refused_connections_total",
                      "Connections refused at the limit of open files",
                      MetricType::Counter),
      static_cast<double>(control::Listener::refusals()));
  MetricFamily& steps = families.Family(
      "coordinator_change_step_seconds",
      "Time of each step of configuration changes", MetricType::Summary);
  for (size_t i = 0; i < control::kChangeSteps; ++i) {
    MetricFamilies::AddSum(
        steps, done_, step_seconds_[i],
        {{"step", std::string(control::kChangeStepNames[i])}});
  }
  return families.Text();
}

std::string WhyNotReady(const proto::ClusterStatus& status) {
  const auto& shards = status.map().shards();
  const bool all_serve =
      !shards.empty() &&
      std::all_of(shards.begin(), shards.end(),
                  [](const proto::ShardEntry& s) { return s.active(); });
  if (all_serve) return "";
  return status.warnings().empty() ? "not all shards serve"
                                   : status.warnings(0);
}

}  // namespace whale::daemon
