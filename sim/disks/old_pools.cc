#include "sim/disks/old_pools.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "common/check.h"
#include "common/hash.h"
#include "common/rare_branch.h"
#include "control/core/state/loss_mark.h"
#include "control/core/state/policy.h"
#include "proto/shard_counts.h"

namespace whale::sim {

std::string OldPools::Run() {
  WHALE_CHECK(cluster_->server_count() == 3);
  const proto::ClusterMap& map = *cluster_->coordinator().map();
  const auto spares_a_disk = [](const proto::ShardEntry& shard) {
    return shard.spare_syncs() > 0;
  };
  if (!cluster_->IsWhole() || !std::ranges::all_of(map.shards(), spares_a_disk))
    return "";
  keys_.resize(map.shards_size());
  for (int i = 0; std::ranges::count(keys_, "") > 0; ++i) {
    const std::string key = absl::StrCat("old-pools", i);
    keys_[PlacementOf(map).ShardOf(key, HashKey(key)).value()] = key;
  }
  client_ = cluster_->AddClient();
  if (!LoseWrites()) return "";
  if (!ConsentUntilWhole()) return "the shards do not recover from old pools";
  client_ = cluster_->AddClient();
  for (uint32_t shard = 0; shard < keys_.size(); ++shard) {
    if (const std::string problem = CheckShard(shard); !problem.empty())
      return absl::StrCat("beside old pools, shard ", shard, " ", problem);
  }
  return cluster_->Failure();
}

bool OldPools::LoseWrites() {
  World& world = cluster_->world();
  const uint64_t changes = cluster_->store().changes().stored;
  const size_t lagging = world.random().Below(3);
  std::map<size_t, std::vector<std::byte>> copies;
  for (const size_t index : {(lagging + 1) % 3, (lagging + 2) % 3}) {
    SimMemory& memory = *cluster_->server(index).memory();
    copies[index].assign(memory.base(), memory.base() + memory.length_bytes());
  }
  // With the second write, each disk stores that all have the first.
  for (int i = 0; i < 2; ++i) {
    kept_ = WriteAll();
    if (std::ranges::count(kept_, 0) > 0) return false;
    world.RunUntil(world.now_ns() + 100 * kMillisecond);
  }
  const int64_t stalled_ns = world.now_ns();
  cluster_->server(lagging).memory()->disk()->HangUntil(stalled_ns + kSecond);
  last_ = WriteAll();
  // If the disk has been excluded, the copies replace all members. Nobody can
  // notice that.
  const auto is_changing = [](const proto::StoredShard& shard) {
    return shard.reserved_epoch() != 0;
  };
  if (cluster_->store().changes().stored != changes ||
      std::ranges::any_of(cluster_->store().state()->shards(), is_changing)) {
    return false;
  }

  RareBranch<"fault: old-pools">();
  world.Trace(absl::StrCat("fault: the power fails, and only server ",
                           lagging + 1, " keeps its pool, which lags"));
  const bool forgets_commits = world.random().Chance(0.5);
  if (forgets_commits) cluster_->coordinator().Crash();
  for (size_t i = 0; i < 3; ++i) cluster_->CrashServer(i, /*power=*/true);
  for (const auto& [index, copy] : copies)
    cluster_->server(index).memory()->Replace(copy);
  world.RunUntil(world.now_ns() + 10 * kMillisecond);
  if (forgets_commits) cluster_->coordinator().Start();
  for (size_t i = 0; i < 3; ++i) cluster_->StartServer(i);
  return true;
}

bool OldPools::ConsentUntilWhole() {
  World& world = cluster_->world();
  for (int i = 0; i < 120; ++i) {
    world.RunUntil(world.now_ns() + kSecond / 2);
    if (cluster_->IsWhole()) return true;
    if (!absl::StrContains(cluster_->coordinator().Warnings(),
                           "may be missing the last acknowledged writes")) {
      continue;
    }
    world.Trace("operator: set-policy --min-replicas 1");
    cluster_->coordinator().Ask([](proto::StoredState* state) {
      proto::SetPolicyRequest request;
      request.add_fields("min_replicas");
      request.mutable_policy()->set_min_replicas(1);
      return control::PlanPolicy(request, state);
    });
  }
  return false;
}

std::string OldPools::CheckShard(uint32_t shard) {
  const uint64_t found = Do(client::OperationType::kGet, shard).version;
  if (found < kept_[shard])
    return absl::StrCat("has lost version ", kept_[shard], " of all disks");
  const auto names_last = [&](const proto::LostWrites& lost) {
    return control::IsLoss(lost) && lost.begin() <= last_[shard] &&
           last_[shard] < lost.end();
  };
  const proto::StoredShard& stored =
      cluster_->store().state()->shards(static_cast<int>(shard));
  if (found < last_[shard] && std::ranges::none_of(stored.lost(), names_last))
    return absl::StrCat("does not name the loss of version ", last_[shard]);
  const client::OperationResult next = Do(client::OperationType::kPut, shard);
  if (!next.status.ok())
    return absl::StrCat("takes no write: ", next.status.ToString());
  if (next.version <= last_[shard])
    return absl::StrCat("gives version ", next.version, " after ",
                        last_[shard]);
  return "";
}

std::vector<uint64_t> OldPools::WriteAll() {
  std::vector<uint64_t> versions;
  for (uint32_t shard = 0; shard < keys_.size(); ++shard) {
    const client::OperationResult result =
        Do(client::OperationType::kPut, shard);
    versions.push_back(result.status.ok() ? result.version : 0);
  }
  return versions;
}

client::OperationResult OldPools::Do(client::OperationType type,
                                     uint32_t shard) {
  constexpr int64_t kTimeoutNs = 30 * kSecond;
  std::optional<client::OperationResult> done;
  client_->Submit(
      {.type = type,
       .key = keys_[shard],
       .value = type == client::OperationType::kPut ? "value" : "",
       .timeout_ns = kTimeoutNs},
      [&done](client::OperationResult result) { done = std::move(result); });
  World& world = cluster_->world();
  const int64_t end_ns = world.now_ns() + 2 * kTimeoutNs;
  while (!done && world.RunOne(end_ns)) {
  }
  WHALE_CHECK(done.has_value());
  return *std::move(done);
}

}  // namespace whale::sim
