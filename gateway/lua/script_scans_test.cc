#include "gateway/lua/script_scans.h"

#include <gmock/gmock.h>

#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/prng.h"
#include "gateway/testing/session_fixture.h"

namespace whale::gateway::script_scans_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::StartsWith;

std::vector<std::string> Names(size_t count) {
  std::vector<std::string> names(count);
  for (size_t i = 0; i < count; ++i) names[i] = absl::StrCat("n", i);
  return names;
}

TEST(ScanPagerTest, LaterScriptsMeetEachNameThatStaysOnce) {
  std::vector<std::string> present = Names(9000);
  std::set<std::string> seen;
  Prng random(1);
  ScanPager::Request request = {.count = 1000};
  do {
    const auto page = ScanPager().Next(request, [&] { return present; });
    EXPECT_LE(page.names.size(), 1000u);
    for (const auto& name : page.names) EXPECT_TRUE(seen.insert(name).second);
    std::erase_if(present, [&](const auto&) { return random.Below(8) == 0; });
    request.cursor = page.cursor;
  } while (request.cursor != 0);
  for (const std::string& name : present) EXPECT_TRUE(seen.contains(name));
}

TEST(ScanPagerTest, LoopWithSmallCountListsOnce) {
  ScanPager pager;
  ScanPager::Request request = {.count = 1};
  int lists = 0;
  int pages = 0;
  const auto list = [&lists] {
    ++lists;
    return Names(9000);
  };
  do {
    request.cursor = pager.Next(request, list).cursor;
    ASSERT_LE(++pages, 128);
  } while (request.cursor != 0);
  EXPECT_EQ(lists, 1);
}

class ScriptScansTest : public SessionTest {
 protected:
  ScriptScansTest() { facts_.script_timeout = absl::Hours(1); }

  void Fill(std::vector<std::string> words, size_t count) {
    for (const std::string& name : Names(count)) words.push_back(name);
    ASSERT_NE(Do(words)[0], '-');
  }
  std::string Eval(const std::string& script) {
    return Do({"eval", script, "0"});
  }
  // Returns the sum of `use` over the pages, each of which is `p`.
  std::string Loop(const std::string& scan, const std::string& use) {
    return Eval(absl::StrCat(
        "local at, sum = '0', 0 repeat local r = redis.call(", scan,
        ") local p = r[2] at = tostring(tonumber(r[1])) if p[1] then sum = sum "
        "+ ",
        use, " end until at == '0' return sum"));
  }
};

TEST_F(ScriptScansTest, PagesBeginWhereUnpackEnds) {
  const std::string first =
      "return select('#', unpack(redis.call('sscan', 's', 0, 'count', "
      "100)[2]))";
  Fill({"sadd", "s"}, 7999);
  EXPECT_EQ(Eval(first), ":7999\r\n");
  Say("sadd s another");
  EXPECT_EQ(Eval(first), ":100\r\n");
  EXPECT_THAT(Eval("unpack(redis.call('sscan', 's', 0)[2])"),
              HasSubstr("too many results"));
}

TEST_F(ScriptScansTest, OtherRepliesAreComplete) {
  Fill({"sadd", "s"}, 8000);
  const std::string all = "*2\r\n$1\r\n0\r\n*8000\r\n$2\r\nn0\r\n";
  EXPECT_THAT(Say("sscan s 0 count 10"), StartsWith(all));
  EXPECT_THAT(Exec({"sscan s 0 count 10"}), StartsWith("*1\r\n" + all));
  EXPECT_THAT(Eval("return redis.call('sscan', 's', 0, 'count', 1e6)"),
              StartsWith(all));
}

TEST_F(ScriptScansTest, CollectionsAreEmptiedInBatches) {
  Fill({"sadd", "s"}, 9000);
  EXPECT_EQ(Loop("'sscan', 's', at, 'count', 8500",
                 "redis.call('srem', 's', unpack(p))"),
            ":9000\r\n");
  Fill({"hset", "h"}, 12000);
  EXPECT_EQ(Loop("'hscan', 'h', at, 'count', 5000",
                 "redis.call('hdel', 'h', unpack(p))"),
            ":6000\r\n");
}

TEST_F(ScriptScansTest, PagesOmitWhatTheScriptHasDeleted) {
  Fill({"sadd", "s"}, 8000);
  EXPECT_EQ(Loop("'sscan', 's', at, 'count', 100",
                 "#p redis.call('del', 's') redis.call('sadd', 's', p[1])"),
            ":100\r\n");
}

// As Symfony's RedisTagAwareAdapter invalidates a tag.
TEST_F(ScriptScansTest, RefusedInvalidationIsLogged) {
  std::vector<std::string> lines;
  facts_.log = [&lines](Severity, std::string_view, const std::string& text) {
    lines.push_back(text);
  };
  Fill({"sadd", "tag"}, 2);
  EXPECT_THAT(Eval("error('its own')"), StartsWith("-ERR"));
  EXPECT_THAT(Loop("'sscan', 'tag', at", "1 pcall(redis.call, 'del', p[1])"),
              StartsWith("-CROSSSLOT"));
  EXPECT_THAT(lines, ElementsAre(HasSubstr("stale entries")));
}

}  // namespace
}  // namespace whale::gateway::script_scans_test
