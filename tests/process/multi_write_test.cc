// MultiWrite and a transaction's MultiGet, by both C++ clients.
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "tests/process/cluster_fixture.h"
#include "whale/shared_client.h"
#include "whale/transaction.h"

namespace whale::process_test::multi_write_test {
namespace {

template <typename AnyClient>
void CheckEachKindOfWrite(AnyClient* client) {
  std::vector<std::string> keys(10'000);
  std::vector<Mutation> writes(keys.size());
  for (size_t i = 0; i < keys.size(); ++i) {
    keys[i] = absl::StrCat("k", i);
    writes[i] = {.key = keys[i], .value = "1"};
  }
  writes[7].options.expires = absl::Now() + absl::Hours(1);
  const MultiWriteResult put = client->MultiWrite(writes);
  ASSERT_TRUE(put.status.ok()) << put.status;
  EXPECT_EQ(put.results.back().value().version,
            client->Get(keys.back()).value().version);
  EXPECT_LT(client->Get("k7").value().lifetime, absl::Hours(2));

  const std::vector<Mutation> mixed = {
      {.type = MutationType::kIncrement, .key = "k0", .amount = 4},
      {.key = "k1", .value = "2", .options = {.if_absent = true}},
      {.key = "k2", .value = "2", .options = {.return_old = true}},
      {.type = MutationType::kDelete, .key = "k3"},
      {.type = MutationType::kDelete, .key = "absent"},
      {.key = "k4", .value = "2"}};
  const MultiWriteResult done = client->MultiWrite(mixed);
  ASSERT_TRUE(done.status.ok()) << done.status;
  EXPECT_EQ(done.results[0].value().number, 5);
  EXPECT_TRUE(absl::IsFailedPrecondition(done.results[1].status()));
  EXPECT_EQ(done.results[2].value().old_value, "1");
  EXPECT_TRUE(done.results[3].ok());
  EXPECT_TRUE(absl::IsNotFound(done.results[4].status()));
  EXPECT_EQ(client->Get("k4").value().value, "2");

  const MultiWriteResult refused =
      client->MultiWrite(std::vector<Mutation>{mixed[0], mixed[0]});
  EXPECT_TRUE(absl::IsInvalidArgument(refused.status));
  EXPECT_TRUE(absl::IsInvalidArgument(refused.results.at(1).status()));
  EXPECT_EQ(client->Get("k0").value().value, "5");
  EXPECT_TRUE(client->MultiWrite({}).status.ok());
}

template <typename AnyClient>
void CheckTransaction(AnyClient* client) {
  const std::vector<std::string_view> keys = {"{a}1", "{a}absent", "{a}own",
                                              "{a}1"};
  for (const std::string_view changed : {"{a}other", "{a}1", "{a}absent"}) {
    ASSERT_TRUE(client->Put("{a}1", "one").ok());
    Transaction transaction(client);
    transaction.Put("{a}own", "mine");
    const auto found = transaction.MultiGet(keys).value();
    EXPECT_FALSE(found[1].has_value());
    EXPECT_EQ(found[2].value().value, "mine");
    EXPECT_EQ(found[3].value().value, "one");
    ASSERT_TRUE(client->Put(changed, "for a moment").ok());
    ASSERT_TRUE(client->Delete(changed).ok());
    EXPECT_EQ(FailedCondition(transaction.Commit().status()).has_value(),
              changed != "{a}other");
  }
  Transaction late(client);
  late.set_timeout(absl::ZeroDuration());
  EXPECT_TRUE(absl::IsUnavailable(late.MultiGet(keys).status()));
}

TEST(MultiWriteTest, BothClientsHaveTheCalls) {
  Cluster cluster({"--key-tags"});
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  const auto client = cluster.Connect();
  CheckEachKindOfWrite(client.get());
  CheckTransaction(client.get());

  const auto shared =
      SharedClient::Connect({.coordinators = {cluster.coordinator()},
                             .timeout = absl::Seconds(60)})
          .value();
  CheckEachKindOfWrite(shared.get());
  CheckTransaction(shared.get());
  shared->Close();
  const MultiWriteResult closed =
      shared->MultiWrite(std::vector<Mutation>{{.key = "late"}});
  EXPECT_TRUE(absl::IsCancelled(closed.status));
  EXPECT_EQ(WriteOutcomeOf(closed.results.at(0).status()),
            WriteOutcome::kNotApplied);
}

}  // namespace
}  // namespace whale::process_test::multi_write_test
