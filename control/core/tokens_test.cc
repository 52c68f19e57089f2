// What follows when the list of tokens changes (token_keeper.h).
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <utility>

#include "control/core/state/epochs.h"
#include "control/core/testing/fake_cluster.h"
#include "proto/log_floors.h"

namespace whale::control::tokens_test {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;

constexpr int64_t kSecond = 1000 * kMs;
constexpr uint64_t kOld = 11;
constexpr uint64_t kOther = 12;
constexpr uint64_t kNew = 13;

class TokensTest : public ::testing::Test {
 protected:
  TokensTest() {
    cluster_.Form();
    Accept();
  }

  void Accept() {
    cluster_.core().tokens().Accept(tokens_);
    Wait(100 * kMs);
  }
  void Wait(int64_t ns) {
    for (const int64_t end_ns = cluster_.now_ns + ns;
         cluster_.now_ns < end_ns;) {
      cluster_.Rounds(1);
    }
  }
  void Add(uint64_t token) {
    tokens_.roles[token] = 1;
    Accept();
  }
  void Remove(uint64_t token) {
    tokens_.roles.erase(token);
    Accept();
  }
  std::optional<tickets::Pass> Ask(
      uint64_t token, const proto::GetTicketRequest& request = {}) {
    Effects effects;
    if (!cluster_.core()
             .GetTicket(1, request, wire::Role::kWriter, cluster_.now_ns,
                        &effects, token)
             .ok()) {
      return std::nullopt;
    }
    cluster_.Execute(std::move(effects));
    cluster_.Settle();
    return cluster_.passes.back();
  }
  tickets::Pass PassOf(uint64_t token) {
    const std::optional<tickets::Pass> pass = Ask(token);
    EXPECT_TRUE(pass.has_value());
    return pass.value_or(tickets::Pass());
  }
  bool IsValid(const tickets::Pass& pass) {
    return tickets::KeyRing(cluster_.directive(1).ticket_keys())
               .Find(pass.ticket.key) != nullptr;
  }
  uint32_t NewestKey() const {
    return cluster_.stored().ticket_keys().rbegin()->number();
  }
  uint32_t Primary() const { return cluster_.stored_shard(0).members(0); }
  // As the primary knows it.
  std::optional<uint64_t> FloorOf(uint64_t token) {
    return proto::FloorOf(cluster_.directive(Primary(), 0).floors(),
                          wire::GenerationOf(PassOf(token).ticket));
  }
  // The primary does not report it at once.
  uint64_t Write() {
    proto::ShardReport& report = cluster_.server(Primary()).shard(0);
    report.set_committed(report.committed() + 64);
    return report.committed();
  }

