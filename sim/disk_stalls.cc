#include "sim/disk_stalls.h"

#include <algorithm>

#include "common/check.h"
#include "control/core/state/policy.h"
#include "sim/pick.h"

namespace whale::sim {

void UseMajoritySyncs(uint64_t seed, ClusterSetup* setup) {
  WHALE_CHECK(setup->Replicas() >= 3);
  Prng random(seed ^ 0x71756f72756d);
  if (setup->survives != pmem::Survives::kPower) {
    setup->survives = pmem::Survives::kPower;
    setup->network.flush_method = fabric::FlushMethod::kNativeFlush;
  }
  setup->syncs_majority = true;
  setup->mirrors = std::min(setup->mirrors, 1U);
  setup->disk_write_ns = Pick<int64_t>(random, {100, 1000}) * kMicrosecond;
  setup->disk_interval_ns = 0;
  setup->max_stall_ns = Pick<int64_t>(random, {3, 10, 30}) * kMillisecond;
  setup->switches_syncs = random.Chance(0.3);
  // A session must outlast the writes that open it and use it.
  setup->session_lease_ns =
      std::max(setup->session_lease_ns, 20 * setup->max_stall_ns);
}

void DiskStalls::Start() {
  if (cluster_->setup().max_stall_ns > 0) StallOneDisk();
  if (cluster_->setup().switches_syncs) SwitchPolicy(/*syncs_majority=*/false);
}

void DiskStalls::StallOneDisk() {
  if (is_stopped_) return;
  World& world = cluster_->world();
  const int64_t stall_ns = world.Between(0, cluster_->setup().max_stall_ns);
  const size_t server = world.random().Below(cluster_->server_count());
  SimDisk* disk = cluster_->server(server).memory()->disk();
  if (disk != nullptr && world.now_ns() >= rests_until_ns_) {
    disk->ScaleSlices({.min_bytes = 2048, .max_ns = 2 * kMillisecond});
    disk->HangUntil(world.now_ns() + stall_ns);
  }
  world.After(world.Between(stall_ns / 2, 2 * stall_ns) + kMillisecond,
              [this] { StallOneDisk(); });
}

void DiskStalls::SwitchPolicy(bool syncs_majority) {
  World& world = cluster_->world();
  const int64_t max_ns = syncs_majority ? 200 * kMillisecond : kSecond;
  world.After(world.Between(kMillisecond, max_ns), [this, syncs_majority] {
    if (is_stopped_) return;
    proto::SetPolicyRequest request;
    request.add_fields("syncs_majority");
    request.mutable_policy()->set_syncs_majority(syncs_majority);
    cluster_->world().Trace("operator: " + request.ShortDebugString());
    cluster_->coordinator().Ask([request](proto::StoredState* state) {
      return control::PlanPolicy(request, state);
    });
    SwitchPolicy(!syncs_majority);
  });
}

void DiskStalls::CutPowerAfterStall(int64_t max_down_ns) {
  World& world = cluster_->world();
  const int64_t write_ns = cluster_->setup().disk_write_ns;
  const int64_t stall_ns = write_ns + world.Between(0, 40 * kMillisecond);
  rests_until_ns_ = world.now_ns() + stall_ns + write_ns;
  for (size_t i = 0; i < cluster_->server_count(); ++i) {
    SimDisk* disk = cluster_->server(i).memory()->disk();
    if (disk != nullptr && world.random().Chance(0.6))
      disk->HangUntil(world.now_ns() + stall_ns);
  }
  const int64_t cut_ns = stall_ns - write_ns + world.Between(0, 2 * write_ns);
  world.After(cut_ns, [this, &world, max_down_ns] {
    for (size_t i = 0; i < cluster_->server_count() && !is_stopped_; ++i) {
      cluster_->CrashServer(i, /*power=*/true);
      world.After(world.Between(kMillisecond, max_down_ns),
                  [this, i] { cluster_->StartServer(i); });
    }
  });
}

}  // namespace whale::sim
