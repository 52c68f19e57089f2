// The refresher among the threads of its clients, without gRPC, so that the
// thread sanitizer sees all there is.
#include "client/sdk/refresher.h"

#include <gtest/gtest.h>

#include <condition_variable>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "tickets/ticket.h"

namespace whale::client::refresher_test {
namespace {

constexpr uint64_t kHourUs = 3'600'000'000;
constexpr uint32_t kClusterVersion = 20;

proto::ClusterMap MapOf(uint64_t version) {
  proto::ClusterMap map;
  map.set_cluster_uuid("this cluster");
  map.set_cluster_version(kClusterVersion);
  map.set_version(version);
  map.add_shards()->set_active(true);
  return map;
}

wire::Ticket TicketIn(const Refresher::Ticket& reply) {
  return tickets::PassOf(reply.value()).value_or(tickets::Pass()).ticket;
}

// What the coordinator knows and has seen.
struct State {
  proto::ClusterMap map = MapOf(1);
  uint32_t key = 1;
  uint64_t renew_after_us = kHourUs;
  absl::Status ticket_error;
  absl::Status map_error;
  int maps_before_first_ticket = 0;
  bool holds_tickets = false;
  bool is_cancelled = false;
  uint64_t known_version = 0;  // of the last request for a map
  int map_requests = 0;
  int ticket_requests = 0;
  int news = 0;
};

class World {
 public:
  template <typename Function>
  auto Change(Function function) {
    const std::lock_guard lock(mutex_);
    changed_.notify_all();
    return function(state_);
  }
  template <typename Holds>
  State Await(Holds holds) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return holds(state_); });
    return state_;
  }
  State Now() {
    return Await([](const State&) { return true; });
  }
  proto::TicketReply Issue(uint64_t holder) {
    const State state = Now();
    proto::TicketReply reply;
    tickets::PutPass(tickets::MakePass(tickets::MakeKey({}, state.key),
                                       wire::Role::kWriter, holder),
                     &reply);
    reply.set_renew_after_us(state.renew_after_us);
    return reply;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  State state_;
};

// Replies at once, as if each wait for a newer map had timed out.
class FakeCoordinators final : public Refresher::Coordinators {
 public:
  explicit FakeCoordinators(World* world) : world_(*world) {}

  absl::StatusOr<proto::ClusterMap> GetMap(uint64_t known_version,
                                           absl::Duration) override {
    return world_.Change(
        [&](State& state) -> absl::StatusOr<proto::ClusterMap> {
          ++state.map_requests;
          state.known_version = known_version;
          if (!state.map_error.ok()) return state.map_error;
          return state.map;
        });
  }
  Refresher::Ticket GetTicket(const proto::GetTicketRequest& request) override {
    const bool is_held = world_.Change([](State& state) {
      if (++state.ticket_requests == 1) {
        state.maps_before_first_ticket = state.map_requests;
      }
      return state.holds_tickets;
    });
    const State state = world_.Await([is_held](const State& state) {
      return !is_held || !state.holds_tickets || state.is_cancelled;
    });
    if (!state.ticket_error.ok()) return state.ticket_error;
    proto::TicketReply shown = world_.Issue(0);
    shown.set_ticket(request.ticket());
    return world_.Issue(TicketIn(shown).holder);
  }
  void Cancel() override {
    world_.Change([](State& state) { state.is_cancelled = true; });
  }

 private:
  World& world_;
};

class RefresherTest : public ::testing::Test {
 protected:
  ~RefresherTest() override {
    for (const uint64_t id : ids_) refresher_.Leave(id);
  }

  uint64_t JoinAs(uint64_t holder) {
    return refresher_.Join(world_.Issue(holder), kClusterVersion, [this] {
      world_.Change([](State& state) { ++state.news; });
    });
  }
  uint64_t Add(uint64_t holder) { return ids_.emplace_back(JoinAs(holder)); }
  void UseShortTickets() {
    world_.Change([](State& state) { state.renew_after_us = 1000; });
  }
  // Afterwards, the refresher has handled the coordinator's present state.
  void AwaitRound() {
    const int before = world_.Now().map_requests;
    world_.Await(
        [&](const State& state) { return state.map_requests >= before + 2; });
  }
  Refresher::Ticket AwaitTicket(uint64_t id) {
    while (true) {
      const int before = world_.Now().news;
      if (auto ticket = refresher_.TakeNews(id).ticket) return *ticket;
      world_.Await([&](const State& state) { return state.news > before; });
    }
  }

  World world_;
  Refresher refresher_{std::make_unique<FakeCoordinators>(&world_), MapOf(1)};
  std::vector<uint64_t> ids_;
};

TEST_F(RefresherTest, EachIdleClientGetsTheLastMapAndItsOwnTicket) {
  UseShortTickets();
  const uint64_t first = Add(71);
  const uint64_t second = Add(72);
  world_.Change([](State& state) { state.map = MapOf(5); });
  AwaitRound();
  EXPECT_EQ(world_.Now().known_version, 5U);
  EXPECT_EQ(refresher_.TakeMap(first)->version(), 5U);
  EXPECT_EQ(refresher_.TakeMap(second)->version(), 5U);
  EXPECT_EQ(TicketIn(AwaitTicket(first)).holder, 71U);
  EXPECT_EQ(TicketIn(AwaitTicket(second)).holder, 72U);
}

