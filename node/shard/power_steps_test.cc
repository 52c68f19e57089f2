// What a restart believes if the power fails at any step of a periodic save of
// floors, or with many rounds on their way to a far backup.
#include <gtest/gtest.h>

#include <array>
#include <cstring>
#include <memory>
#include <string>
#include <vector>

#include "common/prng.h"
#include "logstore/test_memory.h"
#include "metadata_mcast/delivery_sender.h"
#include "node/shard/durable_shard.h"
#include "node/shard/recovery.h"
#include "pmem/unwritten_blocks.h"
#include "replica/test_replica.h"

namespace whale::node::power_steps_test {
namespace {

constexpr ShardId kShard{0};
constexpr Epoch kEpoch{1};

std::string DamageAtRestart(logstore::Pool* pool,
                            const logstore::ShardState& saved) {
  replica::ReplicaState state(pool, kShard);
  state.history = saved.history;
  return RecoverLog(saved, &state).damage;
}

// Groups its writes as the real disk does, and syncs when the test says so.
class SteppedDisk final : public pmem::PersistenceDomain {
 public:
  explicit SteppedDisk(uint64_t bytes) : memory_(bytes), image_(bytes) {}

  std::string_view name() const override { return "disk"; }
  pmem::Survives survives() const override { return pmem::Survives::kPower; }
  bool persist_is_free() const override { return false; }
  void WriteBack(const void* data, size_t bytes) override {
    blocks_.Mark(data, bytes);
  }
  pmem::Ticket Fence() override {
    ++fences_;
    return blocks_.Close();
  }
  pmem::Ticket Start() override { return blocks_.current(); }
  pmem::Ticket newest() override { return blocks_.current(); }
  pmem::Ticket durable() override { return blocks_.written(); }

  logstore::Mapping mapping() {
    return {.base = memory_.base(),
            .length_bytes = memory_.bytes(),
            .domain = this};
  }
  int fences() const { return fences_; }

  // Writes the next group. Returns what a power loss meanwhile might leave.
  std::unique_ptr<logstore::TestMemory> Sync(Prng& random) {
    auto torn = std::make_unique<logstore::TestMemory>(image_.bytes());
    std::memcpy(torn->base(), image_.base(), image_.bytes());
    const pmem::BlockGroup* const group = blocks_.Take();
    if (group == nullptr) return torn;
    const std::byte* from = group->bytes.data();
    for (const auto& [offset, length] : group->runs) {
      const double share = 0.5 * static_cast<double>(random.Below(3));
      for (uint64_t at = 0; at < length; at += 8) {
        if (random.Chance(share))
          std::memcpy(torn->base() + offset + at, from + at, 8);
      }
      std::memcpy(image_.base() + offset, from, length);
      from += length;
    }
    blocks_.OnWritten();
    return torn;
  }

