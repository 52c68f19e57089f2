#include "sim/crossing/aged.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "control/core/state/server_list.h"
#include "replica/cleaner.h"
#include "sim/crossing/events.h"

namespace whale::sim::crossing {
namespace {

constexpr uint64_t kAgedSegmentBytes = 128 << 10;
constexpr uint32_t kAgedSlots = 65;
constexpr int kPutsPerStep = 16;
// Their records die young, so that the history has dead ones, too.
constexpr size_t kHotKeys = 8;
// A split needs space for a copy of half the keys.
constexpr uint32_t kFullnessAtSplit = 350;
constexpr uint32_t kAgedFullness = 700;
// Hashes spread the keys only about evenly.
constexpr uint32_t kFullnessTolerance = 80;
constexpr uint64_t kMinOverwrites = 3;

std::string AgedKey(size_t index) { return absl::StrCat("old/", index); }

std::string AgedValue(size_t index, uint64_t write) {
  std::string value = absl::StrCat(index, " ", write);
  value.resize(kAgedValueBytes, ' ');
  return value;
}

}  // namespace

void Aging::Adjust(ClusterSetup* setup) {
  setup->servers = setup->Replicas() + 1;
  setup->shards = 1;
  setup->key_tags = true;  // for transactions after the split
  setup->window_bytes *= kAgedSegmentBytes / setup->segment_bytes;
  setup->segment_bytes = kAgedSegmentBytes;
  setup->segment_slots = kAgedSlots;
}

Aging::Aging(Stage* stage, Admin* admin, std::vector<const Row*> watchers)
    : Row(stage, "aging", 5 * kMillisecond),
      admin_(admin),
      watchers_(std::move(watchers)) {}

void Aging::Step() {
  // Some watchers have stopped, too.
  if (is_stopped()) return CheckOneKey();
  if (std::ranges::any_of(watchers_, [this](const Row* watcher) {
        return watcher->settled_ns() <= written_at_ns_;
      })) {
    return Later([this] { Step(); });
  }
  Write(kPutsPerStep);
}

size_t Aging::NextKey() {
  if (keys_.size() < wanted_keys_) {
    keys_.emplace_back();
    return keys_.size() - 1;
  }
  Prng& random = stage().random();
  return random.Below(random.Chance(0.3) ? std::min(kHotKeys, keys_.size())
                                         : keys_.size());
}

void Aging::Write(int left) {
  if (left == 0) return CheckOneKey();
  const size_t index = NextKey();
  const std::string key = AgedKey(index);
  const std::string value = AgedValue(index, ++keys_[index].writes);
  client().Submit({.type = client::OperationType::kPut,
                   .key = key,
                   .value = value,
                   .timeout_ns = kTimeoutNs},
                  [this, index, left](const client::OperationResult& result) {
                    written_at_ns_ = stage().now_ns();
                    keys_[index].is_known = result.status.ok();
                    if (!result.status.ok()) return EndStep(result.status);
                    written_bytes_ += kAgedValueBytes;
                    Write(left - 1);
                  });
}

void Aging::CheckOneKey() {
  const size_t index = stage().random().Below(keys_.size());
  if (!keys_[index].is_known) return EndStep(absl::OkStatus());
  const std::string key = AgedKey(index);
  client().Submit(
      {.key = key, .any_replica = true, .timeout_ns = kTimeoutNs},
      [this, index](const client::OperationResult& result) {
        if (result.status.ok() &&
            result.value != AgedValue(index, keys_[index].writes)) {
          Wrong(absl::StrCat(AgedKey(index), " does not have its last value"));
        }
        EndStep(result.status);
      });
}

std::vector<proto::ShardReport> Aging::Reports() const {
  std::vector<proto::ShardReport> reports;
  const proto::ClusterStatus status =
      stage().cluster().coordinator().Status().value_or(proto::ClusterStatus());
  for (const proto::ServerReport& server : status.reports()) {
    for (const proto::ShardReport& shard : server.shards()) {
      if (shard.phase() == proto::SHARD_ACTIVE) reports.push_back(shard);
    }
  }
  return reports;
}

void Aging::Expect(bool holds, const std::string& what) {
  if (holds) return;
  stage().judge().Fail(Result::kLiveness,
                       absl::StrCat("the aged cluster should have ", what));
}

void Aging::FillTo(uint32_t fullness) {
  uint64_t wanted_bytes = 0;
  uint64_t live_bytes = 0;
  for (const proto::ShardReport& report : Reports()) {
    wanted_bytes += report.capacity_bytes() * fullness / 1000;
    live_bytes += report.live_bytes();
  }
  wanted_keys_ += (wanted_bytes - std::min(wanted_bytes, live_bytes)) /
                  stage().cluster().setup().Replicas() / kAgedValueBytes;
  stage().Await("the pools to fill",
                [this] { return keys_.size() == wanted_keys_; });
}

void Aging::OverwritePools() {
  const uint64_t until = written_bytes_ + kAgedSlots * kAgedSegmentBytes;
  stage().Await("the pools to be overwritten",
                [&] { return written_bytes_ >= until; });
}

void Aging::FailOver() {
  const auto primary = [this] {
    return admin_->stored()->shards(0).members(0);
  };
  const uint32_t id = primary();
  stage().Crash(id);
  stage().Await("a failover", [&] { return primary() != id; });
  // After the longer absence, the server must copy everything.
  stage().random().Chance(0.5) ? OverwritePools() : stage().Nap(kLeaseNs);
  admin_->FinishPlans();
}

// The second replica arrives in a pool that the first has had for itself.
void Aging::Move() {
  const uint32_t from = admin_->stored()->shards(0).members(0);
  const uint32_t to = stage().cluster().setup().servers;
  AddNewServer(stage(), *admin_, to);
  admin_->FinishPlans();
  OverwritePools();
  Expect(admin_->Drain(from), "space for a move");
  admin_->FinishPlans();
  for (const proto::StoredShard& shard : admin_->stored()->shards()) {
    Expect(control::Contains(shard.members(), to), "moved each shard");
  }
}

void Aging::CheckAge() {
  const std::vector<proto::ShardReport> reports = Reports();
  Expect(reports.size() == size_t{2} * stage().cluster().setup().Replicas(),
         "all replicas of two shards");
  Expect(written_bytes_ >= kMinOverwrites * kAgedSlots * kAgedSegmentBytes,
         "overwritten its pools");
  for (const proto::ShardReport& report : reports) {
    Expect(
        report.fullness() + kFullnessTolerance >= kAgedFullness &&
            report.fullness() <= kAgedFullness + kFullnessTolerance,
        absl::StrCat("pools that are 70 % full, not ", report.fullness() / 10));
    Expect(report.gathered_bytes() > 0, "cleaned each replica");
    Expect(
        report.history_bytes() >=
            replica::kMinHistorySegments * kAgedSegmentBytes,
        absl::StrCat("more history than ", report.history_bytes(), " bytes"));
  }
}

void Aging::Run() {
  FillTo(kFullnessAtSplit);
  OverwritePools();
  Expect(admin_->Split(), "space for a split");
  admin_->FinishPlans();
  // Slots move to the child, and the servers report that.
  OverwritePools();
  FillTo(kAgedFullness);
  FailOver();
  Move();
  OverwritePools();
  CheckAge();
}

}  // namespace whale::sim::crossing
