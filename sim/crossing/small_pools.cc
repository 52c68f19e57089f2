#include "sim/crossing/small_pools.h"

#include <algorithm>
#include <vector>

#include "logstore/pool_shares.h"
#include "sim/crossing/events.h"

namespace whale::sim::crossing {
namespace {

constexpr uint32_t kSmallPoolServers = 5;
constexpr uint32_t kMaxPoolSlots = 72;
constexpr uint32_t kGrowthSlots = 12;
constexpr int kPlanSteps = 24;

}  // namespace

void SmallPools::Adjust(ClusterSetup* setup) {
  setup->servers = kSmallPoolServers;
  // A pool that has grown needs space for another table.
  setup->segment_slots = kMaxPoolSlots + 1;
}

SmallPools::SmallPools(Stage* stage, Admin* admin)
    : stage_(stage), admin_(admin) {
  const uint32_t min_slots =
      stage->cluster().setup().shards * logstore::kMinShareSlots;
  for (uint32_t id = 1; id <= kSmallPoolServers; ++id) {
    slots_[id] = static_cast<uint32_t>(
        stage->world().Between(min_slots, kMaxPoolSlots - kGrowthSlots));
    stage->FormatPool(id, slots_[id]);
  }
}

uint32_t SmallPools::AnyServer() {
  const std::vector<uint32_t> ids = stage_->servers();
  return ids[stage_->random().Below(ids.size())];
}

void SmallPools::GrowSmallest() {
  const std::vector<uint32_t> ids = stage_->servers();
  const uint32_t id = *std::min_element(
      ids.begin(), ids.end(),
      [this](uint32_t a, uint32_t b) { return slots_[a] < slots_[b]; });
  if (slots_[id] + kGrowthSlots > kMaxPoolSlots) return;
  slots_[id] += kGrowthSlots;
  stage_->GrowPool(id, slots_[id]);
}

void SmallPools::TakeStep() {
  const auto servers = static_cast<uint32_t>(stage_->servers().size());
  const uint64_t kind = stage_->random().Below(10);
  const uint32_t id = AnyServer();
  if (kind < 4) {
    if (!admin_->Split() && stage_->random().Chance(0.5)) GrowSmallest();
  } else if (kind < 6 && servers < kSmallPoolServers) {
    AddNewServer(*stage_, *admin_, servers + 1);
  } else if (kind < 6) {
    admin_->AddServer(id);
  } else if (kind < 8) {
    admin_->Drain(id);
  } else if (kind == 8) {
    const uint32_t to = AnyServer();
    admin_->MoveShard(stage_->random().Below(admin_->stored()->shard_count()),
                      id, to);
  } else {
    Failover({*stage_, *admin_});
  }
}

void SmallPools::Run() {
  for (int i = 0; i < kPlanSteps && !stage_->judge().has_failed(); ++i) {
    TakeStep();
    stage_->Nap(kLeaseNs / 4);
    // Else the next plan meets this one.
    if (stage_->random().Chance(0.7)) admin_->FinishPlans();
  }
}

}  // namespace whale::sim::crossing
