// A cluster on disks, and a client that overwrites random keys.
#ifndef WHALE_SIM_DISKS_DISK_FIXTURE_H_
#define WHALE_SIM_DISKS_DISK_FIXTURE_H_

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/prng.h"
#include "sim/links/link_fixture.h"

namespace whale::sim {

class DiskTest : public LinkTest {
 protected:
  struct Load {
    uint64_t puts = 0;
    uint32_t in_flight = 1;
    int64_t ttl_ms = 0;
  };
  struct Costs {
    double syncs_per_put = 0;  // of three servers together
    double puts_per_second = 0;
    int64_t p50_ns = 0;
    int64_t p99_ns = 0;
  };

  static ClusterSetup OnDisks(int64_t interval_ns = 0) {
    ClusterSetup setup = SetupOf(3, /*mbit=*/0);
    setup.survives = pmem::Survives::kPower;
    setup.network.flush_method = fabric::FlushMethod::kNativeFlush;
    setup.disk_write_ns = 100 * kMicrosecond;
    setup.disk_interval_ns = interval_ns;
    setup.segment_slots = 16;
    return setup;
  }
  SimDisk& DiskOf(uint32_t server) {
    return *cluster_->server(server - 1).memory()->disk();
  }
  // A sync takes half a millisecond, and writes 500 MB/s.
  void StartOnSsds(const ClusterSetup& setup) {
    Start(setup);
    for (uint32_t server = 1; server <= 3; ++server) {
      DiskOf(server).set_delay_ns(450 * kMicrosecond);
      DiskOf(server).set_ns_per_byte(2);
    }
  }
  const proto::ShardReport& ReportOf(uint32_t server) {
    return cluster_->server(server - 1).server()->last_report().shards(0);
  }

  static std::string Key(uint64_t number) { return absl::StrCat("k", number); }
  void Fill(uint64_t keys, uint64_t value_bytes) {
    keys_ = keys;
    value_.assign(value_bytes, 'v');
    for (uint64_t i = 0; i < keys;) {
      std::vector<std::string> some;
      while (some.size() < 32 && i < keys) some.push_back(Key(i++));
      PutAll(some, value_);
    }
  }

  Costs Overwrite(const Load& load) {
    const uint64_t syncs = Syncs();
    const int64_t begin_ns = world_->now_ns();
    std::vector<int64_t> times;
    for (uint64_t begun = 0; times.size() < load.puts;) {
      if (begun == load.puts || begun - times.size() == load.in_flight) {
        world_->RunOne(world_->now_ns() + kSecond);
        continue;
      }
      ++begun;
      client_->Submit({.type = OperationType::kPut,
                       .key = Key(random_.Below(keys_)),
                       .value = value_,
                       .lifetime_ms = load.ttl_ms},
                      [this, &times, since_ns = world_->now_ns()](
                          const client::OperationResult& result) {
                        EXPECT_EQ(result.status, absl::OkStatus());
                        times.push_back(world_->now_ns() - since_ns);
                      });
    }
    std::ranges::sort(times);
    const auto puts = static_cast<double>(load.puts);
    return {.syncs_per_put = static_cast<double>(Syncs() - syncs) / puts,
            .puts_per_second =
                puts * 1e9 / static_cast<double>(world_->now_ns() - begin_ns),
            .p50_ns = times[times.size() / 2],
            .p99_ns = times[times.size() * 99 / 100]};
  }

  uint64_t Syncs() {
    return DiskOf(1).syncs().finished + DiskOf(2).syncs().finished +
           DiskOf(3).syncs().finished;
  }

  uint64_t keys_ = 0;
  std::string value_;
  Prng random_{1};
};

}  // namespace whale::sim

#endif  // WHALE_SIM_DISKS_DISK_FIXTURE_H_
