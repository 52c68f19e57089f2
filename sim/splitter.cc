#include "sim/splitter.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "common/matched_texts.h"
#include "logstore/pool_shares.h"
#include "proto/shard_counts.h"

namespace whale::sim {
namespace {

constexpr uint32_t kMaxChildren = 3;
constexpr int64_t kMaxSplitPauseNs = 900 * kMillisecond;

}  // namespace

void MakeRoomForSplits(ClusterSetup* setup) {
  setup->ring_slots = 64;
  setup->segment_slots += kMaxChildren * (logstore::kMinShareSlots + 3);
}

void Splitter::Start() {
  fault_chance_ = 0.15 * static_cast<double>(random_.Below(4));
  ask_at_ns_ = cluster_->world().now_ns() +
               static_cast<int64_t>(random_.Below(kMaxSplitPauseNs));
  Turn();
}

// 0 shards: cancels.
void Splitter::Ask(uint32_t shards) {
  proto::SplitRequest request;
  request.set_shards(shards);
  request.set_cancel(shards == 0);
  request.set_end_atomicity(true);
  const absl::Status status = cluster_->coordinator().Split(request);
  cluster_->world().Trace(
      absl::StrCat("operator: split ", shards, ": ", status.ToString()));
}

void Splitter::Turn() {
  if (stopped_) return;
  World& world = cluster_->world();
  const proto::StoredState* state = cluster_->store().state();
  const int step =
      state != nullptr && state->has_split() ? state->split().step() : -1;
  if (step != step_ && step >= 0) {
    world.Trace(absl::StrCat("split: ", state->split().ShortDebugString()));
    if (random_.Chance(fault_chance_)) faults_->InjectAny();
    if (random_.Chance(0.04)) Ask(0);
  } else if (state != nullptr && step < 0 && world.now_ns() >= ask_at_ns_) {
    ask_at_ns_ =
        world.now_ns() + static_cast<int64_t>(random_.Below(kMaxSplitPauseNs));
    const auto more = static_cast<uint32_t>(1 + random_.Below(2));
    Ask(std::min(state->shard_count() + more,
                 cluster_->setup().shards + kMaxChildren));
  }
  step_ = step;
  world.After(step < 0 ? 5 * kMillisecond : 500 * kMicrosecond,
              [this] { Turn(); });
}

bool Splitter::Finish() {
  const auto status = cluster_->coordinator().Status();
  if (!status || status->map().shards().empty()) return false;
  if (absl::StrContains(status->split().waits_for(), kCopyNeedsSpace)) Ask(0);
  return !status->has_split() && cluster_->coordinator().settled();
}

uint64_t Splitter::finished() const {
  const proto::StoredState* state = cluster_->store().state();
  return state == nullptr ? 0 : CountsOf(*state).kept - CountsOf(*state).first;
}

std::string Splitter::State() const {
  const auto status = cluster_->coordinator().Status();
  return status ? status->split().ShortDebugString() : "";
}

}  // namespace whale::sim
