// Puts on disks with the default routes, beside the same load on a cluster
// whose operator has fixed the route.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <map>
#include <ostream>
#include <string>
#include <vector>

#include "sim/disks/disk_fixture.h"

namespace whale::sim::disk_route_test {
namespace {

struct Case {
  const char* name;
  std::vector<size_t> kib;  // each put draws one
  double max_ratio = 1.1;   // of the median for the first of these
  uint32_t in_flight = 1;
  uint32_t replicas = 3;
  int64_t delay_us = 0;  // one way
  int64_t mbit = 1000;
  int64_t mirror_mbit = mbit;
};

std::ostream& operator<<(std::ostream& out, const Case& one) {
  return out << one.name;
}

class DiskRouteTest : public DiskTest,
                      public testing::WithParamInterface<Case> {
 protected:
  using Times = std::map<size_t, std::vector<int64_t>>;  // by size

  void Begin(bool is_fixed) {
    const Case& one = GetParam();
    ClusterSetup setup = OnDisks();
    setup.servers = one.replicas;
    setup.by_value_max_bytes += is_fixed ? 1 : 0;
    setup.network.has_costly_packets = true;
    setup.network.flush_method = fabric::FlushMethod::kReceiverFlush;
    setup.network.links.bytes_per_second = one.mbit * 125'000;
    setup.network.links.delay_ns = one.delay_us * kMicrosecond;
    // The cleaner's syncs would be the p99 of both.
    const size_t max_kib = std::ranges::max(one.kib);
    setup.segment_bytes = (max_kib > 64 ? 8 : max_kib > 16 ? 4 : 1) << 20;
    setup.segment_slots = 14;
    Start(setup);
    links().SetRate(2, one.mirror_mbit * 125'000);
    for (uint32_t server = 1; server <= one.replicas; ++server)
      DiskOf(server).set_delay_ns(2 * kMillisecond);
  }
  Times Measure(bool is_fixed) {
    constexpr uint32_t kPuts = 400;
    const Case& one = GetParam();
    Begin(is_fixed);
    Prng random(1);
    Times times;
    for (uint32_t begun = 0, ended = 0; ended < kPuts;) {
      if (begun == kPuts || begun - ended == one.in_flight) {
        world_->RunOne(world_->now_ns() + kSecond);
        continue;
      }
      // So few that a slow chain keeps up.
      if (one.mirror_mbit < one.mbit) Run(20 * kMillisecond);
      const size_t kib = one.kib[random.Below(one.kib.size())];
      client_->Submit({.type = OperationType::kPut,
                       .key = Key(begun++ % 16),
                       .value = std::string(kib << 10, 'v')},
                      [&, kib, since_ns = world_->now_ns()](
                          const client::OperationResult& result) {
                        EXPECT_EQ(result.status, absl::OkStatus());
                        times[kib].push_back(world_->now_ns() - since_ns);
                        ++ended;
                      });
    }
    for (auto& entry : times) std::ranges::sort(entry.second);
    return times;
  }
};

TEST_P(DiskRouteTest, GainsWhereItCanAndLosesLittle) {
  const Times fixed = Measure(/*is_fixed=*/true);
  for (const auto& entry : Measure(/*is_fixed=*/false)) {
    const auto ratio = [&](size_t percent) {
      const size_t at = entry.second.size() * percent / 100;
      return static_cast<double>(entry.second[at]) /
             static_cast<double>(fixed.at(entry.first)[at]);
    };
    std::printf("%s, %zu KiB: p50 %.2f, p99 %.2f of the fixed route's\n",
                GetParam().name, entry.first, ratio(50), ratio(99));
    EXPECT_LE(ratio(50),
              entry.first == GetParam().kib[0] ? GetParam().max_ratio : 1.1);
    // A relayed record also waits for a sync that is under way at the tail.
    EXPECT_LE(ratio(99), 1.25);
  }
}

INSTANTIATE_TEST_SUITE_P(
    Loads, DiskRouteTest,
    testing::Values(
        Case{"Lone", {64}, 0.75}, Case{"Concurrent", {8}, 1.1, 8},
        Case{"Mixed", {16, 1}, 0.75}, Case{"MixedConcurrent", {16, 1}, 1, 4},
        Case{"SomeHuge", {16, 16, 16, 16, 16, 16, 16, 16, 16, 16, 16, 1024}},
        Case{.name = "Zones", .kib = {16}, .max_ratio = 0.9, .delay_us = 750},
        Case{.name = "MixedInZones", .kib = {16, 1}, .delay_us = 750},
        Case{.name = "FiveDistant",
             .kib = {16},
             .replicas = 5,
             .delay_us = 5000},
        Case{.name = "LongTransfer", .kib = {64}, .mbit = 100},
        Case{.name = "SlowChain", .kib = {16}, .mirror_mbit = 10}),
    testing::PrintToStringParamName());

}  // namespace
}  // namespace whale::sim::disk_route_test
