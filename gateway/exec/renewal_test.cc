// Scripts across groups that only renew TTLs, as lock libraries send them.
#include <gmock/gmock.h>

#include <string>

#include "gateway/testing/worker_fixture.h"

namespace whale::gateway::renewal_test {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

constexpr char kExtend[] =
    "local n = 0 for _, key in ipairs(KEYS) do "
    "if redis.call('hexists', key, 'me') == 1 then "
    "n = n + redis.call('expire', key, redis.call('ttl', key) + 100) "
    "end end return n";

class RenewalTest : public WorkerTest {
 protected:
  RenewalTest() {
    for (const std::string key : {"a", "b"}) {
      Exec({"hset " + key + " me 1", "expire " + key + " 10"});
    }
    store_.writes = 0;
  }
  std::string OnBoth(const std::string& script) {
    return Do({"eval", script, "2", "a", "b"});
  }
  std::string Ttls() {
    Send("ttl a\r\nttl b\r\n");
    return Receive();
  }
  void ReleaseBeforeTheWrite() {
    store_.before_write = [this](const std::string&) {
      store_.values.erase("b");
    };
  }
  void Disturb(int times) {
    store_.before_write = [this, times](const std::string& key) mutable {
      if (key == "b" && times-- > 0)
        store_.values[key].version = ++store_.last_version;
    };
  }
};

TEST_F(RenewalTest, EachKeyIsExtendedOnceDespiteConflicts) {
  Disturb(3);
  EXPECT_EQ(OnBoth(kExtend), ":2\r\n");
  EXPECT_EQ(Ttls(), ":110\r\n:110\r\n");
  EXPECT_EQ(store_.writes, 5);
  EXPECT_EQ(facts_.cross_group_commands, 0u);
  EXPECT_EQ(facts_.refused_scripts, 0u);
}

TEST_F(RenewalTest, ReleasedLockStaysReleasedAndCostsNoOther) {
  ReleaseBeforeTheWrite();
  EXPECT_EQ(OnBoth(kExtend), ":1\r\n");
  EXPECT_EQ(Ttls(), ":110\r\n:-2\r\n");
}

TEST_F(RenewalTest, TtlThatDependsOnAChangedKeyIsWrittenAgain) {
  ReleaseBeforeTheWrite();
  OnBoth("redis.call('expire', 'a', 50 + redis.call('expire', 'b', 70))");
  EXPECT_EQ(Ttls(), ":50\r\n:-2\r\n");
}

TEST_F(RenewalTest, RefusalAfterAWriteIsUncertain) {
  ReleaseBeforeTheWrite();
  EXPECT_THAT(
      OnBoth("redis.call('expire', 'a', 50 * redis.call('expire', 'b', 70))"),
      StartsWith("-UNCERTAIN"));
  EXPECT_EQ(Ttls(), ":50\r\n:-2\r\n");
}

TEST_F(RenewalTest, ConflictsEndAtTheDeadline) {
  facts_.max_losing_time = absl::InfiniteDuration();
  Disturb(1000);
  Session& client = Arrive(Encode({"eval", kExtend, "2", "a", "b"}));
  for (int i = 0; i < 46 && store_.RunFirst(); ++i) Pause(100);
  EXPECT_EQ(CodesOf(client), "-UNCERTAIN");
  EXPECT_EQ(Ttls(), ":110\r\n:10\r\n");
}

TEST_F(RenewalTest, AllOtherScriptsAreRefusedAndCounted) {
  for (const std::string other :
       {"'persist', 'b'", "'expire', 'b', 0", "'del', 'b'", "'keys', '*'",
        "'hset', 'a', 'me', 2", "'set', 'c', '', 'ex', 9"}) {
    EXPECT_THAT(
        OnBoth("redis.call('expire', 'a', 99) redis.call(" + other + ")"),
        StartsWith("-CROSSSLOT"))
        << other;
  }
  EXPECT_THAT(OnBoth("return redis.call('ttl', 'a')"),
              StartsWith("-CROSSSLOT"));
  EXPECT_EQ(store_.writes, 0);
  EXPECT_EQ(facts_.cross_group_commands, 0u);
  EXPECT_THAT(Say("info stats"), HasSubstr("refused_scripts:7\r"));
}

TEST_F(RenewalTest, LocksWorkAlthoughCommandsAcrossGroupsAreRefused) {
  facts_.refuses_cross_group = true;
  EXPECT_EQ(OnBoth(kExtend), ":2\r\n");
  EXPECT_EQ(Do({"eval", "return redis.call('PUBLISH', 'free', 0)", "0"}),
            ":0\r\n");
}

}  // namespace
}  // namespace whale::gateway::renewal_test
