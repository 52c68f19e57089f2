#include "sim/link_faults.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/hash.h"
#include "common/rare_branch.h"

namespace whale::sim {
namespace {

int64_t LeaseNsOf(const Cluster& cluster) {
  return static_cast<int64_t>(cluster.setup().lease_us) * kMicrosecond;
}

std::string KeyInShard(uint32_t shard, uint32_t shards) {
  for (int i = 0;; ++i) {
    std::string key = absl::StrCat("pause", i);
    if (ShardOfHash(HashKey(key), shards).value() == shard) return key;
  }
}

}  // namespace

void FailLinks(Cluster* cluster, uint32_t server,
               const std::vector<uint32_t>& others, Direction direction,
               LinkFault fault) {
  SimNetwork& network = cluster->network();
  for (const uint32_t other : others) {
    if (direction != Direction::kOut) network.FailLink(other, server, fault);
    if (direction != Direction::kIn) network.FailLink(server, other, fault);
  }
}

// ------------------------------------------------------------------- pauses

WritePauses::WritePauses(Cluster* cluster)
    : cluster_(cluster), client_(cluster->AddClient()) {
  const uint32_t shards = cluster->setup().shards;
  for (uint32_t shard = 0; shard < shards; ++shard) {
    keys_.push_back(KeyInShard(shard, shards));
  }
  Reset();
  for (uint32_t shard = 0; shard < shards; ++shard) Write(shard);
}

void WritePauses::Reset() {
  written_at_ns_.assign(keys_.size(), cluster_->world().now_ns());
  longest_ns_ = 0;
}

int64_t WritePauses::longest_ns() const {
  return std::max(longest_ns_, cluster_->world().now_ns() -
                                   std::ranges::min(written_at_ns_));
}

// Full durability needs every link: deliveries, the chain, and progress cells.
void WritePauses::Write(size_t shard) {
  const std::string value(1000, 'v');
  client_->Submit(
      {.type = client::OperationType::kPut,
       .key = keys_[shard],
       .value = value,
       .full_durability = true},
      [this, shard, running = running_](const client::OperationResult& result) {
        if (!*running) return;
        World& world = cluster_->world();
        if (result.status.ok()) {
          longest_ns_ = longest_ns();
          written_at_ns_[shard] = world.now_ns();
        }
        world.After(10 * kMillisecond, [this, shard, running] {
          if (*running) Write(shard);
        });
      });
  // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): the client owns it
}

// ------------------------------------------------------------------- faults

void LinkFaults::Start(bool checks_progress) {
  if (checks_progress) pauses_ = std::make_unique<WritePauses>(cluster_);
  Plan();
}

void LinkFaults::Plan() {
  const auto pause_ns = static_cast<int64_t>(random_.Below(kSecond));
  cluster_->world().After(100 * kMillisecond + pause_ns, [this] {
    if (!stopped_) Inject();
  });
}

void LinkFaults::Inject() {
  const auto servers = static_cast<uint32_t>(cluster_->server_count());
  const auto server = static_cast<uint32_t>(1 + random_.Below(servers));
  std::vector<uint32_t> others;
  for (uint32_t id = 1; id <= servers; ++id) {
    if (id != server) others.push_back(id);
  }
  if (random_.Chance(0.3)) others = {others[random_.Below(others.size())]};
  const uint64_t direction = random_.Below(3);
  const uint64_t fault = random_.Below(kLinkFaultKinds);
  const std::string what = absl::StrCat(
      "links of server ", server, " with ", absl::StrJoin(others, ","),
      ", direction ", direction, ", kind ", fault);
  RareBranch<"fault: fail-links">();
  cluster_->world().Trace(absl::StrCat("fault: ", what));
  if (pauses_) pauses_->Reset();
  FailLinks(cluster_, server, others, static_cast<Direction>(direction),
            static_cast<LinkFault>(fault));
  const int64_t leases = pauses_ ? 2 * kMaxPauseLeases
                                 : 1 + static_cast<int64_t>(random_.Below(5));
  cluster_->world().After(leases * LeaseNsOf(*cluster_),
                          [this, what] { Repair(what); });
}

void LinkFaults::Repair(const std::string& what) {
  cluster_->network().RepairLinks();
  if (pauses_ &&
      pauses_->longest_ns() > kMaxPauseLeases * LeaseNsOf(*cluster_)) {
    problem_ = absl::StrCat("a shard took no write for ",
                            pauses_->longest_ns() / kMillisecond,
                            " ms after this fault: ", what);
  }
  pauses_.reset();
  Plan();
}

}  // namespace whale::sim
