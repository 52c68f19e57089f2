// The numbered databases.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "absl/strings/str_cat.h"
#include "common/reserved_keys.h"
#include "gateway/store/database_keys.h"
#include "gateway/testing/session_fixture.h"

namespace whale::gateway::databases_test {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

using DatabasesTest = SessionTest;

TEST_F(DatabasesTest, StoredNamesNeverChange) {
  Send("SET k 0\r\nSELECT 15\r\nSET k 15\r\n");
  Receive();
  EXPECT_EQ(store_.values["k"].value, "0");
  EXPECT_EQ(store_.values[std::string(kReservedPrefix) + "d\x0fk"].value, "15");
}

TEST_F(DatabasesTest, EachSeesOnlyItsKeys) {
  facts_.may_flush = true;
  const std::string volume = std::string(kReservedPrefix) + "vh";
  store_.values[volume] = {.version = 1};
  for (int i = 0; i < kDatabaseCount; ++i) {
    Say(absl::StrCat("select ", i));
    Say(absl::StrCat("set k", i % 10, " v"));
  }
  for (int i = 0; i < kDatabaseCount; ++i) {
    Say(absl::StrCat("select ", i));
    const std::string key = absl::StrCat("$2\r\nk", i % 10, "\r\n");
    EXPECT_EQ(Say("dbsize"), ":1\r\n");
    EXPECT_EQ(Say("keys k*"), "*1\r\n" + key);
    EXPECT_EQ(Say("scan 0"), "*2\r\n$1\r\n0\r\n*1\r\n" + key);
    EXPECT_EQ(Say("randomkey"), key);
    if (i < 8) Say("flushdb");
  }
  EXPECT_THAT(Say("client info"), HasSubstr(" db=15 "));
  EXPECT_EQ(store_.values.size(), 9u);
  Say("copy k5 k db 0");
  EXPECT_EQ(store_.values["k"].value, "v");
  Say("flushall");
  EXPECT_THAT(store_.values, ::testing::ElementsAre(::testing::Key(volume)));
}

TEST_F(DatabasesTest, SelectLastsAfterATransactionButNotAfterAScript) {
  EXPECT_EQ(Exec({"select 2", "incr n", "incr n"}),
            "*3\r\n+OK\r\n:1\r\n:2\r\n");
  EXPECT_EQ(store_.writes, 1);
  EXPECT_EQ(Do({"eval",
                "redis.call('select', 3) return redis.call('incr', 'n')", "0"}),
            ":1\r\n");
  EXPECT_EQ(Say("incr n"), ":3\r\n");
  Say("reset");
  EXPECT_EQ(Say("incr n"), ":1\r\n");
  EXPECT_EQ(store_.values[StoredKey(3, "n")].value, "1");
}

TEST_F(DatabasesTest, ThePrefixCountsTowardsTheLimitOfKeys) {
  Say("select 1");
  EXPECT_EQ(Do({"set", std::string(4078, 'k'), "v"}), "+OK\r\n");
  EXPECT_THAT(Do({"set", std::string(4079, 'k'), "v"}),
              HasSubstr("keys have 1 to 4078"));
}

TEST_F(DatabasesTest, NothingIsWrittenAfterARefusedSelect) {
  EXPECT_EQ(Say("select 16"), "-ERR DB index is out of range\r\n");
  EXPECT_THAT(Say("select x"), StartsWith("-ERR value is not an integer"));
  EXPECT_THAT(Say("set k v"), StartsWith("-ERR the last SELECT"));
  Say("select 0");
  EXPECT_THAT(Exec({"select 16", "set k v"}),
              HasSubstr("-ERR the last SELECT"));
  EXPECT_EQ(store_.writes, 0);
}

}  // namespace
}  // namespace whale::gateway::databases_test
