#include "control/rpc/user_cache.h"

#include <atomic>
#include <chrono>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/synchronization/notification.h"
#include "absl/time/clock.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::control::user_cache_test {
namespace {

using ::testing::Contains;

// Names each reply by the number of its lookup. From one lookup on, it hangs.
struct Database {
  std::atomic<int> lookups{0};
  std::atomic<int> first_hung{1000};
  absl::Notification repaired;
};

UserCache::LookUp LookUpIn(const std::shared_ptr<Database>& database) {
  return [database](uid_t /*user*/) {
    const int number = ++database->lookups;
    if (number >= database->first_hung) {
      database->repaired.WaitForNotification();
    }
    return UserEntry{.name = absl::StrCat("reply ", number)};
  };
}

std::string NameOf(UserCache& cache, uid_t user) {
  return cache.Await(user).value_or(UserEntry{.name = "none"}).name;
}

TEST(UserCacheTest, SystemKnowsRoot) {
  std::optional<UserEntry> root;
  while (!root) root = UserCache::Shared().Await(0);
  EXPECT_EQ(root->name, "root");
  EXPECT_THAT(root->groups, Contains(0));
}

TEST(UserCacheTest, EachCallGetsANewReply) {
  UserCache cache(LookUpIn(std::make_shared<Database>()), absl::Hours(1));
  EXPECT_EQ(NameOf(cache, 7), "reply 1");
  EXPECT_EQ(NameOf(cache, 7), "reply 2");
}

TEST(UserCacheTest, CallersThatHaveQueuedShareOneLookup) {
  UserCache cache(LookUpIn(std::make_shared<Database>()), absl::Hours(1));
  EXPECT_EQ(NameOf(cache, 7), "reply 1");
  const UserCache::TimePoint queued = std::chrono::steady_clock::now();
  while (std::chrono::steady_clock::now() == queued) {
  }
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(cache.Await(7, queued).value_or(UserEntry()).name, "reply 2");
  }
}

TEST(UserCacheTest, HungLookupIsNeitherAwaitedNorRepeatedNorLost) {
  const auto database = std::make_shared<Database>();
  database->first_hung = 1;
  UserCache cache(LookUpIn(database), absl::ZeroDuration());
  for (int i = 0; i < 20; ++i) EXPECT_EQ(NameOf(cache, 7), "none");
  EXPECT_LE(database->lookups, 1);
  database->repaired.Notify();
  while (NameOf(cache, 7) == "none") absl::SleepFor(absl::Milliseconds(1));
}

TEST(UserCacheTest, LastReplyServesWhileTheDatabaseHangs) {
  const auto database = std::make_shared<Database>();
  database->first_hung = 2;
  UserCache cache(LookUpIn(database), absl::Milliseconds(1));
  while (database->lookups < 2) cache.Await(7);
  EXPECT_EQ(NameOf(cache, 7), "reply 1");
  EXPECT_EQ(NameOf(cache, 8), "none");
  database->repaired.Notify();
}

}  // namespace
}  // namespace whale::control::user_cache_test
