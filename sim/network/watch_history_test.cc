// Watches find their history in well-filled pools, and after a move.
#include <gtest/gtest.h>

#include <deque>
#include <optional>
#include <string>

#include "sim/network/network_fixture.h"
#include "sim/operator.h"

namespace whale::sim::watch_history_test {
namespace {

constexpr uint64_t kSegmentBytes = 128 << 10;
constexpr uint64_t kPutsPerSegment = 32;
// 70 % of the 35 slots for data.
constexpr uint64_t kManyKeys = 780;

class WatchHistoryTest : public NetworkTest {
 protected:
  // Server 4 runs, and has no replica.
  void Age(uint64_t keys, uint64_t copy_bytes_per_second = 100 << 20) {
    ClusterSetup setup = Usual();
    setup.servers = 4;
    setup.replicas = 3;
    setup.segment_bytes = kSegmentBytes;
    setup.segment_slots = 40;
    setup.window_bytes = 2 * kSegmentBytes;
    setup.copy_bytes_per_second = copy_bytes_per_second;
    Start(setup);
    Operator(cluster_.get(), 1).AddSpareServers();
    Run(kSecond);
    Restart(4);
    pause_ns_ = 3 * kMillisecond;
    Write(keys);
    Write(keys, 45 * kPutsPerSegment);
    Run(kSecond);
    ASSERT_LT(ReportOf(1).history_bytes(), 20 * kSegmentBytes);
  }
  void BeginMove() {
    ASSERT_TRUE(cluster_->coordinator().Ask([](proto::StoredState* state) {
      proto::StoredShard& shard = *state->mutable_shards(0);
      shard.set_placed(0, 4);
      *shard.mutable_fixed_chain() = shard.placed();
      return absl::StatusOr<std::string>("");
    }));
  }
  bool HasMoved() { return Shard().members(0) == 4 && !IsMember(1); }
  uint64_t OldestPosition(uint32_t server) {
    return ReportOf(server).committed() - ReportOf(server).history_bytes();
  }
  absl::Status ReadAt(uint64_t position) {
    std::optional<absl::Status> status;
    client_->core()->ReadLog(
        0, position, 8192, 10 * kSecond,
        [&](const client::OperationResult& result) { status = result.status; });
    client_->Wake();
    while (!status) world_->RunOne(INT64_MAX);
    return *status;
  }
  uint64_t WaitsForSpace() {
    const primary::WaitCounts& waits = CountersOf(1).write_waits;
    return waits[static_cast<size_t>(primary::WaitReason::kSegment)] +
           waits[static_cast<size_t>(primary::WaitReason::kLearner)];
  }
  // Writes one of `keys`, and reads what was written `lag` puts earlier.
  void WriteAndReadBehind(uint64_t keys, uint64_t lag) {
    const std::string key = absl::StrCat("key", world_->random().Below(keys));
    const std::string value(kValueBytes, 'v');
    const client::OperationResult put =
        Call({.type = OperationType::kPut, .key = key, .value = value});
    ASSERT_EQ(put.status, absl::OkStatus());
    versions_.push_back(put.version);
    Run(pause_ns_);
    if (versions_.size() < lag) return;
    ASSERT_EQ(ReadAt(versions_.front()), absl::OkStatus());
    versions_.pop_front();
  }

  std::deque<uint64_t> versions_;
};

TEST_F(WatchHistoryTest, FilledPoolKeepsTwoSegmentsAndDelaysNoWriter) {
  Age(kManyKeys);
  const uint64_t waits = WaitsForSpace();
  for (const uint64_t keys : {kManyKeys, uint64_t{1}}) {
    for (int i = 0; i < 600 && !HasFailure(); ++i) {
      WriteAndReadBehind(keys, 2 * kPutsPerSegment);
    }
  }
  EXPECT_EQ(WaitsForSpace(), waits);
}

TEST_F(WatchHistoryTest, MoveKeepsTheOldestPosition) {
  for (const uint64_t keys : {uint64_t{20}, kManyKeys}) {
    Age(keys);
    const uint64_t position = OldestPosition(1);
    ASSERT_GE(ReportOf(1).history_bytes(), 2 * kSegmentBytes);
    ASSERT_EQ(ReadAt(position), absl::OkStatus());
    ASSERT_NE(ReadAt(position - kSegmentBytes), absl::OkStatus());
    BeginMove();
    Await(30 * kSecond, [this] { return HasMoved(); });
    ASSERT_TRUE(HasMoved());
    EXPECT_EQ(ReadAt(position), absl::OkStatus()) << keys;
    ExpectKeysAt(4, keys);
  }
}

TEST_F(WatchHistoryTest, MoveThatIsSlowerThanTheWritersDelaysNone) {
  Age(20, /*copy_bytes_per_second=*/512 << 10);
  const uint64_t waits = WaitsForSpace();
  for (int i = 0; i < 300; ++i) WriteAndReadBehind(20, 7 * kPutsPerSegment);
  BeginMove();
  for (int i = 0; i < 5000 && !IsMember(4) && !HasFailure(); ++i) {
    ASSERT_EQ(WaitsForSpace(), waits);
    WriteAndReadBehind(20, 7 * kPutsPerSegment);
  }
  ASSERT_TRUE(IsMember(4));
  Await(30 * kSecond, [this] { return HasMoved(); });
  ASSERT_TRUE(HasMoved());
  EXPECT_EQ(ReadAt(versions_.front()), absl::OkStatus());
}

}  // namespace
}  // namespace whale::sim::watch_history_test
