// Locks exclude each other under faults, and their waiters cost little.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/lock/locker.h"
#include "control/core/change/chain_order.h"
#include "sim/applications/application_fixture.h"
#include "tests/support/test_size.h"

namespace whale::sim::lock_test {
namespace {

using client::LockCall;

constexpr int64_t kForEver = 3600 * kSecond;

struct Owner {
  void Call(LockCall call, int64_t wait_ns, client::Locker::Done done) {
    locker->Start({process->node->core(), &process->locks, timeout_ns}, call,
                  wait_ns, std::move(done));
    process->node->Wake();
  }
  // `result` has a value once the call has ended.
  void Call(LockCall call, int64_t wait_ns = kForEver) {
    result.reset();
    Call(call, wait_ns, [this](const absl::Status& end) { result = end; });
  }
  // As Lock::held, by the process's own clock, even while it is paused.
  bool believes() const {
    return process->node->core()->NowNs() < locker->valid_until_ns();
  }

  std::shared_ptr<Application> process;
  std::shared_ptr<client::Locker> locker;
  int64_t timeout_ns = Application::kTimeoutNs;
  std::optional<absl::Status> result = std::nullopt;
};

class LockTest : public ApplicationTest {
 protected:
  // `process`: null for a new one.
  Owner& AddOwner(int64_t ttl_ns, const std::string& name = "lock",
                  const std::shared_ptr<Application>& process = nullptr) {
    const LockOptions options{.lifetime = absl::Nanoseconds(ttl_ns)};
    const std::string prefix = absl::StrCat(owners_.size(), "-");
    Owner& owner = owners_.emplace_back();
    owner.process = process ? process : Connect();
    owner.locker = std::make_shared<client::Locker>(name, options, prefix);
    return owner;
  }
  absl::Status Await(Owner& owner, int64_t max_ns) {
    EXPECT_TRUE(RunUntil([&] { return owner.result.has_value(); }, max_ns));
    return owner.result.value_or(absl::UnknownError("it has not ended"));
  }
  Owner& AddHolder(int64_t ttl_ns, const std::string& name = "lock") {
    Owner& holder = AddOwner(ttl_ns, name);
    holder.Call(LockCall::kAcquire);
    EXPECT_EQ(Await(holder, kSecond), absl::OkStatus());
    return holder;
  }
  // Mostly replies to clients.
  uint64_t MessagesWithin(int64_t for_ns) {
    const auto sent = [this] {
      uint64_t sum = 0;
      for (size_t i = 0; i < cluster_->server_count(); ++i) {
        sum += cluster_->server(i).fabric().sent().messages;
      }
      return sum;
    };
    const uint64_t before = sent();
    Run(for_ns);
    return sent() - before;
  }

