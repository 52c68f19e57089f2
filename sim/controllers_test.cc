// Two controllers race with guarded requests and cancellations, while
// coordinators and servers fail and replies are lost.

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "control/core/change/chain_order.h"
#include "control/core/plan/cancel.h"
#include "control/core/plan/plans.h"
#include "control/core/state/plan_revision.h"
#include "control/core/state/server_list.h"
#include "proto/refusal.h"
#include "sim/cluster_fixture.h"
#include "sim/operator.h"
#include "tests/support/test_size.h"

namespace whale::sim::controllers_test {
namespace {

constexpr uint32_t kServers = 5;
constexpr uint32_t kShards = 2;

std::string ServersText(const proto::StoredState& state) {
  std::string text;
  for (const proto::StoredServer& server : state.servers()) {
    absl::StrAppend(&text, server.server_id(), ":", server.plan(),
                    server.in_maintenance() ? "m " : " ");
  }
  return text;
}

std::string PlacesText(const proto::StoredState& state) {
  std::string text;
  for (const proto::StoredShard& shard : state.shards()) {
    absl::StrAppend(&text, absl::StrJoin(shard.placed(), ","), "/",
                    absl::StrJoin(shard.fixed_chain(), ","), " ");
  }
  return text;
}

struct Request {
  std::string name;
  control::PlanGuard guard;
  std::function<absl::StatusOr<std::string>(proto::StoredState*)> plan;
  // What it makes of the plan that its controller has seen.
  proto::StoredState expected;
};

struct Counts {
  uint64_t won = 0, lost = 0, canceled = 0, retried = 0, retried_elsewhere = 0;
};

// Compares each stored plan with the request that has brought it.
class Referee {
 public:
  void OnSent(const Request& request) {
    sent_.emplace(request.guard.digest, request);
  }
  void OnSuccess(const Request& request) const {
    EXPECT_TRUE(stored_.contains(request.guard.digest)) << request.name;
  }
  void OnRefusal(const Request& request) const {
    EXPECT_FALSE(stored_.contains(request.guard.digest)) << request.name;
  }

  void Look(const proto::StoredState& state) {
    if (last_ && last_->revision() == state.revision()) return;
    if (last_ &&
        control::PlanRevisionOf(state) == control::PlanRevisionOf(*last_)) {
      EXPECT_EQ(ServersText(state) + PlacesText(state),
                ServersText(*last_) + PlacesText(*last_));
    } else if (last_) {
      Judge(state);
    }
    last_ = state;
  }

 private:
  void Judge(const proto::StoredState& state) {
    ASSERT_FALSE(state.accepted().empty());
    const Request& request = sent_.at(state.accepted().rbegin()->digest());
    SCOPED_TRACE(request.name);
    EXPECT_TRUE(stored_.insert(request.guard.digest).second);
    EXPECT_EQ(request.guard.revision, control::PlanRevisionOf(*last_));
    // The coordinator chooses the places for a drain or an added server. And a
    // move may have finished before its cancellation has arrived.
    if (request.name.starts_with("Cancel")) return JudgeCancel(state);
    EXPECT_EQ(ServersText(state), ServersText(request.expected));
    if (!request.name.starts_with("Drain") &&
        !request.name.starts_with("Add")) {
      EXPECT_EQ(PlacesText(state), PlacesText(request.expected));
    }
    for (const proto::StoredShard& shard : last_->shards())
      asked_for_.insert(PlaceOf(shard));
  }
  // Each shard gets back places that it has had, and needs no copy for that.
  void JudgeCancel(const proto::StoredState& state) const {
    for (const proto::StoredShard& shard : state.shards()) {
      const proto::StoredShard& before =
          last_->shards(static_cast<int>(shard.shard()));
      if (PlaceOf(shard) == PlaceOf(before)) continue;
      EXPECT_TRUE(asked_for_.contains(PlaceOf(shard))) << PlaceOf(shard);
      for (const uint32_t id : shard.placed()) {
        EXPECT_TRUE(control::Contains(before.placed(), id) ||
                    control::Contains(before.members(), id) ||
                    control::Contains(shard.members(), id));
      }
    }
  }
  static std::string PlaceOf(const proto::StoredShard& shard) {
    return absl::StrCat(shard.shard(), " on ",
                        absl::StrJoin(shard.placed(), ","));
  }

  std::map<uint64_t, Request> sent_;  // by digest
  std::set<uint64_t> stored_;
  std::set<std::string> asked_for_;
  std::optional<proto::StoredState> last_;
};

// Reads the plan, thinks, and sends a request until it knows the outcome.
class Controller {
 public:
  Controller(Cluster* cluster, Referee* referee, Counts* counts, uint64_t seed)
      : cluster_(*cluster),
        referee_(*referee),
        counts_(*counts),
        random_(seed) {}