TEST_F(RefresherTest, AfterAnOutageItWaitsForNoNewerMap) {
  UseShortTickets();
  world_.Change(
      [](State& state) { state.map_error = absl::UnavailableError("down"); });
  const uint64_t id = Add(71);
  AwaitRound();
  EXPECT_EQ(world_.Now().known_version, 0U);
  world_.Change([](State& state) { state.map_error = absl::OkStatus(); });
  EXPECT_EQ(TicketIn(AwaitTicket(id)).holder, 71U);
}

TEST_F(RefresherTest, FirstMapAfterAnOutageBringsAProbe) {
  world_.Change(
      [](State& state) { state.map_error = absl::UnavailableError("down"); });
  const uint64_t id = Add(71);
  world_.Await([](const State& state) { return state.map_requests > 0; });
  const int before = world_.Change([](State& state) {
    state.map_error = absl::OkStatus();
    state.map = MapOf(5);
    state.key = 3;
    return state.map_requests;
  });
  EXPECT_EQ(TicketIn(AwaitTicket(id)).key, 3U);
  EXPECT_EQ(world_.Now().maps_before_first_ticket, before + 1);
}

TEST_F(RefresherTest, OneProbeFindsANewKeyForAll) {
  for (uint64_t holder = 1; holder <= 50; ++holder) Add(holder);
  AwaitRound();
  const State quiet = world_.Now();
  EXPECT_LE(quiet.ticket_requests, quiet.map_requests);
  world_.Change([](State& state) { state.key = 3; });
  AwaitRound();
  for (const uint64_t id : ids_) EXPECT_EQ(TicketIn(AwaitTicket(id)).key, 3U);
}

TEST_F(RefresherTest, CoordinatorThatLostItsStoreReplacesNothing) {
  UseShortTickets();
  const uint64_t id = Add(71);
  proto::ClusterMap inactive = MapOf(8);
  inactive.mutable_shards(0)->set_active(false);
  proto::ClusterMap other = MapOf(9);
  other.set_cluster_uuid("another cluster");
  for (const proto::ClusterMap& useless : {inactive, other}) {
    world_.Change([](State& state) { state.map = MapOf(2); });
    AwaitRound();
    world_.Change([&](State& state) { state.map = useless; });
    AwaitRound();
    const int tickets = world_.Now().ticket_requests;
    AwaitRound();
    EXPECT_EQ(world_.Now().ticket_requests, tickets);
    EXPECT_EQ(refresher_.TakeMap(id)->version(), 2U);
  }
}

TEST_F(RefresherTest, OnlyARaisedVersionIsNews) {
  UseShortTickets();
  const uint64_t id = Add(71);
  world_.Change([](State& state) { state.map = MapOf(2); });
  AwaitRound();
  EXPECT_EQ(refresher_.TakeNews(id).raised_map, nullptr);
  world_.Change(
      [](State& state) { state.map.set_cluster_version(kClusterVersion + 1); });
  AwaitRound();
  EXPECT_NE(refresher_.TakeNews(id).raised_map, nullptr);
}

TEST_F(RefresherTest, OnlyAClientThatWaitsHearsOfARefusal) {
  UseShortTickets();
  world_.Change([](State& state) {
    state.ticket_error = absl::UnauthenticatedError("revoked");
  });
  const uint64_t id = Add(71);
  world_.Await([](const State& state) { return state.ticket_requests >= 2; });
  EXPECT_FALSE(refresher_.TakeNews(id).ticket.has_value());
  const int before = world_.Change([](State& state) {
    state.holds_tickets = true;
    return state.ticket_requests;
  });
  world_.Await(
      [&](const State& state) { return state.ticket_requests > before; });
  EXPECT_FALSE(refresher_.BeginRenewal(id)) << "one is under way";
  world_.Change([](State& state) { state.holds_tickets = false; });
  EXPECT_TRUE(absl::IsUnauthenticated(AwaitTicket(id).status()));
}

TEST_F(RefresherTest, ClientsComeRenewAndGoInManyThreads) {
  UseShortTickets();
  const auto use = [this](uint64_t holder) {
    const uint64_t id = JoinAs(holder);
    for (int turn = 0; turn < 4; ++turn) {
      if (turn % 2 == 0 && refresher_.BeginRenewal(id)) {
        refresher_.EndRenewal(id, world_.Issue(holder));
      }
      EXPECT_EQ(TicketIn(AwaitTicket(id)).holder, holder);
      const Refresher::Map map = refresher_.TakeMap(id);
      EXPECT_TRUE(map == nullptr || map->version() == 1);
    }
    refresher_.Leave(id);
  };
  std::vector<std::jthread> threads;
  for (uint64_t thread = 1; thread <= 8; ++thread) {
    threads.emplace_back([&use, thread] {
      for (uint64_t life = 0; life < 10; ++life) use(100 * thread + life);
    });
  }
}

TEST_F(RefresherTest, EndsDuringARenewal) {
  UseShortTickets();
  world_.Change([](State& state) { state.holds_tickets = true; });
  Add(71);
  const State held = world_.Await(
      [](const State& state) { return state.ticket_requests == 1; });
  EXPECT_EQ(held.news, 0);
}

}  // namespace
}  // namespace whale::client::refresher_test
