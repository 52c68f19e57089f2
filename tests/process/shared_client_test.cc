// Many threads on one client of a real cluster.
#include "whale/shared_client.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/base/config.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "common/prng.h"
#include "gtest/gtest.h"
#include "sim/checkers/history.h"
#include "tests/process/cluster_fixture.h"
#include "tests/process/load.h"
#include "whale/lock.h"
#include "whale/scan.h"
#include "whale/transaction.h"
#include "whale/watch.h"

namespace whale::process_test::shared_client_test {
namespace {

constexpr uint32_t kThreads = 256;
constexpr int kWaitMs = 120'000;

size_t OpenDescriptors() {
  const std::filesystem::directory_iterator all("/proc/self/fd");
  return std::distance(begin(all), end(all));
}

int64_t ResidentBytes() {
  int64_t pages = 0;
  std::ifstream("/proc/self/statm") >> pages >> pages;
  return pages * getpagesize();
}

std::unique_ptr<SharedClient> Share(const Cluster& cluster,
                                    absl::Duration timeout) {
  return SharedClient::Connect(
             {.coordinators = {cluster.coordinator()}, .timeout = timeout})
      .value();
}

// One random put or get, as the checkers want it.
checkers::Operation Operate(SharedClient* client, uint32_t thread, Prng* random,
                            std::atomic<int64_t>* clock) {
  checkers::Operation operation;
  operation.client = thread;
  operation.key = absl::StrCat("k", random->Below(kThreads));
  operation.invoked = ++*clock;
  absl::Status status;
  if (random->Chance(0.5)) {
    operation.type = checkers::OperationType::kPut;
    operation.value = absl::StrCat("v", operation.invoked);
    const auto put = client->Put(operation.key, operation.value);
    status = put.status();
    operation.version = put.ok() ? put->version : 0;
    operation.copies = put.ok() ? put->copies : 0;
  } else {
    const auto got =
        client->Get(operation.key, {.any_replica = random->Chance(0.5)});
    status = got.status();
    operation.version = got.ok() ? got->version : 0;
    operation.value = got.ok() ? got->value : "";
  }
  operation.answered = ++*clock;
  EXPECT_TRUE(status.ok() || absl::IsNotFound(status)) << status;
  operation.answer =
      status.ok() ? checkers::Answer::kOk : checkers::Answer::kNotFound;
  return operation;
}

TEST(SharedClientTest,
     ThreadsAreLinearizableAcrossAFailoverOnTheConnectionsOfOne) {
  Cluster cluster({"--fabric", "tcp"});
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  const int64_t bytes_before = ResidentBytes();
  const auto client = Share(cluster, absl::Seconds(60));
  for (int i = 0; i < 50; ++i)
    ASSERT_TRUE(client->Put(absl::StrCat("warm", i), "").ok());
  const size_t descriptors_of_one = OpenDescriptors();

  std::atomic<int64_t> clock = 0;
  std::atomic<int64_t> end = INT64_MAX;
  std::atomic<uint32_t> running = 0;
  std::vector<std::vector<checkers::Operation>> done(kThreads);
  std::vector<std::thread> threads;
  threads.reserve(kThreads);
  for (uint32_t t = 0; t < kThreads; ++t) {
    threads.emplace_back([&, t] {
      Prng random(t + 1);
      // The first calls, and then those around the failover.
      for (int i = 0; i < 20; ++i)
        done[t].push_back(Operate(client.get(), t, &random, &clock));
      ++running;
      end.wait(INT64_MAX);
      while (clock < end)
        done[t].push_back(Operate(client.get(), t, &random, &clock));
    });
  }
  EXPECT_TRUE(WaitFor([&] { return running == kThreads; }, kWaitMs));
  // A few more come and go with calls to the coordinator.
  EXPECT_LE(OpenDescriptors(), descriptors_of_one + 4);
  const int64_t bytes = ResidentBytes() - bytes_before;
  RecordProperty("resident_bytes", absl::StrCat(bytes));
#ifndef ABSL_HAVE_ADDRESS_SANITIZER
  EXPECT_LE(bytes, 32 << 20);
#endif
  const pid_t server = cluster.Pids("serve").front();
  const int64_t kill_at = clock + 5000;
  end = kill_at + 20'000;
  end.notify_all();
  while (clock < kill_at) std::this_thread::yield();
  kill(server, SIGKILL);
  for (std::thread& thread : threads) thread.join();

  checkers::History history;
  for (const auto& operations : done) {
    for (const checkers::Operation& operation : operations)
      history.at(history.Invoke(operation)) = operation;
  }
  CheckHistory(history);
}

TEST(SharedClientTest, HasAllCallsAndCloseEndsThoseThatWait) {
  Cluster cluster({"--key-tags"});
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  const auto client = Share(cluster, absl::Seconds(60));
  Watch watch(client.get(), {.prefix = "{a}"});
  ASSERT_TRUE(watch.Start().ok());
  std::thread watcher([&watch] {
    absl::StatusOr<WatchResult> next;
    while ((next = watch.Next(absl::Hours(1))).ok()) {
    }
    EXPECT_TRUE(absl::IsCancelled(next.status())) << next.status();
  });

  const uint64_t version = client->Put("{a}1", "1").value().version;
  EXPECT_FALSE(client->CompareAndPut("{a}1", version + 1, "x").ok());
  EXPECT_FALSE(client->DeleteIf("{a}1", version + 1).ok());
  EXPECT_EQ(client->Increment("{a}1", 4).value().number, 5);
  EXPECT_EQ(client->Append("{a}1", "0").value().number, 2);
  EXPECT_TRUE(client->SetLifetime("{a}1", absl::Hours(1)).ok());
  EXPECT_EQ(client->Head("{a}1").value().value_bytes, 2u);
  const std::vector<std::string_view> keys = {"{a}1", "{a}2"};
  EXPECT_TRUE(client->PutPieces("{a}3", keys).ok());
  Transaction transaction(client.get());
  transaction.Put("{a}2", transaction.Get("{a}1").value().value);
  transaction.Delete("{a}1");
  EXPECT_TRUE(transaction.Commit().ok());
  const auto values = client->MultiGet(keys).value();
  EXPECT_TRUE(absl::IsNotFound(values[0].status()));
  EXPECT_EQ(values[1].value().value, "50");
  EXPECT_TRUE(client->MultiGet({}).value().empty());
  EXPECT_EQ(client->Scan({.prefix = "{a}"}).value().entries.at(1).value,
            "{a}1{a}2");
  EXPECT_TRUE(client->Delete("{a}3").ok());
  EXPECT_TRUE(client->ListKeys().ok());
  EXPECT_TRUE(client->ReadChanges({.wait = absl::Milliseconds(1)}).ok());
  EXPECT_TRUE(client->WaitReplicated(absl::Seconds(60)).ok());
  EXPECT_TRUE(client->SameGroup(keys[0], keys[1]).value());
  EXPECT_TRUE(client->cluster().value().key_tags);

  client->Close();
  watcher.join();
  EXPECT_TRUE(absl::IsCancelled(client->Get("{a}2").status()));
}

TEST(SharedClientTest, RepeatedCommitNeverSucceedsWithoutItsWork) {
  Cluster cluster({"--key-tags"});
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  const auto client = cluster.Connect();
  Transaction transaction(client.get());
  const auto commit_async = [&] {
    absl::Status status;
    transaction.CommitAsync(Durability::kCommitted, [&](const auto& result) {
      status = result.status();
    });
    while (client->in_flight() > 0) client->Poll(absl::Seconds(1));
    return status;
  };
  EXPECT_FALSE(transaction.Get("{a}1").ok());
  transaction.Put("{a}1", "mine");
  ASSERT_TRUE(client->Put("{a}1", "other").ok());
  EXPECT_TRUE(FailedCondition(transaction.Commit().status()));
  EXPECT_TRUE(FailedCondition(commit_async()));
  EXPECT_TRUE(FailedCondition(transaction.Commit().status()));

  transaction.Put("{a}1", "mine", {.if_absent = true});
  EXPECT_TRUE(absl::IsInvalidArgument(commit_async()));
  EXPECT_TRUE(absl::IsInvalidArgument(transaction.Commit().status()));

  transaction.Put("{a}2", "new");
  transaction.CommitAsync(Durability::kCommitted,
                          [](const auto& result) { EXPECT_TRUE(result.ok()); });
  EXPECT_TRUE(absl::IsDeadlineExceeded(commit_async()));
  EXPECT_TRUE(transaction.Commit().value().versions.empty());
  EXPECT_EQ(client->Get("{a}1").value().value, "other");
  EXPECT_EQ(client->Get("{a}2").value().value, "new");
}

// Returns the number of calls that have not failed as they must in a child.
int UseInChild(std::unique_ptr<Client> client, const absl::Status* inherited) {
  int wrong = 0;
  const auto check = [&wrong](const absl::Status& status) {
    wrong += !absl::IsUnavailable(status) ||
             !absl::StrContains(status.message(), "forked");
  };
  check(client->Put("large", std::string(200'000, 'c')).status());
  check(client->Get("small").status());
  const std::string_view keys[] = {"small", "large"};
  const auto values = client->MultiGet(keys);
  for (const auto& value : values.value()) check(value.status());
  check(client->ListKeys({}).status());
  check(client->Scan({}).status());
  check(Lock(client.get(), "lock").Acquire());
  check(Watch(client.get(), {}).Start());
  client->GetAsync("small", {}, [&](const auto& got) { check(got.status()); });
  while (client->in_flight() > 0) client->Poll(absl::Seconds(1));
  check(*inherited);
  return wrong;
}

TEST(SharedClientTest, ChildCannotUseOrDisturbAPlainClient) {
  Cluster cluster({"--shards", "1"});
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  auto client = cluster.Connect();
  ASSERT_TRUE(client->Put("small", "parent").ok());
  const std::string large(200'000, 'p');
  absl::Status put = absl::UnknownError("it has not ended");
  client->PutAsync("large", large, {},
                   [&put](const auto& result) { put = result.status(); });
  const pid_t child = fork();
  if (child == 0) {
    alarm(60);
    _exit(UseInChild(std::move(client), &put));
  }
  int status = -1;
  waitpid(child, &status, 0);
  EXPECT_EQ(status, 0);
  while (client->in_flight() > 0) client->Poll(absl::Seconds(1));
  EXPECT_EQ(put, absl::OkStatus());
  EXPECT_EQ(client->Get("large").value().value, large);
}

TEST(SharedClientTest, ChildOfAPlainClientIsRefusedInsteadOfHanging) {
  Cluster cluster({"--shards", "1"});
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  const auto client = cluster.Connect();
  const pid_t child = fork();
  if (child == 0) {
    alarm(60);
    const auto second =
        Client::Connect({.coordinators = {cluster.coordinator()}});
    _exit(absl::StrContains(second.status().message(), "forked") ? 0 : 1);
  }
  int status = -1;
  waitpid(child, &status, 0);
  EXPECT_EQ(status, 0);
}

}  // namespace
}  // namespace whale::process_test::shared_client_test
