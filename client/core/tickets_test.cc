// The client's ticket, its proofs, and what servers prove to the client.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstring>
#include <string>
#include <vector>

#include "client/testing/core_fixture.h"
#include "tickets/ticket.h"

namespace whale::client::tickets_test {
namespace {

using ::testing::HasSubstr;
using wire::RequestType;
using wire::Result;

using TicketsTest = CoreTest;

std::string MessageOf(const std::shared_ptr<Outcome>& outcome) {
  return std::string((*outcome)->status.message());
}

wire::Hello HelloIn(const SentRequest& request) {
  wire::Hello hello = {};
  EXPECT_EQ(request.value.size(), sizeof(hello));
  std::memcpy(&hello, request.value.data(), sizeof(hello));
  return hello;
}

TEST_F(TicketsTest, NoConnectionBeforeThereIsATicket) {
  core_->OnMap(MakeMap(1, 1));
  auto get = Get("key", 50 * kMs);
  EXPECT_EQ(fabric_.server(1).connects, 0u);
  EXPECT_EQ(maps_.tickets_asked, 1);
  Advance(100 * kMs);
  ASSERT_TRUE(get->has_value());
  EXPECT_THAT(MessageOf(get), HasSubstr("no ticket from the coordinator"));
  get = Get("key");
  GiveTicket();
  EXPECT_EQ(TakeOne().header.type, RequestType::kGet);
}

TEST_F(TicketsTest, EveryHelloHasAProofOfItsOwn) {
  Ready();
  const wire::Hello first = fabric_.server(1).last_caller;
  EXPECT_EQ(first.to_incarnation, 101u);
  fabric_.Disconnect(1);
  Run();
  auto get = Get("key");
  TakeRetry();
  const wire::Hello second = fabric_.server(1).last_caller;
  EXPECT_NE(first.nonce, second.nonce);
  EXPECT_NE(std::memcmp(first.proof, second.proof, sizeof(first.proof)), 0);
}

TEST_F(TicketsTest, ServerThatDoesNotKnowTheKeyIsLeft) {
  fabric_.server(1).proves = false;
  core_->OnMap(MakeMap(1, 1));
  GiveTicket();
  auto put = Put("key", "secret value", 50 * kMs);
  for (int i = 0; i < 100 && !put->has_value(); ++i) Advance(kMs);
  ASSERT_TRUE(put->has_value());
  EXPECT_EQ((*put)->status.code(), absl::StatusCode::kUnavailable);
  EXPECT_THAT(MessageOf(put), HasSubstr("does not prove"));
  EXPECT_TRUE(Take().empty()) << "it was sent something";
  EXPECT_FALSE(fabric_.IsConnected(1));
}

TEST_F(TicketsTest, RenewedEarlyOnTheOpenConnection) {
  Ready();
  const int asked = maps_.tickets_asked;
  answer_sessions_ = false;
  Advance(kRenewAfterNs + kMs);
  EXPECT_EQ(maps_.tickets_asked, asked + 1);
  EXPECT_EQ(tickets::RenewedClient(tickets::KeyRing([] {
                                     proto::TicketKeys keys;
                                     const tickets::Key key =
                                         FakeFabric::KeyOf(1);
                                     keys.add_keys()->set_number(1);
                                     keys.mutable_keys(0)->set_secret(
                                         key.secret.data(), key.secret.size());
                                     return keys;
                                   }()),
                                   maps_.ticket_request),
            kClient);
  Take();  // keep-alives
  GiveTicket(kClient, wire::Role::kWriter, 2);
  auto get = Get("key");
  Advance(200 * kMs);
  std::vector<SentRequest> shown;
  for (SentRequest& request : Take()) {
    if (request.header.type == RequestType::kShowTicket) {
      shown.push_back(std::move(request));
    }
  }
  ASSERT_EQ(shown.size(), 1u);
  EXPECT_EQ(HelloIn(shown[0]).ticket.key, 2u);
  EXPECT_EQ(HelloIn(shown[0]).ticket.holder, kClient);
  EXPECT_EQ(fabric_.server(1).connects, 1u);
  // A server that does not have the key yet is shown the ticket again.
  Reply(shown[0], Result::kForbidden);
  Advance(200 * kMs);
  const std::vector<SentRequest> again = Take();
  ASSERT_EQ(again.size(), 1u);
  EXPECT_EQ(again[0].header.type, RequestType::kShowTicket);
  Reply(again[0], Result::kOk);
  Advance(200 * kMs);
  EXPECT_TRUE(Take().empty());
}

TEST_F(TicketsTest, OldTicketServesWhileTheCoordinatorIsAway) {
  Ready();
  for (int hour = 0; hour < 10; ++hour) {
    Advance(3600 * kSecond);
    core_->OnMapError(absl::UnavailableError("away"));
    auto put = Put("key", "value");
    Reply(TakeRetry(), Result::kOk, 16);
    ASSERT_TRUE(put->has_value());
    EXPECT_TRUE((*put)->status.ok());
  }
}

TEST_F(TicketsTest, WriteWaitsForAnOverdueRenewal) {
  Ready();
  clock_.Advance(3 * kRenewAfterNs);
  auto put = Put("key", "value");
  EXPECT_TRUE(Take().empty());
  GiveTicket(kClient + 1);
  const SentRequest sent = TakeRetry();
  EXPECT_EQ(wire::ClientOf(sent.header.session), kClient + 1);
  Reply(sent, Result::kOk, 16);
  ASSERT_TRUE(put->has_value());
  EXPECT_TRUE((*put)->status.ok());
}

TEST_F(TicketsTest, OldTicketFromTheBackgroundIsOverdueToo) {
  Ready();
  clock_.Advance(10 * kRenewAfterNs);
  proto::TicketReply reply;
  tickets::PutPass(
      tickets::MakePass(FakeFabric::KeyOf(1), wire::Role::kWriter, kClient),
      &reply);
  reply.set_session_lease_us(60'000'000);
  reply.set_renew_after_us(kRenewAfterNs / 1000);
  core_->OnTicket(reply, /*age_ns=*/3 * kRenewAfterNs);
  const int asked = maps_.tickets_asked;
  auto put = Put("key", "value");
  EXPECT_TRUE(Take().empty());
  Advance(50 * kMs);
  EXPECT_EQ(maps_.tickets_asked, asked + 1);
}

TEST_F(TicketsTest, IdleClientLeavesCoordinatorsAloneThatAreDown) {
  Ready();
  Advance(kRenewAfterNs + kSecond);
  const int asked = maps_.tickets_asked;
  const int maps_asked = maps_.maps_asked;
  // The session's keep-alives fail, too.
  fabric_.server(1).accepts = false;
  fabric_.Disconnect(1);
  for (int i = 0; i < 60; ++i) {
    core_->OnMapError(absl::UnavailableError("down"));
    Advance(kSecond);
    EXPECT_GT(core_->NextDeadlineNs(), clock_.NowNs());
  }
  EXPECT_EQ(maps_.tickets_asked, asked);
  EXPECT_EQ(maps_.maps_asked, maps_asked);
  const auto get = Get("key");
  Run();
  EXPECT_EQ(maps_.tickets_asked, asked + 1);
  EXPECT_EQ(maps_.maps_asked, maps_asked + 1);
}

TEST_F(TicketsTest, RefreshAsksAlsoAfterAnError) {
  Ready();
  core_->OnMapError(absl::UnavailableError("down"));
  Advance(kSecond);
  const int asked = maps_.maps_asked;
  core_->RefreshMap();
  Run();
  EXPECT_EQ(maps_.maps_asked, asked + 1);
}

TEST_F(TicketsTest, WatchedMapCountsOnlyIfItIsNewer) {
  core_->OnMap(MakeMap(5, 5));
  for (uint64_t version = 1; version <= 3; ++version) {
    core_->OnWatchedMap(MakeMap(version, version));
    Advance(10 * kSecond);
  }
  EXPECT_EQ(core_->map().version(), 5u);
  core_->OnWatchedMap(MakeMap(6, 6));
  EXPECT_EQ(core_->map().version(), 6u);
}

TEST_F(TicketsTest, UnaskedMapMovesPrimariesButStopsNoShard) {
  core_->OnMap(MakeMap(1, 1, {1, 2, 3}, /*shards=*/2));
  core_->OnNewEpochs(MakeMap(2, 1, {}, /*shards=*/2));
  EXPECT_EQ(core_->map().version(), 1u);

  proto::ClusterMap mixed = MakeMap(3, 2, {2, 3}, /*shards=*/2);
  *mixed.mutable_shards(1) = MakeMap(3, 1, {}, /*shards=*/2).shards(1);
  mixed.mutable_servers()->erase(mixed.servers().begin());
  core_->OnNewEpochs(mixed);
  EXPECT_EQ(core_->map().shards(0).members(0), 2u);
  EXPECT_TRUE(core_->map().shards(1).active());
  EXPECT_EQ(core_->map().servers_size(), 3);
  core_->OnWatchedMap(mixed);
  EXPECT_FALSE(core_->map().shards(1).active());
}

TEST_F(TicketsTest, ShardThatIsSlowToRestartIsNoRollback) {
  core_->OnMap(MakeMap(1, 1, {1, 2, 3}, /*shards=*/2));
  core_->EndAtRollback({.map = core_->map(), .seen_lsns = {16, 16}});
  proto::ClusterMap restarted = MakeMap(2, 2, {1, 2, 3}, /*shards=*/2);
  for (proto::ServerEntry& server : *restarted.mutable_servers()) {
    server.set_incarnation(server.incarnation() + 100);
  }
  proto::ClusterMap half = restarted;
  *half.mutable_shards(1) = MakeMap(2, 1, {}, /*shards=*/2).shards(1);
  core_->OnNewEpochs(half);
  EXPECT_FALSE(core_->is_rolled_back());
  core_->OnNewEpochs(restarted);
  EXPECT_EQ(core_->map().shards(1).epoch(), 2u);
}

TEST_F(TicketsTest, ShortCallBlamesOnlyWhoIsLate) {
  Ready();
  const auto unsent = Get("key", /*timeout_ns=*/0);
  Run();
  EXPECT_THAT(MessageOf(unsent), HasSubstr("no time was left to send it"));
  const int asked = maps_.maps_asked;
  for (int i = 0; i < 3; ++i) {
    const auto get = Get("key", 200 * kMs);
    while (!get->has_value()) Advance(10 * kMs);
    EXPECT_THAT(MessageOf(get), ::testing::EndsWith("has not answered"));
  }
  EXPECT_GT(maps_.maps_asked, asked);
}

TEST_F(TicketsTest, ErrorSaysIfNoCoordinatorReplies) {
  Ready();
  fabric_.server(1).accepts = false;
  fabric_.Disconnect(1);
  const auto message_after = [this](int64_t timeout_ns, auto meanwhile) {
    const auto get = Get("key", timeout_ns);
    while (!get->has_value()) {
      meanwhile();
      Advance(10 * kMs);
    }
    return MessageOf(get);
  };
  EXPECT_THAT(message_after(200 * kMs, [] {}),
              HasSubstr("no coordinator replies"));
  const auto fail = [this] {
    core_->OnMapError(absl::UnavailableError("host:7400 gives no answer"));
  };
  EXPECT_THAT(message_after(5 * kSecond, fail),
              ::testing::ContainsRegex("no coordinator replies.*host:7400"));
  EXPECT_THAT(
      message_after(5 * kSecond, [this] { core_->OnMap(MakeMap(1, 1)); }),
      ::testing::Not(HasSubstr("coordinator")));
}

TEST_F(TicketsTest, SilentCoordinatorDelaysAWriteOnlyBriefly) {
  Ready();
  clock_.Advance(3 * kRenewAfterNs);
  auto put = Put("key", "value");
  Advance(400 * kMs);
  EXPECT_EQ(TakeOne().header.session, kSession);
}

TEST_F(TicketsTest, RefusedConnectionAsksForAnotherTicket) {
  Ready();
  fabric_.server(1).accepts = false;
  fabric_.Disconnect(1);
  const int asked = maps_.tickets_asked;
  auto get = Get("key");
  for (int i = 0; i < 2000 && maps_.tickets_asked == asked; ++i) Advance(kMs);
  EXPECT_EQ(maps_.tickets_asked, asked + 1);
  fabric_.server(1).accepts = true;
  GiveTicket(kClient, wire::Role::kWriter, 2);
  Reply(TakeRetry(), Result::kOk, 16, "value");
  EXPECT_TRUE((*get)->status.ok());
}

TEST_F(TicketsTest, BackloggedServerCostsNoRedialAndNoTicket) {
  Ready();
  fabric_.provider = "tcp";
  fabric_.round_trip_ns = kMs;
  fabric_.server(1).is_backlogged = true;
  fabric_.Disconnect(1);
  const int asked = maps_.tickets_asked;
  auto get = Get("key", 60 * kSecond);
  for (int i = 0; i < 100; ++i) Advance(100 * kMs);
  EXPECT_EQ(fabric_.server(1).connects, 2u);
  fabric_.round_trip_ns = 0;  // not even its kernel replies
  for (int i = 0; i < 30; ++i) Advance(100 * kMs);
  EXPECT_GT(fabric_.server(1).connects, 2u);
  EXPECT_EQ(maps_.tickets_asked, asked);
}

TEST_F(TicketsTest, AnotherNumberMeansNewSessionsAndConnections) {
  Ready();
  auto in_doubt = Put("sent", "value");
  Take();
  GiveTicket(kClient + 1);
  auto put = Put("key", "value");
  std::vector<SentRequest> requests;
  for (int i = 0; i < 1000 && requests.size() < 2; ++i) {
    Advance(kMs);
    for (SentRequest& request : Take()) requests.push_back(std::move(request));
  }
  ASSERT_EQ(requests.size(), 2u);
  EXPECT_EQ(fabric_.server(1).last_caller.ticket.holder, kClient + 1);
  for (const SentRequest& request : requests) {
    const bool old = wire::ClientOf(request.header.session) == kClient;
    EXPECT_EQ(old, request.key == "sent");
    Reply(request, old ? Result::kForbidden : Result::kOk, 16);
  }
  ASSERT_TRUE(put->has_value());
  EXPECT_TRUE((*put)->status.ok());
  ASSERT_TRUE(in_doubt->has_value());
  EXPECT_THAT(MessageOf(in_doubt), HasSubstr("outcome unknown"));
}

TEST_F(TicketsTest, WriteSentBeforeTheClientBecameAReaderHasUnknownOutcome) {
  Ready();
  auto put = Put("key", "value");
  Take();
  GiveTicket(kClient, wire::Role::kReader, 2);
  Reply(TakeRetry(), Result::kForbidden);
  ASSERT_TRUE(put->has_value());
  EXPECT_THAT(MessageOf(put), HasSubstr("outcome unknown"));
}

TEST_F(TicketsTest, EndedTicketOfARemovedTokenGivesAFinalError) {
  core_->OnMap(MakeMap(1, 1));
  GiveTicket();
  fabric_.server(1).accepts = false;
  const auto get = Get("key");
  const auto put = Put("key", "value");
  core_->OnMapError(absl::UnauthenticatedError("the token is not known"));
  Advance(6 * kSecond);
  for (const auto& outcome : {get, put}) {
    ASSERT_TRUE(outcome->has_value());
    EXPECT_EQ((*outcome)->status.code(), absl::StatusCode::kUnauthenticated);
  }
}

TEST_F(TicketsTest, ReaderIsToldSoInsteadOfWriting) {
  core_->OnMap(MakeMap(1, 1));
  auto early = Put("key", "value");
  GiveTicket(kClient, wire::Role::kReader);
  auto late = Put("key", "value");
  for (const auto& put : {early, late}) {
    ASSERT_TRUE(put->has_value());
    EXPECT_EQ((*put)->status.code(), absl::StatusCode::kPermissionDenied);
    EXPECT_THAT(MessageOf(put), HasSubstr("read-write"));
  }
  auto get = Get("key");
  EXPECT_EQ(TakeOne().header.type, RequestType::kGet);
}

}  // namespace
}  // namespace whale::client::tickets_test