 private:
  logstore::TestMemory memory_;
  logstore::TestMemory image_;
  pmem::UnwrittenBlocks blocks_{memory_.base(), memory_.bytes(), 512};
  int fences_ = 0;
};

class FloorStepsTest : public testing::Test {
 protected:
  void SetUp() override {
    const Lsn begin = state_.log.begin();
    state_.log.set_end(begin);
    state_.history.Add(kEpoch, begin);
    ASSERT_TRUE(state_.log.AddSegment(1));
    ASSERT_TRUE(shard_.Load().ok());
    proto::ShardDirective directive;
    directive.set_epoch(kEpoch.value());
    directive.set_start(begin.value());
    shard_.Adopt(directive, state_);
    while (disk_.durable() < disk_.newest()) disk_.Sync(random_);
  }
  // As a value from the chain, which commits before the disk has it.
  void Append() {
    finished_ = found_;
    logstore::Log& log = state_.log;
    const Lsn lsn = log.Reserve(1, 1);
    log.Write(lsn, {.type = logstore::RecordType::kPut, .epoch = kEpoch}, "k",
              "v");
    disk_.WriteBack(log.At(lsn), log.end() - lsn);
    state_.backup_log.OnAnnouncedUpTo(log.end());
    state_.committed = log.end();
  }
  void Turn() { shard_.SaveFloors(state_, now_ns_ += 1'000'000'000); }
  void SyncAndRestartFromItsMiddle() {
    const auto torn = disk_.Sync(random_);
    const auto pool = logstore::Pool::Open(torn->mapping());
    ASSERT_EQ(pool.status(), absl::OkStatus());
    const auto saved = (*pool)->LoadState(kShard);
    ASSERT_EQ(saved.status(), absl::OkStatus());
    ASSERT_EQ(DamageAtRestart(pool->get(), *saved), "");
    ASSERT_GE(saved->committed, finished_);
    found_ = saved->committed;
  }

  const logstore::Geometry geometry_ = logstore::SmallGeometry(32 << 10, 4, 1);
  SteppedDisk disk_{logstore::Pool::BytesNeeded(geometry_)};
  const std::unique_ptr<logstore::Pool> pool_ =
      logstore::Pool::Format(disk_.mapping(), geometry_).value();
  replica::ReplicaState state_{pool_.get(), kShard};
  DurableShard shard_{pool_.get(), kShard};
  Prng random_{1};
  int64_t now_ns_ = 0;
  Lsn found_;     // by the last restart
  Lsn finished_;  // of the save before this one
};

TEST_F(FloorStepsTest, PeriodicSaveNeedsNoFenceAndSurvivesEachStep) {
  const int fences = disk_.fences();
  for (int save = 0; save < 30; ++save) {
    Append();
    // The log, and each of the two copies.
    for (int step = 0; step < 3; ++step) {
      for (int i = 0; i < 4; ++i) Turn();
      ASSERT_NO_FATAL_FAILURE(SyncAndRestartFromItsMiddle());
    }
    ASSERT_EQ(found_, state_.committed);
  }
  EXPECT_EQ(disk_.fences(), fences);
}

TEST_F(FloorStepsTest, AnotherSaveMayComeAtEachStep) {
  for (int save = 0; save < 120; ++save) {
    Append();
    Turn();
    for (int step = 0; step < save % 3; ++step) {
      disk_.Sync(random_);
      Turn();
    }
    if (save % 2 == 0) {
      shard_.EndEpochs(kEpoch);
    } else {
      shard_.SaveCommitted(state_);
    }
    while (disk_.durable() < disk_.newest())
      ASSERT_NO_FATAL_FAILURE(SyncAndRestartFromItsMiddle());
    ASSERT_EQ(found_, state_.committed);
  }
}

// A primary whose far mirror has a disk.
class FarRounds {
 public:
  FarRounds() { sender_.AddSegment(1, mirror_.SegmentGrant(1)); }

  // Returns false if the record must wait. Of a round that does not complete,
  // the worst part reaches the disk: its claim, without its record.
  bool Deliver(size_t value_bytes, bool completes) {
    primary_.Append(kEpoch, "key", std::string(value_bytes, 'v'));
    std::array<fabric::WorkRequest, 16> out;
    const size_t count =
        sender_.Plan(primary_.log(), {primary_.log().end(), Lsn()}, out.data(),
                     out.size(), {nullptr, mirror_.ring_slots()}, 0);
    for (const fabric::WorkRequest& request : std::span(out).first(count)) {
      const fabric::Grant cells = mirror_.DeliveryGrant();
      const bool is_claim =
          request.remote_address - cells.address < cells.length_bytes;
      if (request.remote_key == cells.key && (completes || is_claim))
        mirror_.Execute(request);
    }
    if (completes) sender_.OnCompletion();
    return count > 0;
  }
  std::string DamageAfterPowerLoss() {
    mirror_.LosePower();
    logstore::ShardState saved{.epoch = kEpoch};
    saved.history.Add(kEpoch, mirror_.log().begin());
    return DamageAtRestart(&mirror_.pool(), saved);
  }

 private:
  replica::TestReplica primary_{16 << 10};
  replica::TestReplica mirror_{16 << 10};
  const metadata_mcast::DeliveryRule rule_{256};
  metadata_mcast::DeliverySender sender_{
      {.epoch = kEpoch,
       .start = primary_.log().begin(),
       .mirror = true,
       .rule = &rule_,
       .flush = fabric::FlushMethod::kReceiverFlush,
       .ring = mirror_.RingGrant(),
       .ring_slots = mirror_.ring_slots(),
       .delivery_cells = mirror_.DeliveryGrant(),
       .volatile_cells = {.key = 1, .length_bytes = 256},
       .is_far = true}};
};

TEST(FarRoundsTest, SmallRecordsDoNotWaitForEarlierRounds) {
  FarRounds rounds;
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(rounds.Deliver(300, false));
  for (int i = 0; i < 10; ++i) EXPECT_TRUE(rounds.Deliver(10, false));
  EXPECT_FALSE(rounds.Deliver(300, false));
}

TEST(FarRoundsTest, NoClaimInFlightMakesATornLogLookCorrupt) {
  for (int steps = 1; steps <= 20; ++steps) {
    for (int completed = 0; completed < steps; completed += 3) {
      FarRounds rounds;
      for (int i = 0; i < steps; ++i)
        rounds.Deliver(i % 2 == 0 ? 300 : 10, i < completed);
      ASSERT_EQ(rounds.DamageAfterPowerLoss(), "") << completed << "/" << steps;
    }
  }
}

}  // namespace
}  // namespace whale::node::power_steps_test
