#include "client/base/footprint.h"

#include <cstdint>
#include <initializer_list>
#include <utility>

#include "gtest/gtest.h"

namespace whale::client::footprint_test {
namespace {

using Starts = std::initializer_list<std::pair<uint64_t, uint64_t>>;

// One server and one shard, whose epoch is the last of `starts`.
proto::ClusterMap MapOf(uint64_t incarnation, Starts starts,
                        bool is_active = true) {
  proto::ClusterMap map;
  map.add_servers()->set_incarnation(incarnation);
  proto::ShardEntry* const shard = map.add_shards();
  shard->set_active(is_active);
  for (const auto& [epoch, start] : starts) {
    shard->set_epoch(epoch);
    proto::EpochStart* const entry = shard->add_epoch_starts();
    entry->set_epoch(epoch);
    entry->set_start(start);
  }
  return map;
}

Continuity After(const proto::ClusterMap& map, uint64_t seen_lsn = 500) {
  return ContinuityOf({MapOf(1, {{4, 100}, {5, 200}}), {seen_lsn}}, map);
}

TEST(Footprint, RestartOfAllServersKeepsWhatWasSeen) {
  EXPECT_EQ(After(MapOf(2, {{5, 200}}, false)), Continuity::kUnknown);
  EXPECT_EQ(After(MapOf(2, {{5, 200}, {6, 500}})), Continuity::kContinues);
  EXPECT_EQ(After(MapOf(1, {{5, 200}}, false)), Continuity::kContinues);
}

TEST(Footprint, NextEpochBeginsBelowWhatWasSeen) {
  EXPECT_EQ(After(MapOf(2, {{6, 499}})), Continuity::kUndone);
  EXPECT_EQ(After(MapOf(2, {{6, 499}, {7, 900}})), Continuity::kUndone);
  EXPECT_EQ(After(MapOf(2, {{6, 499}}), 0), Continuity::kContinues);
}

TEST(Footprint, KnownEpochIsUsedAgain) {
  EXPECT_EQ(After(MapOf(2, {{5, 150}, {6, 900}})), Continuity::kUndone);
  EXPECT_EQ(After(MapOf(2, {{5, 200}})), Continuity::kEarlier);
  EXPECT_EQ(After(MapOf(2, {{4, 100}})), Continuity::kEarlier);
}

}  // namespace
}  // namespace whale::client::footprint_test
