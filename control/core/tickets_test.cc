// Tickets and their keys, as the coordinator's core gives them out.
#include <set>
#include <utility>

#include "control/core/testing/fake_cluster.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tickets/ticket.h"

namespace whale::control::tickets_test {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;

const int64_t kKeyLifeNs = CoreOptions().key_life_ns;

ClusterOptions ThreeByOne() {
  ClusterOptions options;
  options.shard_count = 1;
  return options;
}

class TicketsTest : public ::testing::Test {
 protected:
  TicketsTest() : cluster_(ThreeByOne()) { cluster_.Form(); }

  tickets::Pass Ask(const proto::GetTicketRequest& request = {},
                    wire::Role role = wire::Role::kWriter) {
    const size_t before = cluster_.passes.size();
    Effects effects;
    EXPECT_TRUE(cluster_.core()
                    .GetTicket(1, request, role, cluster_.now_ns, &effects)
                    .ok());
    cluster_.Execute(std::move(effects));
    cluster_.Settle();
    EXPECT_EQ(cluster_.passes.size(), before + 1);
    return cluster_.passes.back();
  }
  absl::Status Rotate() {
    Effects effects;
    const absl::Status status =
        cluster_.core().RotateKey(cluster_.now_ns, &effects).status();
    cluster_.Execute(std::move(effects));
    return status;
  }
  // As this server has them.
  proto::TicketKeys KeysOf(uint32_t server) {
    return cluster_.directive(server).ticket_keys();
  }
  bool Accepts(uint32_t server, const tickets::Pass& pass) {
    wire::Hello hello{};
    hello.purpose = wire::Purpose::kClient;
    tickets::Prove(pass, &hello);
    return tickets::CheckHello(tickets::KeyRing(KeysOf(server)), hello).ok();
  }

  FakeCluster cluster_;
};

TEST_F(TicketsTest, AreForDifferentClientsAlsoAfterARestart) {
  std::set<uint64_t> clients;
  for (int i = 0; i < 1500; ++i) clients.insert(Ask().ticket.holder);
  cluster_.RestartCoordinator();
  cluster_.Settle();
  for (int i = 0; i < 10; ++i) clients.insert(Ask().ticket.holder);
  EXPECT_EQ(clients.size(), 1510u);
  EXPECT_EQ(clients.count(0), 0u);
}

TEST_F(TicketsTest, AreAcceptedByServersForTheirRole) {
  EXPECT_EQ(Ask({}, wire::Role::kReader).ticket.role, wire::Role::kReader);
  const tickets::Pass pass = Ask();
  EXPECT_EQ(pass.ticket.role, wire::Role::kWriter);
  for (uint32_t server = 1; server <= 3; ++server) {
    EXPECT_TRUE(Accepts(server, pass)) << server;
  }
}

TEST(TicketsWithoutAClusterTest, AreNotIssued) {
  FakeCluster cluster(ThreeByOne());
  Effects effects;
  const absl::Status status = cluster.core().GetTicket(
      1, {}, wire::Role::kWriter, cluster.now_ns, &effects);
  EXPECT_EQ(status.code(), absl::StatusCode::kUnavailable);
  EXPECT_THAT(std::string(status.message()), HasSubstr("not formed yet"));
}

TEST_F(TicketsTest, RenewalKeepsTheClientAlsoAtANewLeader) {
  const tickets::Pass first = Ask();
  EXPECT_EQ(Ask(tickets::RenewalOf(first)).ticket.holder, first.ticket.holder);
  cluster_.RestartCoordinator();
  EXPECT_EQ(Ask(tickets::RenewalOf(first)).ticket.holder, first.ticket.holder);
}

TEST_F(TicketsTest, RenewalWithoutTheSecretIsForAnotherClient) {
  const tickets::Pass victim = Ask();
  tickets::Pass guessed = victim;
  guessed.secret.fill(0);
  EXPECT_NE(Ask(tickets::RenewalOf(guessed)).ticket.holder,
            victim.ticket.holder);
  // With an own secret for the victim's number.
  guessed.secret = Ask().secret;
  EXPECT_NE(Ask(tickets::RenewalOf(guessed)).ticket.holder,
            victim.ticket.holder);
}

TEST_F(TicketsTest, NewKeySignsOnlyWhenEveryMemberHasIt) {
  const tickets::Pass before = Ask();
  cluster_.server(3).deaf = true;
  ASSERT_TRUE(Rotate().ok());
  cluster_.Settle();
  EXPECT_EQ(Ask().ticket.key, before.ticket.key);
  EXPECT_THAT(std::string(Rotate().message()), HasSubstr("not reached all"));
  cluster_.server(3).deaf = false;
  cluster_.Rounds(1);
  const tickets::Pass after = Ask(tickets::RenewalOf(before));
  EXPECT_EQ(after.ticket.key, before.ticket.key + 1);
  for (uint32_t server = 1; server <= 3; ++server) {
    EXPECT_TRUE(Accepts(server, before)) << server;
    EXPECT_TRUE(Accepts(server, after)) << server;
  }
}

TEST_F(TicketsTest, KeyBeforeLastEndsWithTheNextOne) {
  const tickets::Pass first = Ask();
  for (int i = 0; i < 2; ++i) {
    ASSERT_TRUE(Rotate().ok());
    cluster_.Rounds(1);
  }
  EXPECT_FALSE(Accepts(1, first));
  EXPECT_NE(Ask(tickets::RenewalOf(first)).ticket.holder, first.ticket.holder);
}

TEST_F(TicketsTest, KeysAreReplacedByAgeAndClientsThatRenewAreNeverCutOff) {
  tickets::Pass pass = Ask();
  const tickets::Pass first = pass;
  for (int i = 0; i < 16; ++i) {
    cluster_.Advance(kKeyLifeNs / 4);
    cluster_.Rounds(1);
    ASSERT_TRUE(Accepts(1, pass)) << i;
    pass = Ask(tickets::RenewalOf(pass));
  }
  EXPECT_EQ(pass.ticket.holder, first.ticket.holder);
  EXPECT_GT(pass.ticket.key, first.ticket.key + 1);
  EXPECT_FALSE(Accepts(1, first));
  EXPECT_THAT(cluster_.Violations(), IsEmpty());
}

TEST_F(TicketsTest, KeysStayWhileServersCannotHearOfNewOnes) {
  const tickets::Pass pass = Ask();
  for (uint32_t server = 1; server <= 3; ++server) cluster_.Kill(server);
  cluster_.Settle();
  for (int i = 0; i < 5; ++i) {
    cluster_.Advance(kKeyLifeNs);
    cluster_.Settle();
  }
  // They live, and only the coordinator does not hear them.
  EXPECT_TRUE(Accepts(1, Ask(tickets::RenewalOf(pass))));
}

}  // namespace
}  // namespace whale::control::tickets_test
