// What the operator does after failures and losses.
#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "proto/shard_counts.h"
#include "sim/crossing/admin.h"

namespace whale::sim::crossing {
namespace {

// All servers that run have reported by then.
constexpr int64_t kReportedNs = kLeaseNs;

bool Serves(ServerNode& server, const proto::ShardEntry& shard) {
  if (!server.running() || server.is_stopping()) return false;
  const auto& reports = server.server()->last_report().shards();
  const auto index = static_cast<int>(shard.shard());
  if (index >= reports.size()) return false;
  const proto::ShardReport& report = reports.at(index);
  return report.phase() == proto::SHARD_ACTIVE &&
         report.epoch() == shard.epoch() &&
         report.durable() >= report.history().rbegin()->start();
}

// Returns true if the server's present process has been a member of the shard.
bool HasAdopted(ServerNode& server, uint32_t shard) {
  if (!server.running()) return false;
  const auto& reports = server.server()->last_report().shards();
  const auto index = static_cast<int>(shard);
  return index < reports.size() && reports.at(index).has_adopted();
}

}  // namespace

bool Admin::HasAllReplicas() const {
  Cluster& cluster = stage_->cluster();
  const proto::ClusterMap* map = cluster.coordinator().map();
  if (map == nullptr || map->shards().empty() || stored() == nullptr ||
      cluster.store().lacks_values()) {
    return false;
  }
  const auto is_complete = [&](const proto::ShardEntry& shard) {
    const auto& members = shard.members();
    return shard.active() &&
           static_cast<uint32_t>(members.size()) >= stored()->replicas() &&
           std::all_of(members.begin(), members.end(), [&](uint32_t id) {
             return Serves(stage_->server(id), shard);
           });
  };
  return std::all_of(map->shards().begin(), map->shards().end(), is_complete);
}

void Admin::LosePools(const std::vector<uint32_t>& ids) {
  for (const uint32_t id : ids) stage_->Crash(id);
  for (const uint32_t id : ids) {
    stage_->server(id).LosePool();
    stage_->Start(id);
  }
  pools_lost_at_ns_ = stage_->now_ns();
}

bool Admin::DeclareShardLost(uint32_t shard) {
  proto::DeclareLostRequest request;
  request.set_shard(shard);
  request.set_whole_shard(true);
  request.set_discard_remains(true);
  const ShardCounts counts = CountsOf(*stored());
  if (!stage_->cluster().coordinator().DeclareLost(request)) return false;
  stage_->world().Trace(
      absl::StrCat("operator: declares shard ", shard, " lost"));
  stage_->ledger().Lose(Ledger::Loss::kVanish, counts.Kept(shard),
                        stage_->now_ns());
  stage_->judge().Grant(Excuse::kLoss);
  return true;
}

// A declaration that only the lost store knew must be made again.
void Admin::RepeatDeclarations() {
  if (stored() == nullptr || stage_->now_ns() < recovered_at_ns_ + kTimeoutNs) {
    return;
  }
  const std::string warnings = stage_->cluster().coordinator().Warnings();
  for (const uint32_t shard : std::set(declared_)) {
    if (absl::StrContains(warnings, absl::StrCat("declare-lost ", shard,
                                                 " --discard-remains")) &&
        DeclareShardLost(shard)) {
      declared_.erase(shard);
      stage_->judge().Grant(Excuse::kOutage, kRecoveryNs);
    }
  }
}

void Admin::DeclareLost(const std::vector<uint32_t>& ids) {
  is_data_lost_ = true;
  stage_->Sleep(kReportedNs);
  declared_.clear();
  const auto is_handled = [&](const proto::StoredShard& shard) {
    const ShardCounts counts = CountsOf(*stored());
    // A plan may move an intact shard into the new pools meanwhile.
    const bool is_lost = std::all_of(
        shard.members().begin(), shard.members().end(), [&](uint32_t id) {
          return std::count(ids.begin(), ids.end(), id) > 0 &&
                 !HasAdopted(stage_->server(id), shard.shard());
        });
    // The child of a split begins its copy again by itself.
    if (!is_lost || shard.shard() >= counts.kept ||
        declared_.contains(shard.shard())) {
      return true;
    }
    if (DeclareShardLost(shard.shard())) declared_.insert(shard.shard());
    return false;  // it is still to be stored
  };
  stage_->Await("shards to be declared lost", [&] {
    return std::all_of(stored()->shards().begin(), stored()->shards().end(),
                       is_handled);
  });
}

// The operator knows that all servers are there, so a risk is no reason to
// wait. It takes data only if all pools of a shard were lost.
void Admin::Recover() {
  proto::RecoverRequest request;
  request.set_confirm(true);
  request.set_accept_loss(true);
  const auto reply = stage_->cluster().coordinator().Recover(request);
  if (!reply.ok() || !reply->stored()) return;
  stage_->world().Trace(absl::StrCat("operator: recovers the store; risks: ",
                                     absl::StrJoin(reply->risks(), "; ")));
  Judge& judge = stage_->judge();
  recovered_at_ns_ = stage_->now_ns();
  judge.Grant(Excuse::kOutage, kRecoveryNs);
  // Logs skip the versions that lost writes may have had.
  if (!reply->risks().empty()) {
    judge.Grant(Excuse::kFeedGap, kRecoveryNs + kTimeoutNs);
  }
  // One of two replicas may have continued alone, and only the store knew.
  if (stage_->cluster().setup().Replicas() == 2 &&
      pools_lost_at_ns_ != INT64_MAX) {
    judge.Grant(Excuse::kLoss);
  }
  if (!is_data_lost_ || reply->risks().empty()) return;
  judge.Grant(Excuse::kLoss);
  for (const auto loss : {Ledger::Loss::kVanish, Ledger::Loss::kRevert}) {
    stage_->ledger().Lose(loss, kAllHashes, stage_->now_ns());
  }
}

// The manual's advice for a shard whose other pools are gone for good.
void Admin::AllowOneSurvivor() {
  if (stage_->now_ns() - kTimeoutNs < pools_lost_at_ns_) return;
  pools_lost_at_ns_ = stage_->now_ns();
  std::vector<uint32_t> waiting;
  for (const proto::ShardEntry& shard :
       stage_->cluster().coordinator().map()->shards()) {
    if (!shard.active()) waiting.push_back(shard.shard());
  }
  if (waiting.empty() || !SetMinReplicas(waiting, 1)) return;
  weakened_.insert(waiting.begin(), waiting.end());
  stage_->judge().Grant(Excuse::kOutage, kRecoveryNs);
}

// A shard that has filled its part of one pool may not fit into another.
void Admin::FreeSpaceIfAsked() {
  if (free_space_ && stage_->now_ns() > stage_->last_start_ns() + kRecoveryNs &&
      absl::StrContains(stage_->cluster().coordinator().Warnings(),
                        "delete keys")) {
    free_space_();
  }
}

void Admin::Heal() {
  const auto is_healthy = [this] {
    stage_->StartAll();
    CheckWaits();
    if (HasAllReplicas()) return true;
    if (stage_->now_ns() < stage_->last_start_ns() + kReportedNs) return false;
    const proto::ClusterMap* map = stage_->cluster().coordinator().map();
    if (map == nullptr || map->shards().empty()) {
      Recover();
    } else {
      AllowOneSurvivor();
      FreeSpaceIfAsked();
      if (is_data_lost_ && recovered_at_ns_ != 0) RepeatDeclarations();
    }
    return false;
  };
  if (!stage_->Await("all replicas to serve", is_healthy)) return;
  pools_lost_at_ns_ = INT64_MAX;
  is_data_lost_ = false;
  recovered_at_ns_ = 0;
  if (weakened_.empty()) return;
  // A child has the policy of its parent.
  weakened_.clear();
  SetMinReplicas({}, stored()->policy().min_replicas());
  stage_->Sleep(kReportedNs);
  stage_->Await("the old policy", is_healthy);
}

}  // namespace whale::sim::crossing
