// Commands with --standby in virtual time, under kills, stalls and outages.
#include "volume/core/standby.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "volume/core/memory_store.h"

namespace whale::volume::standby_test {
namespace {

using Role = Standby::Role;
constexpr int64_t kMs = 1'000'000;

// A command. Its turn opens the volume a little after it begins.
struct Command {
  Command(MemoryCluster* cluster, const StandbyOptions& options)
      : store(cluster), standby(&store, {.name = "v"}, options) {}

  MemoryStore store;
  Standby standby;
  int64_t stalled_until_ns = 0;
  int64_t cut_off_until_ns = 0;  // its requests hang, while it ticks
  int64_t round_trip_ms = 0;
  bool has_turn = false;
  bool has_opened = false;
};

class Commands {
 public:
  explicit Commands(uint64_t seed) : random(seed) { SetHead(kNoOwner); }

  Command* Start(bool takes_over_now = false) {
    all.push_back(std::make_unique<Command>(
        &cluster_, StandbyOptions{.takes_over_now = takes_over_now,
                                  .seed = random.Next()}));
    return all.back().get();
  }
  void Kill(const Command* command) {
    std::erase_if(all, [&](const auto& one) { return one.get() == command; });
  }
  void SetHead(uint64_t owner, bool has_volume = true) {
    Head head = {.generation = 1, .writer = WriterOf(owner, 0)};
    if (has_volume) head.contents.emplace();
    owner_ = owner;
    cluster_.keys[Layout{.name = "v"}.HeadKey()] = {
        .value = EncodeHead(head), .version = ++cluster_.last_version};
  }
  void RunFor(int64_t ms) {
    for (const int64_t end_ns = now_ns + ms * kMs; now_ns < end_ns;) {
      now_ns += 10 * kMs;
      for (const auto& command : all) Step(command.get());
    }
  }
  // Null unless exactly one command has a turn, and it has the volume.
  Command* writer() const {
    Command* found = nullptr;
    for (const auto& command : all) {
      if (!command->has_turn || command->stalled_until_ns > now_ns) continue;
      if (found != nullptr) return nullptr;
      found = command.get();
    }
    const bool has_volume =
        found != nullptr && found->standby.beat().owner == owner_;
    return has_volume ? found : nullptr;
  }

  Prng random;
  std::vector<std::unique_ptr<Command>> all;
  int64_t now_ns = 1000 * kMs;
  int turns = 0;

 private:
  void Step(Command* command) {
    if (now_ns < command->stalled_until_ns) return;
    Standby& standby = command->standby;
    standby.Tick(now_ns);
    if (now_ns < command->cut_off_until_ns) return;
    if (command->round_trip_ms == 0) {
      for (uint64_t i = 1 + random.Below(3); i > 0; --i) command->store.Step();
    } else if (now_ns / kMs % command->round_trip_ms == 0) {
      command->store.Step();
    }
    if (standby.role() == Role::kReplaced) return Leave(command);
    if (standby.role() != Role::kWriter) return;
    if (!std::exchange(command->has_turn, true)) ++turns;
    if (command->has_opened || !random.Chance(0.3)) return;
    if (owner_ != standby.beat().replaces) return Leave(command);
    SetHead(standby.beat().owner);
    command->has_opened = true;
  }
  static void Leave(Command* command) {
    command->has_turn = command->has_opened = false;
    command->standby.Leave(BeatState::kReleased);
  }

  MemoryCluster cluster_;
  uint64_t owner_ = kNoOwner;
};

// A writer and three standbys.
class Standbys : public ::testing::Test {
 protected:
  static Commands* Fill(Commands* commands) {
    while (commands->all.size() < 4) commands->Start();
    commands->RunFor(1000);
    return commands;
  }

