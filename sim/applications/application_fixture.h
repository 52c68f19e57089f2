// A cluster with the shipped defaults, and programs that lock and watch.
#ifndef WHALE_SIM_APPLICATIONS_APPLICATION_FIXTURE_H_
#define WHALE_SIM_APPLICATIONS_APPLICATION_FIXTURE_H_

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>

#include "client/lock/lock_waits.h"
#include "client/readers/shared_reads.h"
#include "proto/shard_counts.h"
#include "sim/cluster_fixture.h"

namespace whale::sim {

// A client process, with what the SDK adds to its core.
struct Application {
  static constexpr int64_t kTimeoutNs = 5 * kSecond;

  explicit Application(Cluster* cluster) : node(cluster->AddClient()) {}

  std::shared_ptr<ClientNode> node;
  client::LogWaits waits;
  client::SharedReads reads{node->core(), &waits, kTimeoutNs};
  client::LockWaits locks{node->core(), &reads};
};

class ApplicationTest : public ClusterTest {
 protected:
  // It has one shard.
  void FormShipped(uint64_t seed) {
    ClusterSetup setup{.shards = 1,
                       .segment_bytes = 64 << 10,
                       .segment_slots = 64,
                       .ring_slots = 64,
                       .max_drift_ppm = 5000};
    Prng random(seed);
    UseShippedDefaults(random, &setup);
    Form(seed, setup);
    Run(kSecond);
  }

  template <typename Condition>
  [[nodiscard]] bool RunUntil(Condition condition, int64_t max_ns) {
    const int64_t end_ns = world_->now_ns() + max_ns;
    while (!condition() && world_->RunOne(end_ns)) {
    }
    return condition();
  }

  // Like Client::Connect, it returns with a map.
  std::unique_ptr<Application> Connect() {
    auto application = std::make_unique<Application>(cluster_.get());
    application->node->core()->OnMap(*cluster_->coordinator().map());
    application->node->Wake();
    return application;
  }

  void BeginSplit(uint32_t shards) {
    proto::SplitRequest request;
    request.set_shards(shards);
    request.set_end_atomicity(true);
    ASSERT_EQ(cluster_->coordinator().Split(request), absl::OkStatus());
  }
  uint32_t Shards() { return CountsOf(*cluster_->store().state()).kept; }

  // Returns the server's index.
  size_t CrashPrimary(int shard = 0) {
    const size_t index =
        cluster_->coordinator().map()->shards(shard).members(0) - 1;
    cluster_->CrashServer(index, /*power=*/false);
    return index;
  }
};

}  // namespace whale::sim

#endif  // WHALE_SIM_APPLICATIONS_APPLICATION_FIXTURE_H_
