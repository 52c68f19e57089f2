#include "sim/failover/paused_hosts.h"

#include <algorithm>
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
// A little more than the shortest peer lease.
constexpr int64_t kBeyondVoucherNs = 60 * kMillisecond;

// Returns null while the coordinator has no map.
const proto::ShardEntry* EntryOfKey(Cluster* cluster, const std::string& key) {
  const proto::ClusterMap* map = cluster->coordinator().map();
  if (map == nullptr || map->shards().empty()) return nullptr;
  return &map->shards(PlacementOf(*map).ShardOf(key, HashKey(key)).value());
}

}  // namespace

bool MayPauseAnySet(const ClusterSetup& setup) {
  // A physical server gives vouchers, so no pause may stop its clock as well.
  return setup.reads != ReadPolicy::kLeased &&
         (setup.virtual_servers == kAllServers ||
          (setup.virtual_servers != 0 && !setup.pauses_stop_clocks));
}

HostAim DrawHostAim(const ClusterSetup& setup, Prng& random) {
  using enum HostAim;
  if (MayPauseAnySet(setup) && random.Chance(0.8)) return kAnySet;
  // If any pause of a server stops its clock, a pause of the reader's machine
  // could make that two machines, against which nothing is promised.
  return setup.pauses_stop_clocks
             ? Pick(random, {kServer, kReply, kCallback, kExclusion})
             : Pick(random, {kServer, kReader, kReader, kBoth, kBoth, kReply,
                             kCallback, kExclusion});
}

const char* HostAimName(HostAim aim) {
  static constexpr const char* kNames[] = {
      "aim-at-server",   "aim-at-reader",    "aim-at-both",   "aim-at-reply",
      "aim-at-callback", "aim-at-exclusion", "aim-at-any-set"};
  return kNames[static_cast<size_t>(aim)];
}

void PausedHosts::Start(HostAim first) {
  aim_ = first;
  writer_ = workload_->AddIdleClient(/*host=*/0);
  After(100 * kMillisecond, [this] { Aim(); });
}

void PausedHosts::Stop() {
  is_stopped_ = true;
  if (!are_links_cut_) return;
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
  // A writer without connections and a session would outlast the voucher.
  for (const uint32_t member : shard->members()) GetAt(writer_, member);
  Put(kSecond, [this] { BeginReading(); });
}

void PausedHosts::BeginReading() {
  reader_ = workload_->AddIdleClient(aim_ == HostAim::kBoth ? server_ : 0);
  Read(kBusyReads, [this] {
    if (aim_ != HostAim::kReply) return Pause();
    After(kBeyondVoucherNs, [this] { StallBeforeVoucher(); });
  });
}

// The third get after a rest asks for a voucher, which the server still gives.
void PausedHosts::StallBeforeVoucher() {
  Read(2, [this] {
    Get();
    // The client has sent it by then, and no reply has come.
    After(4 * kMicrosecond, [this] {
      workload_->client(reader_).PauseUntil(cluster_->world().now_ns() +
                                            2 * kLookAgainNs);
      After(kLookAgainNs, [this] { Pause(); });
    });
  });
}

void PausedHosts::Read(int count, const std::function<void()>& then) {
  if (count == 0) return then();
  Get();
  After(kBusyReadPauseNs, [this, count, then] { Read(count - 1, then); });
}

void PausedHosts::GetAt(size_t client, uint32_t server) {
  workload_->Submit(client,
                    {.type = client::OperationType::kGet,
                     .key = key_,
                     .replica = server,
                     .timeout_ns = 200 * kMillisecond},
                    "", /*final_read=*/false, [](size_t) {});
}

void PausedHosts::Pause() {
  World& world = cluster_->world();
  RareBranch<"fault: pause-hosts">();
  world.Trace(absl::StrCat("fault: a paused host, with the reader of server ",
                           server_, ": ", HostAimName(aim_)));
  const auto lease_ns =
      static_cast<int64_t>(cluster_->setup().lease_us) * kMicrosecond;
  until_ns_ = world.now_ns() + 2 * lease_ns + kSecond;
  servers_ = {server_};
  clients_.clear();
  if (aim_ == HostAim::kAnySet) return PauseAnySet();
  SetLinks(/*are_cut=*/true);
  if (aim_ == HostAim::kExclusion) {
    // Its last reports have arrived by then.
    After(2 * kLookAgainNs, [this] { FeignDeath(); });
    return ReadUntilExcluded(/*looks=*/0);
  }
  is_paused_ = true;
  ClientNode& reader = workload_->client(reader_);
  stalled_at_ns_ = reader.clock().NowNs();
  if (aim_ == HostAim::kReply || aim_ == HostAim::kCallback)
    reader.PauseUntil(until_ns_);
  if (aim_ != HostAim::kReader)
    cluster_->server(server_ - 1).PauseWithClockUntil(until_ns_);
  if (aim_ == HostAim::kReader || aim_ == HostAim::kBoth)
    reader.PauseWithClockUntil(until_ns_);
  OverwriteOnceExcluded();
}

