// A cluster and one client, for tests that say what happens when.
#ifndef WHALE_SIM_CLUSTER_FIXTURE_H_
#define WHALE_SIM_CLUSTER_FIXTURE_H_

#include <gtest/gtest.h>

#include <cstdlib>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sim/cluster.h"

namespace whale::sim {

using client::OperationType;

class ClusterTest : public ::testing::Test {
 protected:
  // Another cluster takes the place of the last.
  void Form(uint64_t seed, ClusterSetup setup) {
    // A test that says what happens when must know the route of its records.
    // Unless it chooses otherwise, that is the policy's.
    if (setup.host_route_period_ns == 0 && !hosts_follow_load_)
      setup.host_route_period_ns = INT64_MAX;
    client_.reset();
    cluster_.reset();
    world_ = std::make_unique<World>(seed);
    if (std::getenv("WHALE_SIM_TRACE") != nullptr) world_->set_trace(stdout);
    cluster_ = std::make_unique<Cluster>(world_.get(), setup);
    cluster_->coordinator().Start();
    for (size_t i = 0; i < setup.Replicas(); ++i) cluster_->StartServer(i);
    client_ = cluster_->AddClient();
  }

  client::OperationResult Do(OperationType type, const std::string& key,
                             const std::string& value,
                             uint64_t expected_version = 0,
                             uint32_t replica = 0) {
    return Do({.type = type,
               .key = key,
               .value = value,
               .expected_version = expected_version,
               .replica = replica});
  }
  client::OperationResult Do(client::Operation operation) {
    operation.timeout_ns = 500 * kMillisecond;
    std::optional<client::OperationResult> result;
    client_->Submit(operation, [&result](client::OperationResult answer) {
      result = std::move(answer);
    });
    while (!result) {
      if (!world_->RunOne(world_->now_ns() + kSecond)) break;
    }
    return result ? *std::move(result) : client::OperationResult{};
  }
  absl::Status Put(const std::string& key, const std::string& value) {
    return Do(OperationType::kPut, key, value).status;
  }
  void PutAll(const std::vector<std::string>& keys, const std::string& value,
              int64_t lifetime_ms = 0) {
    size_t ended = 0;
    for (const std::string& key : keys) {
      client_->Submit({.type = OperationType::kPut,
                       .key = key,
                       .value = value,
                       .lifetime_ms = lifetime_ms,
                       .timeout_ns = kSecond},
                      [&ended](const client::OperationResult& answer) {
                        EXPECT_EQ(answer.status, absl::OkStatus());
                        ++ended;
                      });
    }
    while (ended < keys.size()) {
      ASSERT_TRUE(world_->RunOne(world_->now_ns() + kSecond));
    }
  }
  // `replica` 0: at the primary.
  absl::StatusOr<std::string> Get(const std::string& key,
                                  uint32_t replica = 0) {
    client::OperationResult result =
        Do(OperationType::kGet, key, "", 0, replica);
    if (!result.status.ok()) return result.status;
    return result.value;
  }
  // Writes one key until each slot of a small pool was used several times.
  void CycleThroughPools() {
    const std::string value(4 << 10, 'c');
    for (int i = 0; i < 300; ++i) ASSERT_TRUE(Put("hot", value).ok());
  }
  void RestartAll() {
    const size_t servers = cluster_->server_count();
    for (size_t i = 0; i < servers; ++i) cluster_->CrashServer(i, false);
    for (size_t i = 0; i < servers; ++i) cluster_->StartServer(i);
    Run(3 * kSecond);
  }

  void Run(int64_t for_ns) { world_->RunUntil(world_->now_ns() + for_ns); }

  bool hosts_follow_load_ = false;
  std::unique_ptr<World> world_;
  std::unique_ptr<Cluster> cluster_;
  std::shared_ptr<ClientNode> client_;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_CLUSTER_FIXTURE_H_