  std::deque<Owner> owners_;
};

TEST_F(LockTest, HolderKeepsItThroughAFailoverAndASplit) {
  FormShipped(1);
  Owner& holder = AddHolder(5 * kSecond);
  holder.Call(LockCall::kHold, 20 * kSecond);
  BeginSplit(3);
  ASSERT_TRUE(RunUntil([&] { return Shards() == 3; }, 15 * kSecond));
  CrashPrimary();
  EXPECT_EQ(Await(holder, 21 * kSecond), absl::OkStatus());
  EXPECT_TRUE(holder.believes());
}

TEST_F(LockTest, WaitersWakeAtOnceEvenIfASplitHasMovedTheKey) {
  FormShipped(2);
  constexpr size_t kLocks = 6;
  for (size_t i = 0; i < kLocks; ++i) {
    AddHolder(600 * kSecond, absl::StrCat("lock", i));
    AddOwner(600 * kSecond, absl::StrCat("lock", i)).Call(LockCall::kAcquire);
  }
  BeginSplit(3);
  ASSERT_TRUE(RunUntil([&] { return Shards() == 3; }, 15 * kSecond));
  Run(3 * kSecond);
  for (size_t i = 0; i < kLocks; ++i) {
    owners_[2 * i].Call(LockCall::kRelease);
    EXPECT_EQ(Await(owners_[2 * i + 1], 200 * kMillisecond), absl::OkStatus());
  }
}

TEST_F(LockTest, WaiterFollowsAPausedHolderAfterOneTtl) {
  FormShipped(3);
  Owner& holder = AddHolder(5 * kSecond);
  const int64_t taken_ns = world_->now_ns();
  holder.Call(LockCall::kHold);
  holder.process->node->PauseUntil(taken_ns + 6 * kSecond);
  Owner& waiter = AddOwner(5 * kSecond);
  waiter.Call(LockCall::kAcquire);
  EXPECT_EQ(Await(waiter, 5200 * kMillisecond), absl::OkStatus());
  EXPECT_GT(world_->now_ns() - taken_ns, 4800 * kMillisecond);
  EXPECT_TRUE(absl::IsAborted(Await(holder, 2 * kSecond)));
}

TEST_F(LockTest, WaiterSendsOneRequestPerSecondAndOnePerRenewal) {
  FormShipped(4);
  constexpr uint64_t kWaiters = 20;
  constexpr int64_t kSeconds = 20;
  AddHolder(10 * kSecond);
  const uint64_t alone = MessagesWithin(kSeconds * kSecond);
  for (uint64_t i = 0; i < kWaiters; ++i) {
    AddOwner(10 * kSecond).Call(LockCall::kAcquire);
  }
  Run(kSecond);
  const double each =
      static_cast<double>(MessagesWithin(kSeconds * kSecond) - alone) /
      kWaiters / kSeconds;
  EXPECT_GT(each, 0.5) << "the count misses their requests";
  // Each renewal ends the long poll of a waiter's watch.
  constexpr double kRenewalsPerSecond = 9 / 6.56;
  EXPECT_LT(each, 1 + kRenewalsPerSecond);
}

TEST_F(LockTest, WaitersOfOneClientCostAFewRequestsForEachTurn) {
  FormShipped(5);
  constexpr uint64_t kWaiters = 200;
  const std::shared_ptr<Application> process = Connect();
  for (uint64_t i = 0; i < kWaiters; ++i) {
    Owner* const owner = &AddOwner(600 * kSecond, "lock", process);
    owner->Call(LockCall::kAcquire, kForEver, [owner](const absl::Status&) {
      owner->Call(LockCall::kHold, kMillisecond, [owner](const absl::Status&) {
        owner->Call(LockCall::kRelease);
      });
    });
  }
  EXPECT_LT(MessagesWithin(5 * kSecond), 10 * kWaiters);
  for (const Owner& owner : owners_) ASSERT_EQ(owner.result, absl::OkStatus());
}

TEST_F(LockTest, QueuedWaiterKeepsItsDeadlineAndFollowsThoseThatLeave) {
  FormShipped(6);
  Owner& holder = AddHolder(600 * kSecond);
  const std::shared_ptr<Application> process = Connect();
  const auto wait = [&](int64_t wait_ns) -> Owner& {
    Owner& owner = AddOwner(600 * kSecond, "lock", process);
    owner.Call(LockCall::kAcquire, wait_ns);
    return owner;
  };
  Owner& first = wait(3 * kSecond);
  Owner& canceled = wait(kForEver);
  Owner& abandoned = wait(kForEver);
  Owner& last = wait(kForEver);
  EXPECT_TRUE(absl::IsAlreadyExists(Await(wait(0), 100 * kMillisecond)));
  EXPECT_TRUE(absl::IsAlreadyExists(Await(wait(kSecond), 1100 * kMillisecond)));
  EXPECT_TRUE(absl::IsAlreadyExists(Await(first, 3 * kSecond)));
  abandoned.locker->Abandon();
  canceled.Call(LockCall::kRelease);
  holder.Call(LockCall::kRelease);
  EXPECT_EQ(Await(last, 200 * kMillisecond), absl::OkStatus());
}

// Each begins at another position of the log.
TEST_F(LockTest, WaitersForManyLocksShareTheirReadsAndTimers) {
  FormShipped(7);
  constexpr size_t kLocks = 300;
  const std::shared_ptr<Application> process = Connect();
  for (size_t i = 0; i < kLocks; ++i) {
    ASSERT_EQ(Put(absl::StrCat(i), "another owner"), absl::OkStatus());
    AddOwner(600 * kSecond, absl::StrCat(i), process).Call(LockCall::kAcquire);
  }
  Run(3 * kSecond);
  EXPECT_LT(process->node->core()->in_flight(), kLocks / 10);
  EXPECT_LT(process->reads.filter().Generation(), kLocks / 10);
  for (size_t i = 0; i < kLocks; i += 7) {
    ASSERT_TRUE(Do(OperationType::kDelete, absl::StrCat(i), "").status.ok());
    ASSERT_EQ(Await(owners_[i], 200 * kMillisecond), absl::OkStatus());
  }
}

// Owners take turns at random, while everything fails.
class ContentionTest : public LockTest {
 protected:
  bool Chance(double chance) { return world_->random().Chance(chance); }
  int64_t UpTo(int64_t max_ns) { return world_->Between(1, max_ns); }

