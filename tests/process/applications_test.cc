// Lock and Transact of the C++ SDK on a real cluster.
#include <cstdint>
#include <memory>
#include <optional>
#include <thread>

#include "gtest/gtest.h"
#include "tests/process/cluster_fixture.h"
#include "whale/lock.h"
#include "whale/shared_client.h"
#include "whale/transact.h"

namespace whale::process_test::applications_test {
namespace {

constexpr LockOptions kLongTtl = {.lifetime = absl::Hours(1)};

void CheckAsynchronousLock(Client* client) {
  std::optional<Lock> holder(std::in_place, client, "a", kLongTtl);
  ASSERT_EQ(holder->Acquire(), absl::OkStatus());
  const uint64_t token = holder->token();
  Lock waiter(client, "a", kLongTtl);
  EXPECT_TRUE(absl::IsAlreadyExists(waiter.Acquire(absl::ZeroDuration())));
  int ended = 0;
  const auto count = [&ended](const absl::Status& status) {
    EXPECT_EQ(status, absl::OkStatus());
    ++ended;
  };
  holder->HoldAsync(absl::InfiniteDuration(), count);
  waiter.AcquireAsync(absl::Minutes(2), count);
  holder.reset();
  while (client->in_flight() > 0) client->Poll(absl::Seconds(1));
  EXPECT_GT(waiter.token(), token);
  waiter.ReleaseAsync(count);
  EXPECT_FALSE(waiter.held());
  while (client->in_flight() > 0) client->Poll(absl::Seconds(1));
  EXPECT_EQ(ended, 3);
}

void CheckCloseEndsLocks(SharedClient* client) {
  Lock holder(client, "a", kLongTtl), waiter(client, "a", kLongTtl);
  ASSERT_EQ(holder.Acquire(), absl::OkStatus());
  const std::jthread holding(
      [&] { EXPECT_TRUE(absl::IsCancelled(holder.Hold())); });
  const std::jthread waiting(
      [&] { EXPECT_TRUE(absl::IsCancelled(waiter.Acquire())); });
  EXPECT_EQ(holder.Hold(absl::Milliseconds(50)), absl::OkStatus());
  client->Close();
}

template <typename AnyClient>
void CheckTransact(AnyClient* client) {
  ASSERT_TRUE(client->Put("count", "0").ok());
  int runs = 0;
  const auto conflict_twice = [&](Transaction& transaction) {
    const absl::StatusOr<ReadResult> read = transaction.Get("count");
    if (!read.ok()) return read.status();
    transaction.Put("count", read->value + "0");
    return ++runs <= 2 ? client->Increment("count").status() : absl::OkStatus();
  };
  EXPECT_EQ(Transact(client, conflict_twice).status(), absl::OkStatus());
  EXPECT_EQ(client->Get("count").value().value, "20");
  runs = 0;
  EXPECT_TRUE(FailedCondition(
      Transact(client, conflict_twice, {.max_attempts = 2}).status()));
  const auto fail = [](Transaction& transaction) {
    transaction.Delete("count");
    return absl::InternalError("of the function");
  };
  EXPECT_TRUE(absl::IsInternal(Transact(client, fail).status()));
  EXPECT_EQ(client->Get("count").value().value, "22");
}

TEST(Applications, LocksAndTransactionsOfBothClients) {
  Cluster cluster;
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  const std::unique_ptr<Client> client = cluster.Connect();
  const auto shared =
      SharedClient::Connect({.coordinators = {cluster.coordinator()},
                             .timeout = absl::Seconds(60)})
          .value();
  CheckTransact(client.get());
  CheckTransact(shared.get());
  CheckAsynchronousLock(client.get());
  CheckCloseEndsLocks(shared.get());
}

}  // namespace
}  // namespace whale::process_test::applications_test
