#include "sim/failover/client_copies.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "common/check.h"
#include "common/hash.h"
#include "common/rare_branch.h"
#include "proto/shard_counts.h"

namespace whale::sim {
namespace {

constexpr int kSnapshotsOfClients = 4;
constexpr int kCopiesOfSnapshot = 2;

}  // namespace

void ClientCopies::Start(int64_t duration_ns) {
  for (int i = 0; i < kSnapshotsOfClients; ++i) {
    world_->After(static_cast<int64_t>(random_.Below(duration_ns)),
                  [this] { TakeSnapshot(); });
  }
}

// A busy original soon lets the servers forget its outcomes. An earlier copy is
// idle, so the outcomes that its copies meet are still there.
void ClientCopies::TakeSnapshot() {
  if (is_stopped_) return;
  const size_t position = !copies_.empty() && random_.Chance(0.5)
                              ? copies_[random_.Below(copies_.size())]
                              : random_.Below(workload_->client_count());
  ClientNode& original = workload_->client(position);
  if (!original.can_be_copied()) return;
  RareBranch<"client: is copied">();
  world_->Trace(absl::StrCat("node ", original.node(), " is copied"));
  const size_t key = random_.Below(workload_->keys().size());
  for (int i = 0; i < kCopiesOfSnapshot; ++i) {
    const size_t copy = copies_.emplace_back(workload_->AddIdleClient(0));
    workload_->client(copy).BecomeCopyOf(original);
    const auto pause_ns = static_cast<int64_t>(
        random_.Below((500 * kMillisecond) >> random_.Below(16)));
    workload_->client(copy).PauseUntil(world_->now_ns() + pause_ns);
    world_->After(pause_ns,
                  [this, copy, key] { Put(copy, key, 1 + random_.Below(3)); });
  }
}

std::string ClientCopies::CheckConnections() {
  WHALE_CHECK(is_stopped_);
  const std::string& key = workload_->keys()[0];
  ClientNode& original = workload_->client(workload_->AddIdleClient(0));
  AwaitGet(original, {.key = key});
  if (!original.can_be_copied()) return "";
  const proto::ClusterMap map = original.core()->map();
  const uint32_t shard = PlacementOf(map).ShardOf(key, HashKey(key)).value();
  const client::Operation get{
      .key = key, .replica = map.shards(static_cast<int>(shard)).members(0)};
  const auto read_by_copy = [&] -> ClientNode& {
    ClientNode& copy = workload_->client(workload_->AddIdleClient(0));
    copy.BecomeCopyOf(original);
    AwaitGet(copy, get);
    return copy;
  };
  ClientNode& first = read_by_copy();
  const uint64_t source = first.core()->SourceOf(shard);
  read_by_copy();
  AwaitGet(first, get);
  if (first.core()->SourceOf(shard) == source ||
      first.core()->map().version() != map.version()) {
    return "";
  }
  return "a copy of a client has lost its connection to another copy";
}

void ClientCopies::AwaitGet(ClientNode& node, const client::Operation& get) {
  bool is_done = false;
  node.Submit(get, [&](const client::OperationResult&) { is_done = true; });
  while (!is_done) world_->RunUntil(world_->now_ns() + kMillisecond);
}

void ClientCopies::Put(size_t position, size_t key, uint64_t count) {
  if (is_stopped_ || count == 0) return;
  const std::string name = absl::StrCat("copy", puts_++);
  const std::string value = MakeValue(name, 16);
  workload_->Submit(
      position,
      {.type = client::OperationType::kPut,
       .key = workload_->keys()[key],
       .value = value,
       .timeout_ns = 2 * kSecond},
      name, /*final_read=*/false,
      [this, position, key, count](size_t) { Put(position, key, count - 1); });
}

}  // namespace whale::sim