  Commands commands_{1};
  Command* first_ = Fill(&commands_)->writer();
};

TEST_F(Standbys, OneTakesOverFromEachDeadWriterWithinThreeSeconds) {
  for (int kill = 1; kill <= 50; ++kill) {
    ASSERT_EQ(commands_.turns, kill);
    commands_.RunFor(static_cast<int64_t>(commands_.random.Below(400)));
    commands_.Kill(commands_.writer());
    commands_.RunFor(2200);
    ASSERT_EQ(commands_.turns, kill);
    commands_.RunFor(800);
    ASSERT_NE(Fill(&commands_)->writer(), nullptr);
    ASSERT_EQ(commands_.turns, kill + 1);
  }
}

TEST_F(Standbys, NoneTakesOverAfterAnOutage) {
  for (int outage = 0; outage < 60; ++outage) {
    // Writes fail for the writer first, and it is the last to be back.
    first_->cut_off_until_ns = INT64_MAX;
    commands_.RunFor(static_cast<int64_t>(commands_.random.Below(1200)));
    const auto ms = static_cast<int64_t>(500 + commands_.random.Below(5000));
    for (const auto& command : commands_.all) {
      command->cut_off_until_ns = commands_.now_ns + ms * kMs;
    }
    first_->cut_off_until_ns += 700 * kMs;
    commands_.RunFor(ms + 1500);
    ASSERT_EQ(commands_.turns, 1) << outage;
  }
}

TEST_F(Standbys, AStalledWriterStandsByAndThenWaitsTwiceAsLong) {
  const int64_t wait_ns = first_->standby.takeover_after_ns();
  first_->stalled_until_ns = commands_.now_ns + 4000 * kMs;
  commands_.RunFor(6000);
  EXPECT_EQ(commands_.turns, 2);
  EXPECT_NE(commands_.writer(), nullptr);
  EXPECT_EQ(first_->standby.role(), Role::kWatching);
  EXPECT_EQ(first_->standby.takeover_after_ns(), 2 * wait_ns);
  commands_.RunFor(600'000);
  EXPECT_EQ(first_->standby.takeover_after_ns(), wait_ns);
}

TEST_F(Standbys, ReleaseHandsOverAtOnceAndFinishEndsAll) {
  for (const BeatState state : {BeatState::kReleased, BeatState::kFinished}) {
    Command* const writer = commands_.writer();
    ASSERT_NE(writer, nullptr);
    writer->standby.Leave(state);
    while (writer->standby.role() == Role::kLeaving) commands_.RunFor(10);
    commands_.Kill(writer);
    commands_.RunFor(400);
  }
  for (const auto& command : commands_.all) {
    EXPECT_EQ(command->standby.role(), Role::kFinished);
  }
  const Command* const again = commands_.Start();
  commands_.RunFor(400);
  EXPECT_EQ(commands_.writer(), again);
}

TEST_F(Standbys, AWriterWithoutTheFlagIsTakenOverOnlyOnRequest) {
  commands_.SetHead(NewOwner(7, /*is_standby=*/false));
  commands_.RunFor(20'000);
  EXPECT_EQ(commands_.turns, 1);
  for (const auto& command : commands_.all) {
    EXPECT_EQ(command->standby.role(), Role::kIgnoring);
  }
  const Command* const forced = commands_.Start(/*takes_over_now=*/true);
  commands_.RunFor(1000);
  EXPECT_EQ(commands_.writer(), forced);
}

TEST_F(Standbys, NoneCreatesADeletedVolumeAgain) {
  commands_.SetHead(NewOwner(7, /*is_standby=*/false), /*has_volume=*/false);
  commands_.RunFor(2000);
  for (const auto& command : commands_.all) {
    EXPECT_TRUE(absl::IsNotFound(command->standby.status()));
  }
}

TEST(StandbysUnderFaults, EndWithOneWriter) {
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    Commands commands(seed);
    Prng& random = commands.random;
    for (int fault = 0; fault < 30; ++fault) {
      while (commands.all.size() < 4) commands.Start();
      // Often just after a claim, before its open.
      const int turns = commands.turns;
      for (uint64_t i = random.Below(400); i > 0 && commands.turns == turns;
           --i) {
        commands.RunFor(10);
      }
      for (const auto& command : commands.all) {
        if (!random.Chance(command->has_turn ? 0.8 : 0.1)) continue;
        (random.Chance(0.5) ? command->stalled_until_ns
                            : command->cut_off_until_ns) =
            commands.now_ns + static_cast<int64_t>(random.Below(4000)) * kMs;
      }
      if (random.Chance(0.3))
        commands.Kill(commands.all[random.Below(4)].get());
    }
    commands.Start();
    commands.RunFor(12'000);
    ASSERT_NE(commands.writer(), nullptr) << "seed " << seed;
  }
}

TEST(FarStandby, TakesOverOnlyFromADeadWriter) {
  Commands commands(1);
  Command* writer = commands.Start();
  commands.RunFor(1000);
  Command* far = commands.Start();
  far->round_trip_ms = 300;
  commands.RunFor(20'000);
  EXPECT_EQ(commands.writer(), writer);
  commands.Kill(writer);
  commands.RunFor(20'000);
  EXPECT_EQ(commands.writer(), far);
}

}  // namespace
}  // namespace whale::volume::standby_test
