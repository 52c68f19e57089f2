#include "sim/failover/paused_hosts.h"

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/hash.h"
#include "common/rare_branch.h"
#include "control/core/state/server_list.h"
#include "proto/shard_counts.h"
#include "sim/pick.h"

namespace whale::sim {
namespace {

// Each exclusion doubles the time until the server may rejoin.
constexpr int kMaxPausedHosts = 3;
// So many reads, so far apart, get a voucher and renew it.
constexpr int kBusyReads = 20;
constexpr int64_t kBusyReadPauseNs = 2 * kMillisecond;
constexpr int64_t kLookAgainNs = 10 * kMillisecond;

// Returns null while the coordinator has no map.
const proto::ShardEntry* EntryOfKey(Cluster* cluster, const std::string& key) {
  const proto::ClusterMap* map = cluster->coordinator().map();
  if (map == nullptr || map->shards().empty()) return nullptr;
  return &map->shards(PlacementOf(*map).ShardOf(key, HashKey(key)).value());
}

}  // namespace

void PausedHosts::Start() {
  writer_ = workload_->AddIdleClient(/*host=*/0);
  After(100 * kMillisecond, [this] { Aim(); });
}

void PausedHosts::Stop() {
  is_stopped_ = true;
  if (server_ == 0) return;
  Continue();
  SetLinks(/*are_cut=*/false);
}

void PausedHosts::After(int64_t delay_ns, std::function<void()> action) {
  cluster_->world().After(delay_ns, [this, action = std::move(action)] {
    if (!is_stopped_) action();
  });
}

void PausedHosts::Aim() {
  const std::vector<std::string>& keys = workload_->keys();
  key_ = keys[random_.Below(keys.size())];
  const proto::ShardEntry* shard = EntryOfKey(cluster_, key_);
  if (shard == nullptr || !cluster_->IsWhole())
    return After(kLookAgainNs, [this] { Aim(); });
  server_ = shard->members(random_.Chance(0.7) ? 0
                                               : static_cast<int>(random_.Below(
                                                     shard->members_size())));
  // If any pause of a server stops its clock, a pause of the reader's machine
  // could make that two machines, against which nothing is promised.
  host_ =
      cluster_->setup().pauses_stop_clocks
          ? Host::kOfServer
          : Pick(random_, {Host::kOfServer, Host::kOfReader, Host::kOfBoth});
  reader_ = workload_->AddIdleClient(host_ == Host::kOfBoth ? server_ : 0);
  Read(kBusyReads, [this] { Pause(); });
}

void PausedHosts::Read(int count, const std::function<void()>& then) {
  if (count == 0) return then();
  workload_->Submit(reader_,
                    {.type = client::OperationType::kGet,
                     .key = key_,
                     .replica = server_,
                     .timeout_ns = 200 * kMillisecond},
                    "", /*final_read=*/false, [](size_t) {});
  After(kBusyReadPauseNs, [this, count, then] { Read(count - 1, then); });
}

void PausedHosts::Pause() {
  World& world = cluster_->world();
  RareBranch<"fault: pause-hosts">();
  world.Trace(absl::StrCat("fault: a paused host, aimed at server ", server_));
  const auto lease_ns =
      static_cast<int64_t>(cluster_->setup().lease_us) * kMicrosecond;
  until_ns_ = world.now_ns() + 2 * lease_ns + kSecond;
  is_paused_ = true;
  SetLinks(/*are_cut=*/true);
  if (host_ != Host::kOfReader)
    cluster_->server(server_ - 1).PauseWithClockUntil(until_ns_);
  if (host_ != Host::kOfServer)
    workload_->client(reader_).PauseWithClockUntil(until_ns_);
  OverwriteOnceExcluded();
}

void PausedHosts::OverwriteOnceExcluded() {
  const auto read_again = [this] {
    Continue();
    Read(kBusyReads, [this] {
      SetLinks(/*are_cut=*/false);
      server_ = 0;
      if (++faults_ < kMaxPausedHosts) After(kLookAgainNs, [this] { Aim(); });
    });
  };
  const int64_t left_ns = until_ns_ - cluster_->world().now_ns();
  if (left_ns <= 0) return read_again();
  const proto::ShardEntry* shard = EntryOfKey(cluster_, key_);
  if (shard == nullptr || !shard->active() ||
      control::Contains(shard->members(), server_)) {
    return After(kLookAgainNs, [this] { OverwriteOnceExcluded(); });
  }
  const std::string name = absl::StrCat("aimed", workload_->Stamp());
  const std::string value = MakeValue(name, 0);
  workload_->Submit(writer_,
                    {.type = client::OperationType::kPut,
                     .key = key_,
                     .value = value,
                     .timeout_ns = left_ns},
                    name, /*final_read=*/false,
                    [this, read_again](size_t) { After(0, read_again); });
}

void PausedHosts::Continue() {
  if (!std::exchange(is_paused_, false)) return;
  if (host_ != Host::kOfReader) cluster_->server(server_ - 1).Resume();
  workload_->client(reader_).Resume();
}

void PausedHosts::SetLinks(bool are_cut) {
  SimNetwork& network = cluster_->network();
  const auto set = [&](uint32_t one, uint32_t other) {
    for (const auto& [from, to] : {std::pair(one, other), {other, one}}) {
      are_cut ? network.CutLink(from, to) : network.HealLink(from, to);
    }
  };
  set(workload_->client(reader_).node(), kCoordinatorNode);
  set(server_, kCoordinatorNode);
  for (uint32_t other = 1; other <= cluster_->server_count(); ++other) {
    if (other != server_) set(server_, other);
  }
}

}  // namespace whale::sim
