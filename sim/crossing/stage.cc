#include "sim/crossing/stage.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/check.h"

namespace whale::sim::crossing {
namespace {

// A recovery may have to wait for the longest lease that a policy can have.
constexpr int64_t kMaxWaitNs = 90 * kSecond;
// A server that has started is a member of its shards again by then.
constexpr int64_t kCatchUpNs = kSecond;
constexpr double kFocusChance = 0.7;

}  // namespace

Stage::Stage(World* world, const ClusterSetup& setup)
    : world_(world),
      cluster_(world, setup),
      judge_(world),
      focus_(static_cast<uint32_t>(world->Between(1, setup.Replicas()))) {}

void Stage::Sleep(int64_t duration_ns) {
  if (!judge_.has_failed()) world_->RunUntil(now_ns() + duration_ns);
}

bool Stage::Await(const std::string& what, absl::FunctionRef<bool()> is_done,
                  int64_t pause_ns) {
  const int64_t end_ns = now_ns() + kMaxWaitNs;
  while (!judge_.has_failed() && !is_done()) {
    if (now_ns() >= end_ns) {
      CheckCluster();
      judge_.Fail(Result::kLiveness,
                  absl::StrCat("waited in vain for ", what, State()));
    }
    Sleep(pause_ns);
  }
  return !judge_.has_failed();
}

std::string Stage::State() {
  std::string text = cluster_.coordinator().Warnings();
  const auto status = cluster_.coordinator().Status();
  if (!status) return text;
  for (const proto::ShardEntry& shard : status->map().shards()) {
    absl::StrAppend(&text, "\n  shard ", shard.shard(), " on ",
                    absl::StrJoin(shard.members(), ","), " for ",
                    absl::StrJoin(shard.placed(), ","), " ", shard.why_not());
  }
  for (const proto::ShardMove& move : status->moves()) {
    absl::StrAppend(&text, "\n  move ", move.ShortDebugString());
  }
  for (const proto::ServerReport& report : status->reports()) {
    absl::StrAppend(&text, "\n  server ", report.server_id(), " has ",
                    report.free_segments(), " of ", report.pool_segments(),
                    " slots free; by shard");
    for (const proto::ShardReport& shard : report.shards()) {
      absl::StrAppend(&text, " ", shard.slots());
    }
    absl::StrAppend(&text, " ", report.note());
  }
  return absl::StrCat(text, "\n  ", status->split().ShortDebugString());
}

std::vector<uint32_t> Stage::servers() const {
  std::vector<uint32_t> ids;
  ids.reserve(weak_until_ns_.size());
  for (const auto& [id, until_ns] : weak_until_ns_) ids.push_back(id);
  return ids;
}

uint32_t Stage::Victim() {
  const std::vector<uint32_t> ids = servers();
  return random().Chance(kFocusChance) ? focus_
                                       : ids[random().Below(ids.size())];
}

void Stage::Start(uint32_t id) {
  if (server(id).running()) return;
  cluster_.StartServer(id - 1);
  last_start_ns_ = now_ns();
  // A new server holds nothing on which a shard counts.
  const bool is_new = !weak_until_ns_.contains(id);
  weak_until_ns_[id] = is_new ? 0 : now_ns() + kCatchUpNs;
  const bool is_any_down =
      std::any_of(weak_until_ns_.begin(), weak_until_ns_.end(),
                  [](const auto& weak) { return weak.second == INT64_MAX; });
  if (!is_any_down && std::exchange(is_outage_, false)) {
    judge_.End(Excuse::kOutage, kRecoveryNs);
  }
}

void Stage::NoteFailure(uint32_t id) {
  weak_until_ns_[id] = INT64_MAX;
  const bool is_second =
      judge_.Holds(Excuse::kOutage, now_ns()) ||
      std::any_of(weak_until_ns_.begin(), weak_until_ns_.end(),
                  [&](const auto& weak) {
                    return weak.first != id && weak.second > now_ns();
                  });
  if (is_second && !std::exchange(is_outage_, true)) {
    judge_.Begin(Excuse::kOutage);
  }
}

void Stage::Crash(uint32_t id) {
  if (!server(id).running()) return;
  NoteFailure(id);
  cluster_.CrashServer(id - 1, /*power=*/false);
}

void Stage::BeginGracefulStop(uint32_t id) {
  if (!server(id).running()) return;
  NoteFailure(id);
  cluster_.StopServer(id - 1, [] {});
}

void Stage::StartAll() {
  cluster_.coordinator().Start();
  for (const uint32_t id : servers()) Start(id);
}

void Stage::CrashAll() {
  cluster_.coordinator().Crash();
  for (const uint32_t id : servers()) Crash(id);
}

PoolCopy Stage::CopyPool(uint32_t id) {
  SimMemory* const memory = server(id).memory();
  return {memory->base(), memory->base() + memory->length_bytes()};
}

logstore::Mapping Stage::MappingOf(uint32_t id) {
  SimMemory* const memory = server(id).memory();
  return {.base = memory->base(),
          .length_bytes = memory->length_bytes(),
          .domain = memory};
}

void Stage::FormatPool(uint32_t id, uint32_t slots) {
  cluster_.StartServer(id - 1);
  logstore::Geometry geometry = server(id).pool()->geometry();
  geometry.segment_slots = slots;
  cluster_.CrashServer(id - 1, /*power=*/false);
  WHALE_CHECK(logstore::Pool::Format(MappingOf(id), geometry).ok());
}

void Stage::GrowPool(uint32_t id, uint32_t slots) {
  Crash(id);
  const auto pool = logstore::Pool::Open(MappingOf(id));
  WHALE_CHECK(pool.ok() && (*pool)->Grow(slots).ok());
  Start(id);
}

void Stage::TakeSnapshot() {
  for (const uint32_t id : servers()) pool_snapshots_[id] = CopyPool(id);
  store_snapshot_ = *cluster_.store().state();
}

void Stage::RollBack() {
  CheckCluster();
  CrashAll();
  on_rollback_();
  // A write to the store that is under way must not land on the snapshot.
  Sleep(5 * kMillisecond);
  for (const auto& [id, copy] : pool_snapshots_) {
    server(id).memory()->Replace(copy);
  }
  cluster_.store().PutBack(store_snapshot_);
  ledger_.Lose(Ledger::Loss::kRevert, kAllHashes, now_ns());
  judge_.Grant(Excuse::kRollback, kRecoveryNs);
}

// Its checkers of watermarks know only one history.
void Stage::CheckCluster() {
  if (judge_.Holds(Excuse::kRollback, 0)) return;
  std::string failure = cluster_.Failure();
  if (!failure.empty()) judge_.Fail(Result::kSafety, std::move(failure));
}

}  // namespace whale::sim::crossing
