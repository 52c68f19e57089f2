#include "gateway/lua/shared_scripts.h"

#include <gmock/gmock.h>

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "gateway/store/collection.h"
#include "gateway/store/script_keys.h"
#include "gateway/testing/session_fixture.h"

namespace whale::gateway::shared_scripts_test {
namespace {

using ::testing::StartsWith;

constexpr char kDouble[] = "return redis.call('incrby', KEYS[1], 2)";

class SharedScriptsTest : public SessionTest {
 protected:
  SharedScriptsTest() { facts_.shares_scripts = true; }

  // Another gateway loads the script. Returns its SHA-1.
  std::string LoadElsewhere(const std::string& text) {
    std::string sha = Sha1Hex(text);
    EXPECT_EQ(Do({"script", "load", text}), "$40\r\n" + sha + "\r\n");
    facts_.scripts.Clear();
    return sha;
  }
  void AfterShortWait(absl::AnyInvocable<void()> task) override {
    short_wait_ = std::move(task);
  }

  absl::AnyInvocable<void()> short_wait_;
};

TEST_F(SharedScriptsTest, MissKeepsTheOrderOfThePipeline) {
  const std::string sha = absl::AsciiStrToUpper(LoadElsewhere(kDouble));
  Send("incr k\r\nevalsha " + sha + " 1 k\r\nincr k\r\n");
  EXPECT_EQ(Receive(), ":1\r\n:3\r\n:4\r\n");
}

TEST_F(SharedScriptsTest, TransactionFindsItsScripts) {
  const std::string sha = LoadElsewhere(kDouble);
  EXPECT_EQ(Exec({"incr k", "evalsha " + sha + " 1 k"}), "*2\r\n:1\r\n:3\r\n");
}

TEST_F(SharedScriptsTest, FirstLineIsSharedToo) {
  const std::string sha =
      LoadElsewhere(absl::StrCat("#!lua flags=no-writes\n", kDouble));
  EXPECT_THAT(Say("evalsha " + sha + " 1 k"), StartsWith("-ERR Write"));
}

TEST_F(SharedScriptsTest, ExistsAndFlushCoverStoredScripts) {
  const std::string sha = LoadElsewhere(kDouble);
  EXPECT_EQ(Say("dbsize"), ":0\r\n");
  EXPECT_EQ(Say("script exists " + sha + " x " + Sha1Hex("other")),
            "*3\r\n:1\r\n:0\r\n:0\r\n");
  EXPECT_EQ(Say("script flush"), "+OK\r\n");
  EXPECT_TRUE(store_.values.empty());
  EXPECT_THAT(Say("evalsha " + sha + " 1 k"), StartsWith("-NOSCRIPT"));
}

TEST_F(SharedScriptsTest, TextWithAnotherShaNeverRunsAndIsReplaced) {
  const std::string sha = LoadElsewhere(kDouble);
  Collection forged(CollectionType::kHash);
  forged.Put(sha, "return 7");
  for (const std::string& value : {forged.Encode(), std::string("garbage")}) {
    store_.values[ScriptKey(sha[0])].value = value;
    EXPECT_THAT(Say("evalsha " + sha + " 1 k"), StartsWith("-NOSCRIPT"));
    LoadElsewhere(kDouble);
    EXPECT_EQ(Say("script exists " + sha), "*1\r\n:1\r\n");
    facts_.scripts.Clear();
  }
}

TEST_F(SharedScriptsTest, ConcurrentLoadsLoseNoScript) {
  std::vector<std::string> loads;
  std::vector<std::string> exists = {"script", "exists"};
  std::string expected = "*64\r\n";
  for (int i = 0; i < 64; ++i) {
    loads.push_back(Encode({"script", "load", absl::StrCat("return ", i)}));
    exists.push_back(Sha1Hex(absl::StrCat("return ", i)));
    expected += ":1\r\n";
  }
  Together(loads);
  facts_.scripts.Clear();
  EXPECT_EQ(Do(exists), expected);
}

TEST_F(SharedScriptsTest, OldScriptsMakeWay) {
  std::vector<std::string> shas;
  for (int i = 0; shas.size() < 3; ++i) {
    const std::string text =
        absl::StrCat("return ", i, " --", std::string(400'000, 'x'));
    if (Sha1Hex(text)[0] == '0') shas.push_back(LoadElsewhere(text));
  }
  EXPECT_EQ(Do({"script", "exists", shas[0], shas[1], shas[2]}),
            "*3\r\n:0\r\n:1\r\n:1\r\n");
}

TEST_F(SharedScriptsTest, FullPoolLeavesTheScriptAtThisGateway) {
  int warnings = 0;
  facts_.log = [&warnings](auto&&...) { ++warnings; };
  store_.is_full = true;
  EXPECT_THAT(Do({"script", "load", "return 1"}), StartsWith("$40"));
  EXPECT_EQ(Say("evalsha " + Sha1Hex("return 1") + " 0"), ":1\r\n");
  EXPECT_EQ(warnings, 1);
}

TEST_F(SharedScriptsTest, StoppedShardDelaysCommandsOnlyShortly) {
  for (const auto& [request, reply] :
       {std::pair{Encode({"evalsha", Sha1Hex("x"), "0"}), "-NOSCRIPT"},
        {Encode({"script", "load", kDouble}), "$40"},
        {Encode({"script", "flush"}), "+OK"}}) {
    Send(request);
    EXPECT_EQ(session_->output(), "");
    short_wait_();
    EXPECT_THAT(std::exchange(session_->output(), {}), StartsWith(reply));
    EXPECT_EQ(Receive(), "");  // after the store's late replies
  }
}

TEST_F(SharedScriptsTest, NothingElseIsStored) {
  Do({"eval", "return 1", "0"});
  Do({"script", "load", "no Lua"});
  facts_.shares_scripts = false;
  LoadElsewhere(kDouble);
  EXPECT_TRUE(store_.values.empty());
}

}  // namespace
}  // namespace whale::gateway::shared_scripts_test
