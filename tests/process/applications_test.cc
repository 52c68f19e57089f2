// Lock and Transact of the C++ SDK on a real cluster.
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <thread>

#include "gtest/gtest.h"
#include "tests/process/cluster_fixture.h"
#include "whale/lock.h"
#include "whale/shared_client.h"
#include "whale/transact.h"
#include "whale/watch.h"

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
  runs = 0;
  const auto only_read = [&](Transaction& transaction) {
    ++runs;
    transaction.Get("count").IgnoreError();
    return client->Increment("count").status();
  };
  EXPECT_EQ(Transact(client, only_read).status(), absl::OkStatus());
  EXPECT_EQ(runs, 5);
  // The fifth run needs a key that the fourth has not read.
  const std::string long_value(3 << 20, 'v');
  ASSERT_TRUE(client->Put("{count}long", long_value).ok());
  runs = 0;
  const auto read_more = [&](Transaction& transaction) {
    transaction.Get("{count}busy").IgnoreError();
    EXPECT_TRUE(absl::IsNotFound(transaction.Get("{count}absent").status()));
    if (++runs >= 5) {
      EXPECT_TRUE(transaction.Get("{count}long").value().value == long_value);
    }
    return client->Increment("{count}busy").status();
  };
  EXPECT_EQ(Transact(client, read_more).status(), absl::OkStatus());
  EXPECT_EQ(runs, 7);
}

template <typename AnyClient>
void CheckFailingTransact(AnyClient* client) {
  int runs = 0;
  absl::Status error = absl::InternalError("of the function");
  const auto torn_twice = [&](Transaction& transaction) {
    transaction.Get("{t}a").IgnoreError();
    if (++runs <= 2) {
      EXPECT_TRUE(client->Increment("{t}a").ok());
    }
    transaction.Get("{t}b").IgnoreError();
    transaction.Put("{t}b", "never");
    return error;
  };
  EXPECT_EQ(Transact(client, torn_twice).status(), error);
  EXPECT_EQ(runs, 3);
  runs = 0;
  EXPECT_TRUE(FailedCondition(
      Transact(client, torn_twice, {.max_attempts = 2}).status()));
  runs = 0;
  error = absl::DeadlineExceededError("of another write");
  EXPECT_EQ(Transact(client, torn_twice).status(), error);
  EXPECT_EQ(runs, 1);
  EXPECT_TRUE(absl::IsNotFound(client->Get("{t}b").status()));
  EXPECT_TRUE(client->Delete("{t}a").ok());
}

template <typename AnyClient>
void CheckWatchWithExpiry(AnyClient* client) {
  ASSERT_TRUE(client->Put("service", "up").ok());
  Watch watch(client, {.prefix = "service", .with_expiry = true});
  ASSERT_EQ(watch.Start(), absl::OkStatus());
  std::string seen;
  while (!seen.ends_with("expired ")) {
    const WatchResult result = watch.Next(absl::Minutes(2)).value();
    ASSERT_FALSE(result.changes.empty());
    for (const Change& change : result.changes) {
      seen += change.value.value_or(change.expired ? "expired" : "mark") + " ";
      if (!change.synced) continue;
      ASSERT_TRUE(client->SetLifetime("service", absl::Milliseconds(1)).ok());
    }
  }
  EXPECT_EQ(seen, "up mark up expired ");
}

TEST(Applications, LocksAndTransactionsOfBothClients) {
  Cluster cluster({"--key-tags"});
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  const std::unique_ptr<Client> client = cluster.Connect();
  const auto shared =
      SharedClient::Connect({.coordinators = {cluster.coordinator()},
                             .timeout = absl::Seconds(60)})
          .value();
  CheckTransact(client.get());
  CheckTransact(shared.get());
  CheckFailingTransact(client.get());
  CheckFailingTransact(shared.get());
  CheckWatchWithExpiry(client.get());
  CheckWatchWithExpiry(shared.get());
  CheckAsynchronousLock(client.get());
  CheckCloseEndsLocks(shared.get());
}

}  // namespace
}  // namespace whale::process_test::applications_test