  void Turn(bool may_begin) {
    CoordinatorNode& coordinator = cluster_.coordinator();
    if (cluster_.world().now_ns() < next_ns_) return;
    next_ns_ = cluster_.world().now_ns() +
               static_cast<int64_t>(random_.Below(40 * kMillisecond));
    if (!request_) {
      if (may_begin) Choose(*cluster_.store().state());
    } else if (!awaited_life_) {
      Send();
    } else if (*awaited_life_ != coordinator.life() || !coordinator.running()) {
      awaited_life_.reset();
      ++counts_.retried_elsewhere;
    } else if (coordinator.IsStored()) {
      awaited_life_.reset();
      referee_.OnSuccess(*request_);
      if (random_.Chance(0.3)) {  // the reply is lost
        ++counts_.retried;
        return;
      }
      ++counts_.won;
      counts_.canceled += request_->name.starts_with("Cancel") ? 1 : 0;
      request_.reset();
    }
  }
  bool is_idle() const { return !request_; }

 private:
  void Send() {
    const absl::Status status =
        cluster_.coordinator().Ask(request_->guard, request_->plan).status();
    if (status.ok()) {
      awaited_life_ = cluster_.coordinator().life();
    } else if (!absl::IsUnavailable(status)) {
      EXPECT_NE(proto::RefusalOf(status), proto::REFUSAL_NONE) << status;
      counts_.lost +=
          proto::RefusalOf(status) == proto::REFUSAL_PLAN_CHANGED ? 1 : 0;
      referee_.OnRefusal(*request_);
      request_.reset();
    }
  }

  uint32_t AnyServer() {
    return 1 + static_cast<uint32_t>(random_.Below(kServers));
  }

  void Choose(const proto::StoredState& seen) {
    const auto choose = [&](const char* call, auto plan, auto message) {
      message.set_if_revision(control::PlanRevisionOf(seen));
      Request request{absl::StrCat(call, " ", message.ShortDebugString()),
                      control::GuardOf(call, message),
                      [plan, message](proto::StoredState* state) {
                        return plan(message, state);
                      },
                      seen};
      if (!request.plan(&request.expected).ok()) return;
      referee_.OnSent(request);
      request_ = std::move(request);
    };
    proto::ServerRequest server;
    server.set_server_id(AnyServer());
    const proto::StoredShard& shard =
        seen.shards(static_cast<int>(random_.Below(kShards)));
    proto::MoveShardRequest move;
    move.set_shard(shard.shard());
    move.set_from_server_id(shard.placed(static_cast<int>(random_.Below(3))));
    move.set_to_server_id(AnyServer());
    proto::SetChainRequest chain;
    chain.set_shard(shard.shard());
    if (random_.Chance(0.5))
      chain.mutable_servers()->Add(shard.placed().rbegin(),
                                   shard.placed().rend());
    switch (random_.Below(10)) {
      case 0:
        return choose("Drain", control::PlanDrain, server);
      case 1:
        return choose("AddServer", control::PlanAddServer, server);
      case 2:
        return choose("StartMaintenance", control::PlanStartMaintenance,
                      server);
      case 3:
        return choose("EndMaintenance", control::PlanEndMaintenance, server);
      case 4:
        return choose("SetChain", control::PlanChain, chain);
      case 5:
      case 6:
        return choose("MoveShard", control::PlanMoveShard, move);
      default:
        return choose("CancelPlan", control::PlanCancel,
                      proto::CancelPlanRequest());
    }
  }

  Cluster& cluster_;
  Referee& referee_;
  Counts& counts_;
  Prng random_;
  int64_t next_ns_ = 0;
  std::optional<Request> request_;
  std::optional<uint64_t>
      awaited_life_;  // of the coordinator that has accepted it
};

class ControllersTest : public ClusterTest {
 protected:
  // Crashes the coordinator or one server now and then, and restarts it.
  void Disturb(Prng& random) {
    if (world_->now_ns() < next_fault_ns_) return;
    const bool was_down = victim_.has_value();
    if (!was_down) victim_ = random.Below(2 * kServers);
    if (*victim_ >= kServers) {
      was_down ? cluster_->coordinator().Start()
               : cluster_->coordinator().Crash();
    } else if (was_down) {
      cluster_->StartServer(*victim_);
    } else {
      cluster_->CrashServer(*victim_, /*power=*/false);
    }
    if (was_down) victim_.reset();
    next_fault_ns_ = world_->now_ns() +
                     static_cast<int64_t>(
                         random.Below(was_down ? 2 * kSecond : kSecond / 2));
  }

