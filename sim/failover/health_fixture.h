// A cluster with default times that fails over fast, and faults of its hosts.
#ifndef WHALE_SIM_FAILOVER_HEALTH_FIXTURE_H_
#define WHALE_SIM_FAILOVER_HEALTH_FIXTURE_H_

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/algorithm/container.h"
#include "sim/cluster_fixture.h"
#include "sim/link_faults.h"

namespace whale::sim {

class HealthTest : public ClusterTest {
 protected:
  static constexpr int64_t kLeaseNs = 2 * kSecond;

  // One shard on servers 1 (primary), 2 (mirror) and 3. Round trips take 0.2
  // ms, and connections time out and end as on TCP.
  static ClusterSetup Usual() {
    ClusterSetup setup;
    setup.shards = 1;
    setup.network.min_delay_ns = 80 * kMicrosecond;
    setup.network.max_delay_ns = 100 * kMicrosecond;
    setup.network.retry_ns = 10 * kSecond;
    setup.network.notices_ends_late = false;
    setup.lease_us = kLeaseNs / kMicrosecond;
    setup.key_life_ns = 3600 * kSecond;
    setup.control_delay_ns = 100 * kMicrosecond;
    setup.stream_end_delay_ns = 200 * kMicrosecond;
    return setup;
  }
  // Syncs take up to 1 ms.
  static ClusterSetup WithDisks() {
    ClusterSetup setup = Usual();
    setup.survives = pmem::Survives::kPower;
    setup.disk_write_ns = kMillisecond;
    setup.network.flush_method = fabric::FlushMethod::kNativeFlush;
    return setup;
  }

  // The seed also chooses the phase of the servers' timers.
  void Start(const ClusterSetup& setup, uint64_t seed = 1) {
    if (cluster_ != nullptr) TearDown();
    Form(seed, setup);
    Run(3 * kSecond + world_->Between(0, 500 * kMillisecond));
    ASSERT_TRUE(cluster_->IsWhole());
  }
  void TearDown() override { EXPECT_EQ(cluster_->Failure(), ""); }

  // Returns how long it took; more than `max_ns` if it did not happen.
  template <typename Predicate>
  int64_t Await(int64_t max_ns, Predicate is_done) {
    const int64_t begin_ns = world_->now_ns();
    while (!is_done() && world_->now_ns() - begin_ns <= max_ns) {
      Run(kMillisecond);
    }
    return world_->now_ns() - begin_ns;
  }
  int64_t AwaitExclusion(uint32_t server) {
    return Await(20 * kSecond, [&] { return !IsMember(server); });
  }
  bool BecomesWhole(int64_t max_ns = 30 * kSecond) {
    return Await(max_ns, [this] { return cluster_->IsWhole(); }) <= max_ns;
  }

  const proto::StoredShard& Shard() {
    return cluster_->store().state()->shards(0);
  }
  bool IsMember(uint32_t server) {
    return absl::c_linear_search(Shard().members(), server);
  }
  // Of shard 0, also those that were only begun.
  uint64_t Changes() {
    return std::max(Shard().epoch(), Shard().reserved_epoch()) - 1;
  }
  proto::ClusterStatus Status() {
    return cluster_->coordinator().Status().value_or(proto::ClusterStatus());
  }
  std::string Warnings() { return cluster_->coordinator().Warnings(); }
  uint64_t Failovers(const std::string& cause) {
    const proto::ClusterStatus status = Status();
    for (const proto::FailoverCount& count : status.failovers()) {
      if (count.cause() == cause) return count.count();
    }
    return 0;
  }

  ServerNode& ServerOf(uint32_t server) { return cluster_->server(server - 1); }
  SimDisk& DiskOf(uint32_t server) {
    return *ServerOf(server).memory()->disk();
  }
  std::vector<uint32_t> ServersBeside(uint32_t server) {
    std::vector<uint32_t> others;
    for (uint32_t id = 1; id <= cluster_->server_count(); ++id) {
      if (id != server) others.push_back(id);
    }
    return others;
  }
  void Cut(uint32_t server, const std::vector<uint32_t>& nodes) {
    for (const uint32_t node : nodes) {
      if (node == server) continue;
      cluster_->network().CutLink(server, node);
      cluster_->network().CutLink(node, server);
    }
  }
  void Unplug(uint32_t server) { Cut(server, cluster_->Nodes()); }
  void PlugAll() { cluster_->network().HealAllLinks(); }
  // The process lives on.
  void BreakControlStream(uint32_t server) {
    Cut(server, {kCoordinatorNode});
    Run(kMillisecond);
    cluster_->coordinator().OnServerGone(ServerId(server),
                                         ServerOf(server).incarnation());
  }
  void ResetAndRefuse(uint32_t server, const std::vector<uint32_t>& others) {
    FailLinks(cluster_.get(), server, others, Direction::kBoth,
              LinkFault::kRefuseDials);
  }
  void Pause(uint32_t server, int64_t for_ns) {
    ServerOf(server).PauseUntil(world_->now_ns() + for_ns);
  }
  void HangDisk(uint32_t server, int64_t for_ns) {
    DiskOf(server).HangUntil(world_->now_ns() + for_ns);
  }
};

}  // namespace whale::sim

#endif  // WHALE_SIM_FAILOVER_HEALTH_FIXTURE_H_
