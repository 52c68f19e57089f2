#include "control/core/recovery/strays.h"

#include <cstddef>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "control/core/state/options.h"
#include "control/core/state/workers.h"

namespace whale::control {
namespace {

constexpr size_t kMaxStrays = 64;
constexpr int64_t kStrayShownNs = 60'000'000'000;

// The --id of the process that runs the server.
uint32_t HostIdOf(uint32_t server, uint32_t workers) {
  return workers == 1 ? server : HostOfWorker(server);
}

}  // namespace

void Strays::OnRefused(const proto::ServerReport& report,
                       const std::string& why, const proto::StoredState& state,
                       int64_t now_ns) {
  const uint32_t id = report.server_id();
  if (report.cluster_uuid().empty()) {
    const uint32_t workers = WorkersOf(report);
    if (workers != WorkersOf(state) && id <= kMaxServers) {
      misfit_hosts_[HostIdOf(id, workers)] = {workers, now_ns};
    }
    return;
  }
  if (report.cluster_uuid() == state.cluster_uuid()) return;
  if (strays_.size() >= kMaxStrays && !strays_.contains(id)) {
    strays_.erase(strays_.begin());
  }
  Stray& stray = strays_[id];
  if (stray.pool_uuid != report.pool_uuid()) {
    stray = {.pool_uuid = report.pool_uuid(), .first_ns = now_ns};
  }
  stray.machine =
      report.machine().empty() ? report.fabric_address() : report.machine();
  stray.why = why;
  stray.heard_ns = now_ns;
  stray.has_exited = report.ticket_key() == 0;
}

bool Strays::IsShown(uint32_t id, int64_t now_ns) const {
  const Stray& stray = strays_.at(id);
  if (stray.is_dismissed) return false;
  if (now_ns - stray.heard_ns <= kStrayShownNs) return true;
  // Without a supervisor it never calls again, though it has the data. But if
  // its host has registered that id, it had only a wrong --dir.
  const ServerState* own = registry_->Find(id);
  return stray.has_exited &&
         (own == nullptr || own->report.machine() != stray.machine);
}

std::string Strays::NamesOfShown(int64_t now_ns) const {
  std::vector<std::string> names;
  for (const auto& [id, stray] : strays_) {
    if (!IsShown(id, now_ns)) continue;
    names.push_back(absl::StrCat("server ", id, " on ", stray.machine));
  }
  return absl::StrJoin(names, ", ");
}

std::string Strays::Dismiss(int64_t now_ns) {
  const std::string names = NamesOfShown(now_ns);
  if (names.empty()) return "the status shows no server of another cluster";
  for (auto& [id, stray] : strays_) stray.is_dismissed |= IsShown(id, now_ns);
  return absl::StrCat(
      "dismissed: ", names,
      ". The next leading coordinator shows those again that still call");
}

bool Strays::IsClusterEmpty(int64_t since_ns) const {
  for (const auto& [id, server] : registry_->servers()) {
    // Its next report may bring the first key.
    if (server.attached && server.heard_ns < since_ns) return false;
    for (const proto::ShardReport& shard : server.report.shards()) {
      if (shard.records() > shard.deleted_keys()) return false;
    }
  }
  return true;
}

std::set<uint32_t> Strays::Displaced(int64_t now_ns) const {
  std::set<uint32_t> servers;
  for (const auto& [id, stray] : strays_) {
    // With the id of a server of a cluster in use, it is a predecessor, or has
    // a wrong address.
    if (IsShown(id, now_ns) &&
        (registry_->Find(id) == nullptr || IsClusterEmpty(stray.first_ns))) {
      servers.insert(id);
    }
  }
  return servers;
}

void Strays::WarnOfWorkers(const proto::StoredState& state,
                           proto::ClusterStatus* status) const {
  const uint32_t workers = WorkersOf(state);
  std::set<uint32_t> named;
  for (const proto::StoredServer& server : state.servers()) {
    const uint32_t host = HostIdOf(server.server_id(), workers);
    const auto misfit = misfit_hosts_.find(host);
    if (misfit == misfit_hosts_.end() || !named.insert(host).second) continue;
    const ServerState* own = registry_->Find(server.server_id());
    if (own != nullptr &&
        (own->attached || own->heard_ns > misfit->second.heard_ns))
      continue;
    status->add_warnings(absl::StrCat(
        "host ", host,
        " was refused: it has new pools, and its number of workers is ",
        misfit->second.workers, "; start it with `--workers ", workers,
        "`, as the cluster was formed"));
  }
}

void Strays::AddWarnings(const proto::StoredState& state, int64_t now_ns,
                         proto::ClusterStatus* status) const {
  WarnOfWorkers(state, status);
  const std::string names = NamesOfShown(now_ns);
  if (names.empty()) return;
  if (!registry_->servers().empty() && !status->map().shards().empty()) {
    status->add_warnings(absl::StrCat(
        "refused with a pool that belongs to another cluster, not to this "
        "one: ",
        names,
        ". If this cluster has your keys, stop each of them or correct its "
        "--coordinator or --dir, and run `whale admin dismiss-strays`. "
        "If your keys are missing, this cluster may have formed in place of "
        "one whose store was lost: see recovery.md, \"An empty cluster has "
        "formed\""));
    return;
  }
  // Without servers of its own, the store is simply the wrong one.
  for (const auto& [id, stray] : strays_) {
    if (!IsShown(id, now_ns)) continue;
    status->add_warnings(absl::StrCat("on ", stray.machine, ", ", stray.why));
  }
}

}  // namespace whale::control