  // Keeps one put of a large value in flight.
  void Write() {
    if (is_writing_) return;
    is_writing_ = true;
    const std::string key = absl::StrCat("key", puts_++ % 20);
    client_->Submit({.type = OperationType::kPut,
                     .key = key,
                     .value = value_,
                     .timeout_ns = kSecond},
                    [this, key](const client::OperationResult& result) {
                      if (result.status.ok()) versions_[key] = result.version;
                      world_->After(pause_ns_, [this] { is_writing_ = false; });
                    });
  }

  void Race(uint64_t seed, Counts* counts) {
    ClusterSetup setup;
    setup.servers = kServers;
    setup.replicas = 3;
    setup.shards = kShards;
    setup.segment_slots = 64;
    Form(seed, setup);
    ASSERT_TRUE(Put("first", "value").ok());
    Operator an_operator(cluster_.get(), seed);
    an_operator.AddSpareServers();
    Run(kSecond);
    for (size_t i = 3; i < kServers; ++i) cluster_->StartServer(i);
    Run(2 * kSecond);
    cluster_->coordinator().SetStoreDelay(15 * kMillisecond);

    Referee referee;
    Controller first(cluster_.get(), &referee, counts, 2 * seed);
    Controller second(cluster_.get(), &referee, counts, 2 * seed + 1);
    Prng random(seed);
    versions_.clear();
    is_writing_ = false;
    next_fault_ns_ = 0;
    const int64_t end_ns = world_->now_ns() + 6 * kSecond;
    while (world_->now_ns() < end_ns || victim_ || !first.is_idle() ||
           !second.is_idle()) {
      ASSERT_LT(world_->now_ns(), end_ns + 30 * kSecond);
      const bool continues = world_->now_ns() < end_ns;
      referee.Look(*cluster_->store().state());
      if (continues || victim_) Disturb(random);
      if (continues) Write();
      first.Turn(continues);
      second.Turn(continues);
      ASSERT_TRUE(world_->RunOne(world_->now_ns() + kSecond));
    }
    for (int i = 0; i < 60 && !(an_operator.Done() && cluster_->IsWhole()); ++i)
      Run(kSecond);
    referee.Look(*cluster_->store().state());
    ASSERT_TRUE(an_operator.Done() && cluster_->IsWhole())
        << cluster_->coordinator().Warnings();
    Run(2 * kSecond);
    for (const auto& [key, version] : versions_) {
      EXPECT_GE(Do(OperationType::kGet, key, "").version, version) << key;
    }
    EXPECT_EQ(cluster_->Failure(), "");
  }

  const std::string value_ = std::string(8 << 10, 'v');
  int64_t pause_ns_ = 20 * kMillisecond;
  uint64_t puts_ = 0;
  bool is_writing_ = false;
  std::map<std::string, uint64_t> versions_;  // that were acknowledged
  std::optional<size_t> victim_;  // from kServers on: the coordinator
  int64_t next_fault_ns_ = 0;
};

TEST_F(ControllersTest, OnlyPlansResultThatOneOfThemHasAskedFor) {
  Counts counts;
  const uint64_t seeds = SampleOrFull(12, 300);
  for (uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE(absl::StrCat("seed ", seed));
    Race(seed, &counts);
  }
  EXPECT_GT(counts.won, seeds);
  EXPECT_GT(counts.lost, seeds);
  EXPECT_GT(counts.canceled, 0);
  EXPECT_GT(counts.retried, 0);
  EXPECT_GT(counts.retried_elsewhere, 0);
}

// Without mirrors, only the primary has the newest values of a busy shard.
TEST_F(ControllersTest, MaintenanceMovesABusyPrimaryWithoutMirrors) {
  ClusterSetup setup;
  setup.shards = 1;
  setup.mirrors = 0;
  setup.segment_slots = 64;
  Form(/*seed=*/1, setup);
  ASSERT_TRUE(Put("first", "value").ok());
  proto::CheckPlanRequest check;
  check.mutable_start_maintenance()->set_server_id(1);
  pause_ns_ = 0;
  const int64_t ask_ns = world_->now_ns() + 10 * kMillisecond;
  world_->After(10 * kMillisecond, [&] {
    EXPECT_TRUE(cluster_->coordinator().Ask([&](proto::StoredState* state) {
      return control::PlanStartMaintenance(check.start_maintenance(), state);
    }));
  });
  const auto& shard = [&]() -> const proto::StoredShard& {
    return cluster_->store().state()->shards(0);
  };
  while (shard().members(0) == 1) {
    ASSERT_LT(world_->now_ns(), ask_ns + 5 * kSecond);
    Write();
    ASSERT_TRUE(world_->RunOne(world_->now_ns() + kSecond));
  }
  Run(3 * kSecond);
  EXPECT_TRUE(cluster_->coordinator().IsDone(check));
  EXPECT_EQ(shard().policy().mirrors(), 0);
  EXPECT_EQ(shard().members_size(), 3);
}

}  // namespace
}  // namespace whale::sim::controllers_test
