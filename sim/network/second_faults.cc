#include "sim/network/second_faults.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "common/rare_branch.h"
#include "logstore/record.h"

namespace whale::sim {
namespace {

// At 300 ms, a copy takes a round trip for each of the small segments.
constexpr int64_t kServiceNs = 60 * kSecond;
constexpr int64_t kReturnNs = 120 * kSecond;
constexpr size_t kBallastValueBytes = 1000;

}  // namespace

void SecondFaults::RunFor(int64_t min_ms, int64_t max_ms) {
  World& world = cluster_->world();
  world.RunUntil(world.now_ns() +
                 world.Between(min_ms * kMillisecond, max_ms * kMillisecond));
}

void SecondFaults::Unplug(size_t index) {
  const uint32_t server = cluster_->server(index).node();
  RareBranch<"fault: second-faults">();
  cluster_->world().Trace(
      absl::StrCat("fault: server ", server, " has no network"));
  for (const uint32_t node : cluster_->Nodes()) {
    if (node == server) continue;
    cluster_->network().CutLink(server, node);
    cluster_->network().CutLink(node, server);
  }
}

bool SecondFaults::PutAll(const std::string& prefix, uint64_t count,
                          size_t value_bytes) {
  const std::string value(value_bytes, 'b');
  uint64_t ended = 0;
  bool all_succeed = true;
  // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): the client owns it
  for (uint64_t i = 0; i < count; ++i) {
    const std::string key = absl::StrCat(prefix, i);
    client_->Submit({.type = client::OperationType::kPut,
                     .key = key,
                     .value = value,
                     .timeout_ns = kServiceNs},
                    [&](const client::OperationResult& result) {
                      ++ended;
                      if (result.status.ok()) return;
                      all_succeed = false;
                      cluster_->world().Trace(
                          absl::StrCat(prefix, ": ", result.status.message()));
                    });
  }
  while (ended < count) RunFor(10, 10);
  return all_succeed;
}

std::string SecondFaults::Fill(uint64_t bytes) {
  constexpr uint64_t kAtOnce = 16;
  client_ = cluster_->AddClient();
  const uint64_t records =
      bytes / logstore::RecordBytes(16, kBallastValueBytes);
  for (uint64_t i = 0; i < records / kAtOnce; ++i) {
    if (!PutAll(absl::StrCat("ballast", i, "/"), kAtOnce, kBallastValueBytes)) {
      return "the pools cannot be filled";
    }
  }
  return "";
}

bool SecondFaults::Interrupt(size_t index) {
  if (random_.Chance(0.6)) {
    Unplug(index);
    RunFor(300, 3000);
    cluster_->network().HealAllLinks();
    return true;
  }
  cluster_->CrashServer(index, /*power=*/false);
  const bool keeps_pool = random_.Chance(0.7);
  if (!keeps_pool) cluster_->server(index).LosePool();
  RunFor(0, 3000);
  cluster_->StartServer(index);
  return keeps_pool;
}

// It may also have been excluded as slow, or have joined a moment ago.
bool SecondFaults::HasAllValues(size_t index) const {
  ServerNode& server = cluster_->server(index);
  const auto& reports = server.server()->last_report().shards();
  return std::ranges::all_of(
      cluster_->store().state()->shards(),
      [&](const proto::StoredShard& shard) {
        const auto own = std::ranges::find(reports, shard.shard(),
                                           &proto::ShardReport::shard);
        return own != reports.end() &&
               std::ranges::count(shard.members(), server.node()) > 0 &&
               own->holes().empty() && own->announced() >= shard.committed();
      });
}

std::string SecondFaults::RunEpisode() {
  const size_t first = random_.Below(3);
  const size_t second = (first + 1 + random_.Below(2)) % 3;
  RunFor(0, 2000);
  const bool has_pool = Interrupt(first);
  if (random_.Chance(0.8)) {
    RunFor(0, random_.Chance(0.7) ? 20 : 1500);
    Unplug(second);
    if (random_.Chance(0.5)) cluster_->CrashServer(second, /*power=*/false);
    // A new leader that hears of one known pool must wait for consent.
    if (has_pool && random_.Chance(0.3)) {
      RunFor(0, 3000);
      cluster_->coordinator().Crash();
      cluster_->coordinator().Start();
    }
    if (random_.Chance(0.2)) {
      RunFor(1500, 3000);  // it returns during the refill
    } else if (PutAll("service", 12, 10)) {
      RareBranch<"service: two of three servers serve">();
    } else if (HasAllValues(3 - first - second)) {
      return "two of three servers do not serve";
    }
    cluster_->network().HealAllLinks();
    cluster_->StartServer(second);
  }
  const int64_t end_ns = cluster_->world().now_ns() + kReturnNs;
  RunFor(500, 500);
  while (!cluster_->IsWhole()) {
    if (cluster_->world().now_ns() > end_ns) return "a server does not rejoin";
    RunFor(100, 100);
  }
  return "";
}

}  // namespace whale::sim