  FakeCluster cluster_{WithShards(1)};
  AcceptedTokens tokens_{.roles = {{kOld, 1}, {kOther, 1}}};
};

TEST_F(TokensTest, RemovalEndsAllOlderTicketsAfterTheTimeToRenew) {
  const tickets::Pass before = PassOf(kOld);
  Remove(kOld);
  EXPECT_FALSE(Ask(kOld).has_value());
  const tickets::Pass after = PassOf(kOther);
  Wait(11 * kSecond);
  EXPECT_TRUE(IsValid(before));
  Wait(2 * kSecond);
  EXPECT_FALSE(IsValid(before));
  Wait(30 * kSecond);
  EXPECT_TRUE(IsValid(after));
}

TEST_F(TokensTest, ChangedRoleRevokesAndANewTokenDoesNot) {
  const tickets::Pass before = PassOf(kOld);
  Add(kNew);
  Wait(30 * kSecond);
  EXPECT_EQ(NewestKey(), before.ticket.key);
  tokens_.roles[kOld] = 0;
  Accept();
  Wait(13 * kSecond);
  EXPECT_FALSE(IsValid(before));
  EXPECT_EQ(FloorOf(kOld), 0U);
}

TEST_F(TokensTest, SecondRemovalAlsoEndsTheTicketsOfTheNewKey) {
  Remove(kOld);
  const tickets::Pass between = PassOf(kOther);
  Remove(kOther);
  Wait(26 * kSecond);
  EXPECT_FALSE(IsValid(between));
}

TEST_F(TokensTest, NextLeaderFinishesARevocationOrFindsOne) {
  for (const uint64_t token : {kOld, kOther}) {
    const tickets::Pass before = PassOf(token);
    tokens_.roles.erase(token);
    tokens_.roles[kNew] = 1;
    if (token == kOld) Accept();
    cluster_.RestartCoordinator();
    Accept();
    Wait(13 * kSecond);
    EXPECT_FALSE(IsValid(before));
  }
}

TEST_F(TokensTest, ClientThatMissedTheRevocationKeepsItsNumber) {
  const tickets::Pass before = PassOf(kOther);
  Remove(kOld);
  Wait(13 * kSecond);
  ASSERT_FALSE(IsValid(before));
  const auto renewed = [&] {
    return Ask(kOther, tickets::RenewalOf(before)).value_or(tickets::Pass());
  };
  EXPECT_EQ(renewed().ticket.holder, before.ticket.holder);
  Effects effects;
  ASSERT_TRUE(cluster_.core().RotateKey(cluster_.now_ns, &effects).ok());
  cluster_.Execute(std::move(effects));
  cluster_.Settle();
  EXPECT_NE(renewed().ticket.holder, before.ticket.holder);
}

TEST_F(TokensTest, NoKeyIsAddedWhileAServerUsesARemovedToken) {
  const tickets::Pass before = PassOf(kOld);
  tokens_.a_server_uses_another = true;
  Remove(kOld);
  Wait(30 * kSecond);
  EXPECT_EQ(NewestKey(), before.ticket.key);
  tokens_.a_server_uses_another = false;
  Accept();
  Wait(13 * kSecond);
  EXPECT_FALSE(IsValid(before));
}

TEST_F(TokensTest, StatusNamesTheMembersForWhichARevocationWaits) {
  for (const uint32_t server : {1, 2, 3}) cluster_.Kill(server);
  Remove(kOld);
  Wait(30 * kSecond);
  EXPECT_THAT(cluster_.Status().warnings(),
              Contains(HasSubstr("keep their access, because server")));
}

TEST_F(TokensTest, FloorOfANewTokenIsAfterWritesThatWereNotReportedYet) {
  const uint64_t committed = Write();
  cluster_.server(Primary()).deaf = true;
  tokens_.roles[kNew] = 1;
  cluster_.core().tokens().Accept(tokens_);
  cluster_.Advance(kMs);
  cluster_.Settle();
  EXPECT_FALSE(Ask(kNew).has_value());
  EXPECT_TRUE(cluster_.stored_shard(0).floors(0).is_pending());
  cluster_.server(Primary()).deaf = false;
  cluster_.Rounds(1);
  EXPECT_EQ(FloorOf(kNew), committed);
  EXPECT_EQ(FloorOf(kOld), 0U);
  Write();
  cluster_.RestartCoordinator();
  Accept();
  EXPECT_EQ(FloorOf(kNew), committed);
}

TEST_F(TokensTest, FloorOfAShardWithoutAPrimaryIsTheStartOfItsNextEpoch) {
  cluster_.server(Primary()).deaf = true;
  Add(kNew);
  cluster_.Kill(Primary());
  Wait(10 * kSecond);
  ASSERT_TRUE(cluster_.AllActive());
  EXPECT_EQ(FloorOf(kNew), cluster_.stored_shard(0).start());
}

TEST_F(TokensTest, ChoiceOfABranchLeavesANewTokenAFloor) {
  const uint64_t committed = Write();
  Add(kNew);
  proto::StoredState forked = cluster_.stored();
  proto::StoredShard& shard = *forked.mutable_shards(0);
  shard.mutable_fork()->set_begin(committed);
  // Only a pool that knows its history can be chosen.
  ASSERT_FALSE(shard.lineage().empty());
  for (const uint32_t id : shard.members()) {
    *cluster_.server(id).shard(0).mutable_lineage() = shard.lineage();
  }
  ReserveEpoch(shard.epoch() + 1, &shard);
  cluster_.PutStoreBack(forked);
  Accept();
  Wait(10 * kSecond);
  proto::ChooseBranchRequest request;
  request.set_server_id(Primary());
  request.set_confirm(true);
  Effects effects;
  ASSERT_EQ(
      cluster_.core().ChooseBranch(request, cluster_.now_ns, &effects).status(),
      absl::OkStatus());
  // A fake server would keep this history in later epochs.
  for (const uint32_t id : shard.members()) {
    cluster_.server(id).shard(0).clear_lineage();
  }
  cluster_.Execute(std::move(effects));
  Wait(10 * kSecond);
  ASSERT_TRUE(cluster_.AllActive());
  EXPECT_GE(FloorOf(kNew), committed);
  EXPECT_EQ(FloorOf(kOld), 0U);
}

TEST_F(TokensTest, OldestOfManyGenerationsGetsAHigherFloor) {
  const uint64_t first = Write();
  Add(100);
  for (uint64_t token = 101; token < 116; ++token) {
    Write();
    Add(token);
  }
  EXPECT_EQ(FloorOf(100), first);
  const uint64_t last = Write();
  Add(116);
  EXPECT_EQ(cluster_.stored_shard(0).floors_size(), 16);
  EXPECT_EQ(FloorOf(100), first + 64);
  EXPECT_EQ(FloorOf(116), last);
  EXPECT_EQ(FloorOf(kOld), 0U);
}

TEST_F(TokensTest, FloorStaysAsLongAsTheTicketsOfItsRemovedToken) {
  Add(kNew);
  tokens_.roles.erase(kNew);
  Add(100);
  EXPECT_EQ(cluster_.stored_shard(0).floors_size(), 2);
  Wait(13 * kSecond);
  Add(101);
  EXPECT_EQ(cluster_.stored_shard(0).floors_size(), 2);
  EXPECT_EQ(cluster_.stored_shard(0).floors(0).first_generation(), 2U);
}

}  // namespace
}  // namespace whale::control::tokens_test