  void Contend(Owner* owner) {
    owner->Call(LockCall::kAcquire, UpTo(6 * kSecond),
                [=, this](const absl::Status& status) {
                  status.ok() ? Work(owner) : Rest(owner);
                });
    // Just after the put has left, so that its reply is late or lost.
    const bool may_win = std::ranges::none_of(owners_, &Owner::believes);
    if (has_faults_ && may_win && Chance(0.5)) Disturb(*owner);
  }
  void Work(Owner* owner) {
    EXPECT_GT(owner->locker->token(), last_token_);
    last_token_ = owner->locker->token();
    ++turns_;
    if (has_faults_ && Chance(0.2)) Disturb(*owner);
    owner->Call(LockCall::kHold, UpTo(4 * kSecond), [=, this](const auto&) {
      owner->Call(LockCall::kRelease, 0, [=, this](const absl::Status& status) {
        losses_ += absl::IsAborted(status) ? 1 : 0;
        Rest(owner);
      });
    });
  }
  void Rest(Owner* owner) {
    owner->process->node->core()->Sleep(
        UpTo(8 * kSecond),
        [=, this](const client::OperationResult&) { Contend(owner); });
  }

  void Disturb(const Owner& owner) {
    ClientNode& node = *owner.process->node;
    const int64_t until_ns = world_->now_ns() + UpTo(9 * kSecond);
    if (Chance(0.5)) return node.PauseUntil(until_ns);
    for (size_t i = 0; i < cluster_->server_count(); ++i) {
      const uint32_t from = cluster_->server(i).node();
      cluster_->network().CutLink(from, node.node());
      world_->At(until_ns, [this, from, to = node.node()] {
        cluster_->network().HealLink(from, to);
      });
    }
  }
  void InjectFault() {
    if (Chance(0.6)) {
      Disturb(owners_[world_->random().Below(owners_.size())]);
    } else if (!cluster_->IsWhole()) {
      return;
    } else if (Chance(0.7)) {
      ++failovers_;
      world_->After(UpTo(2 * kSecond), [this, index = CrashPrimary()] {
        cluster_->StartServer(index);
      });
    } else {
      cluster_->server(world_->random().Below(cluster_->server_count()))
          .PauseUntil(world_->now_ns() + UpTo(4 * kSecond));
    }
  }

  // Looks after each event, because only an event begins a belief.
  void RunAndCheck(int64_t for_ns) {
    const auto has_two_holders = [this] {
      return std::ranges::count_if(owners_, &Owner::believes) > 1;
    };
    ASSERT_FALSE(RunUntil(has_two_holders, for_ns))
        << "two owners hold the lock at " << world_->now_ns() << " ns";
  }

  void RunSeed(uint64_t seed) {
    owners_.clear();
    FormShipped(seed);
    last_token_ = 0;
    has_faults_ = true;
    for (int i = 0; i < 4; ++i) {
      Owner& owner = AddOwner(5 * kSecond + (i == 0 ? 0 : UpTo(2 * kSecond)));
      if (i == 1) owner.timeout_ns = 500 * kMillisecond;
      Contend(&owner);
    }
    if (seed % 3 == 0)
      Contend(&AddOwner(5 * kSecond, "lock", owners_[0].process));
    BeginSplit(2);
    for (int fault = 0; fault < 30; ++fault) {
      ASSERT_NO_FATAL_FAILURE(RunAndCheck(UpTo(5 * kSecond)));
      InjectFault();
    }
    has_faults_ = false;
    ASSERT_NO_FATAL_FAILURE(RunAndCheck(10 * kSecond));
    const int before = turns_;
    EXPECT_TRUE(RunUntil([&] { return turns_ > before + 1; }, 60 * kSecond))
        << "the lock is stuck";
    EXPECT_EQ(cluster_->Failure(), "");
  }