void PausedHosts::PauseAnySet() {
  RareBranch<"fault: pause any set of machines">();
  World& world = cluster_->world();
  if (random_.Chance(0.2)) {
    // It continues first, because nobody is excluded without it.
    const int64_t pause_ns = world.Between(kMillisecond, kSecond);
    SimClock* const clock = &cluster_->coordinator().clock();
    clock->Stop();
    world.After(pause_ns, [clock] { clock->Continue(); });
    cluster_->coordinator().PauseUntil(world.now_ns() + pause_ns);
    until_ns_ += pause_ns;
  }
  for (uint32_t other = 1; other <= cluster_->server_count(); ++other) {
    if (other != server_ && random_.Chance(0.2)) servers_.push_back(other);
  }
  SetLinks(/*are_cut=*/true);
  is_paused_ = true;
  for (const uint32_t id : servers_) {
    ServerNode& server = cluster_->server(id - 1);
    cluster_->setup().IsVirtual(id) ? server.PauseWithClockUntil(until_ns_)
                                    : server.PauseUntil(until_ns_);
  }
  for (size_t client = 0; client <= reader_; ++client) {
    if (client == writer_ || !random_.Chance(client == reader_ ? 0.8 : 0.2))
      continue;
    clients_.push_back(client);
    workload_->client(client).PauseWithClockUntil(until_ns_);
  }
  OverwriteOnceExcluded();
}

// Silence alone would take a whole lease, in which other faults mostly end the
// epoch first.
void PausedHosts::FeignDeath() {
  ServerNode& server = cluster_->server(server_ - 1);
  cluster_->coordinator().OnServerGone(server.id(), server.incarnation());
  cluster_->set_report_filter([id = server_, process = server.incarnation()](
                                  proto::ServerReport* report) {
    if (report->server_id() == id) return;
    report->clear_peer_evidence();
    proto::PeerEvidence* evidence = report->add_peer_evidence();
    evidence->set_server_id(id);
    evidence->set_incarnation(process.value());
    evidence->set_redial_failed(true);
  });
}

bool PausedHosts::IsExcluded() const {
  const proto::ShardEntry* shard = EntryOfKey(cluster_, key_);
  return shard != nullptr && !control::Contains(shard->members(), server_);
}

// An idle client's map is old, and it would first try the excluded server.
// REQUIRES: the coordinator has a map.
void PausedHosts::Put(int64_t timeout_ns, std::function<void()> then) {
  workload_->client(writer_).core()->OnWatchedMap(
      *cluster_->coordinator().map());
  const std::string name = absl::StrCat(
      "a", absl::Dec(++puts_, absl::kZeroPad4), workload_->Stamp());
  const std::string value = MakeValue(name, 0);
  workload_->Submit(writer_,
                    {.type = client::OperationType::kPut,
                     .key = key_,
                     .value = value,
                     .timeout_ns = timeout_ns},
                    name, /*final_read=*/false,
                    [this, then = std::move(then)](size_t) { After(0, then); });
}

void PausedHosts::OverwriteOnceExcluded() {
  const auto read_again = [this] {
    if (aim_ == HostAim::kCallback) {
      // The callback begins a get, in a step that began before the stall.
      Get();
      workload_->client(reader_).clock().ReadEarlier(stalled_at_ns_);
    }
    Continue();
    After(kBusyReadPauseNs, [this] { Read(kBusyReads, [this] { End(); }); });
  };
  const int64_t left_ns = until_ns_ - cluster_->world().now_ns();
  if (left_ns <= 0) return read_again();
  if (!IsExcluded() || !EntryOfKey(cluster_, key_)->active())
    return After(kLookAgainNs, [this] { OverwriteOnceExcluded(); });
  Put(left_ns, read_again);
}

// The other members renew the reader's voucher until they end the epoch.
void PausedHosts::ReadUntilExcluded(int looks) {
  if (cluster_->world().now_ns() >= until_ns_) return End();
  if (!IsExcluded()) {
    if (looks % 4 == 0) Get();
    return After(kMillisecond, [this, looks] { ReadUntilExcluded(looks + 1); });
  }
  cluster_->world().Trace("fault: the coordinator's clock jumps");
  cluster_->coordinator().clock().Jump(kBeyondVoucherNs);
  // A new client's first request makes the coordinator read its clock.
  workload_->AddIdleClient(/*host=*/0);
  OverwriteOnceActive();
  Read(kBusyReads, [this] { End(); });
}

void PausedHosts::OverwriteOnceActive() {
  if (!are_links_cut_) return;
  if (!IsExcluded() || !EntryOfKey(cluster_, key_)->active())
    return After(kMillisecond, [this] { OverwriteOnceActive(); });
  Put(kSecond, [] {});
}

void PausedHosts::End() {
  SetLinks(/*are_cut=*/false);
  aim_ = DrawHostAim(cluster_->setup(), random_);
  if (++faults_ < kMaxPausedHosts) After(kLookAgainNs, [this] { Aim(); });
}

void PausedHosts::Continue() {
  if (!std::exchange(is_paused_, false)) return;
  if (aim_ != HostAim::kReader) {
    for (const uint32_t id : servers_) cluster_->server(id - 1).Resume();
  }
  for (const size_t client : clients_) workload_->client(client).Resume();
  workload_->client(reader_).Resume();
}

void PausedHosts::SetLinks(bool are_cut) {
  are_links_cut_ = are_cut;
  SimNetwork& network = cluster_->network();
  const auto set = [&](uint32_t one, uint32_t other) {
    for (const auto& [from, to] : {std::pair(one, other), {other, one}}) {
      are_cut ? network.CutLink(from, to) : network.HealLink(from, to);
    }
  };
  set(workload_->client(reader_).node(), kCoordinatorNode);
  for (const uint32_t id : servers_) set(id, kCoordinatorNode);
  if (aim_ == HostAim::kExclusion) {
    if (!are_cut) cluster_->set_report_filter(nullptr);
    return;
  }
  for (uint32_t other = 1; other <= cluster_->server_count(); ++other) {
    if (std::ranges::contains(servers_, other)) continue;
    for (const uint32_t id : servers_) set(id, other);
  }
}

}  // namespace whale::sim