  bool has_faults_ = false;
  uint64_t last_token_ = 0;
  int turns_ = 0, losses_ = 0, failovers_ = 0;
};

TEST_F(ContentionTest, GrantThatIsReadAfterAPauseDoesNotCount) {
  FormShipped(1);
  const auto compares = [this] {
    uint64_t sum = 0;
    for (size_t i = 0; i < cluster_->server_count(); ++i) {
      sum += cluster_->server(i).server()->counters().compares;
    }
    return sum;
  };
  Owner& paused = AddOwner(5 * kSecond);
  paused.Call(LockCall::kAcquire);
  ASSERT_TRUE(RunUntil([&] { return compares() > 0; }, kSecond));
  ASSERT_FALSE(paused.result.has_value());
  paused.process->node->PauseUntil(world_->now_ns() + 6 * kSecond);
  Owner& next = AddOwner(5 * kSecond);
  next.Call(LockCall::kAcquire);
  RunAndCheck(8 * kSecond);
  EXPECT_TRUE(next.believes());
}

// The parameter is the error of the coordinator's clock, in milliseconds.
class WrongClockTest : public ContentionTest,
                       public ::testing::WithParamInterface<int64_t> {
 protected:
  static constexpr int64_t kTtlNs = 20 * kSecond;
  // 2 % of it are more than a holder leaves for differences between clocks.
  static constexpr int64_t kSilenceNs = 200 * kSecond;

  // The machines' clocks are exact: nothing can correct them during a silence.
  void Begin(uint32_t min_replicas) {
    ClusterSetup setup{.shards = 1};
    Prng random(1);
    UseShippedDefaults(random, &setup);
    setup.min_replicas = min_replicas;
    Form(1, setup);
    Run(3 * kSecond);
    // Without a coordinator, only clients that are connected continue.
    for (int i = 0; i < 2; ++i) {
      AddHolder(kTtlNs).Call(LockCall::kRelease);
      Run(kSecond);
    }
  }
  uint32_t Primary() { return cluster_->store().state()->shards(0).members(0); }
  void MissDirectives(uint32_t server, bool reports_too) {
    cluster_->network().CutLink(kCoordinatorNode, server);
    if (reports_too) cluster_->network().CutLink(server, kCoordinatorNode);
    cluster_->coordinator().Crash();
    cluster_->coordinator().SetClockError(GetParam());
    cluster_->coordinator().Start();
    Run(kSilenceNs);
  }
  void Heal(uint32_t server) {
    cluster_->network().HealLink(kCoordinatorNode, server);
    cluster_->network().HealLink(server, kCoordinatorNode);
  }
  // A shard's time continues by these clocks if all its members restart.
  void ExpectClocksTogether() {
    std::vector<int64_t> ahead_ms;
    for (size_t i = 0; i < cluster_->server_count(); ++i) {
      const auto time_ms = [&] {
        return static_cast<int64_t>(
            cluster_->server(i).server()->last_report().time_ms());
      };
      const int64_t earlier_ms = time_ms();
      ASSERT_TRUE(RunUntil([&] { return time_ms() != earlier_ms; }, kTtlNs));
      ahead_ms.push_back(time_ms() - world_->now_ns() / kMillisecond);
    }
    EXPECT_LE(std::ranges::max(ahead_ms) - std::ranges::min(ahead_ms), 200);
  }
  // The holder is paused, so it renews nothing.
  void Grant() {
    owners_[0].Call(LockCall::kAcquire);
    ASSERT_EQ(Await(owners_[0], 5 * kSecond), absl::OkStatus());
    granted_ns_ = world_->now_ns();
    owners_[0].process->node->PauseUntil(granted_ns_ + kForEver);
  }
  void ExpectWholeTtl() {
    Owner& next = owners_[1];
    // A waiter would sleep for the TTL that it has seen first.
    while (!next.believes() && world_->now_ns() < granted_ns_ + 2 * kTtlNs) {
      Run(20 * kMillisecond);
      next.Call(LockCall::kAcquire, 0);
      Await(next, kTtlNs).IgnoreError();
    }
    EXPECT_FALSE(owners_[0].believes()) << "two owners hold the lock";
    EXPECT_GE(world_->now_ns() - granted_ns_, kTtlNs / 100 * 99);
    EXPECT_LE(world_->now_ns() - granted_ns_, kTtlNs / 100 * 103);
  }

  int64_t granted_ns_ = 0;
};
INSTANTIATE_TEST_SUITE_P(AheadAndBehind, WrongClockTest,
                         ::testing::Values(120'000, -120'000));

TEST_P(WrongClockTest, CoordinatorReturns) {
  Begin(/*min_replicas=*/2);
  cluster_->coordinator().Crash();
  Run(kSilenceNs);
  Grant();
  cluster_->coordinator().SetClockError(GetParam());
  cluster_->coordinator().Start();
  ExpectWholeTtl();
}

TEST_P(WrongClockTest, PrimaryMissesDirectivesGrantsAndFailsOver) {
  Begin(/*min_replicas=*/2);
  const uint32_t server = Primary();
  MissDirectives(server, /*reports_too=*/false);
  ExpectClocksTogether();
  Grant();
  ASSERT_EQ(Primary(), server);
  CrashPrimary();
  ExpectWholeTtl();
}

TEST_P(WrongClockTest, PrimaryThatCannotBeSparedIsCutOffGrantsAndRestarts) {
  Begin(/*min_replicas=*/3);
  const uint32_t server = Primary();
  MissDirectives(server, /*reports_too=*/true);
  Heal(server);
  Run(kSecond);
  Grant();
  ASSERT_EQ(Primary(), server);
  cluster_->StartServer(CrashPrimary());
  ExpectWholeTtl();
}

TEST_P(WrongClockTest, ExcludedServerReturnsGrantsAndFailsOver) {
  Begin(/*min_replicas=*/2);
  const uint32_t server = Primary();
  MissDirectives(server, /*reports_too=*/true);
  ASSERT_NE(Primary(), server);
  // The others have continued to approach the coordinator's time.
  EXPECT_THAT(cluster_->coordinator().Warnings(),
              ::testing::HasSubstr("is 119 s"));
  Heal(server);
  Run(5 * kSecond);
  ExpectClocksTogether();
  for (int i = 0; i < 2 && Primary() != server; ++i) {
    const size_t index = CrashPrimary();
    Run(3 * kSecond);
    cluster_->StartServer(index);
    Run(5 * kSecond);
  }
  ASSERT_EQ(Primary(), server);
  Grant();
  CrashPrimary();
  ExpectWholeTtl();
}

TEST_P(WrongClockTest, MemberRestartsWhileTheShardLeadsGrantsAndFailsOver) {
  Begin(/*min_replicas=*/2);
  cluster_->coordinator().Crash();
  cluster_->coordinator().SetClockError(-120'000);
  for (size_t i = 0; i < 3; ++i) cluster_->CrashServer(i, /*power=*/false);
  Run(kSecond);
  cluster_->coordinator().Start();
  for (size_t i = 0; i < 3; ++i) cluster_->StartServer(i);
  Run(5 * kSecond);
  // The lead stays, even if the coordinator's clock then overtakes the shard's.
  cluster_->coordinator().SetClockError(GetParam());
  Run(10 * kSecond);
  const uint32_t server = Primary();
  cluster_->StartServer(CrashPrimary());
  Run(5 * kSecond);
  proto::SetChainRequest chain;
  for (uint32_t i = 0; i < 3; ++i) chain.add_servers((server - 1 + i) % 3 + 1);
  ASSERT_TRUE(cluster_->coordinator().Ask([&](proto::StoredState* state) {
    return control::PlanChain(chain, state);
  }));
  Run(5 * kSecond);
  ASSERT_EQ(Primary(), server);
  Grant();
  CrashPrimary();
  ExpectWholeTtl();
}

TEST_F(ContentionTest, NoTwoHoldAtOnceAndTokensGrow) {
  const int seeds = SampleOrFull(6, 200);
  for (int seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE(absl::StrCat("seed ", seed));
    RunSeed(seed);
  }
  if (HasFailure()) return;
  EXPECT_GT(turns_, 3 * seeds);
  EXPECT_GT(losses_, 0);
  EXPECT_GT(failovers_, 0);
}

}  // namespace
}  // namespace whale::sim::lock_test
