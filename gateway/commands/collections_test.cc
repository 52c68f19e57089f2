// The encoding of hashes and sets, and what only their commands have.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "common/prng.h"
#include "common/units.h"
#include "gateway/store/collection.h"
#include "gateway/testing/session_fixture.h"

namespace whale::gateway::collections_test {
namespace {

using ::testing::ElementsAreArray;
using ::testing::HasSubstr;
using ::testing::StartsWith;
using Element = Collection::Element;

// Stored values must stay readable.
TEST(CollectionTest, EncodingIsAsDocumented) {
  const std::string long_value(200, 'v');
  Collection hash(CollectionType::kHash);
  hash.Put("name", "x");
  hash.Put("b", long_value);
  EXPECT_EQ(hash.Encode(), "h\2\4name\1x\1b\xc8\1" + long_value);
  Collection set(CollectionType::kSet);
  set.Put("on");
  EXPECT_EQ(set.Encode(), "s\1\2on");
}

TEST(CollectionTest, RandomChangesAgreeWithAListAndSurviveEncoding) {
  Prng random(1);
  for (int round = 0; round < 100; ++round) {
    std::deque<std::string> texts;
    const auto text = [&]() -> std::string_view {
      return texts.emplace_back(random.Below(40) * 7, '\x80');
    };
    Collection hash(CollectionType::kHash);
    std::vector<Element> list;
    for (int step = 0; step < round; ++step) {
      const Element element{text(), text()};
      const auto found = std::ranges::find(list, element.name, &Element::name);
      const bool is_new = found == list.end();
      if (random.Chance(0.3)) {
        ASSERT_EQ(hash.Remove({&element.name, 1}), is_new ? 0U : 1U);
        if (!is_new) list.erase(found);
      } else {
        ASSERT_EQ(hash.Put(element.name, element.value), is_new);
        (is_new ? list.emplace_back() : *found) = element;
      }
    }
    if (list.empty()) continue;
    const std::string bytes = hash.Encode();
    const Collection decoded =
        Collection::Decode(bytes).value_or(Collection(CollectionType::kSet));
    EXPECT_THAT(list, ElementsAreArray(decoded.elements().begin(),
                                       decoded.elements().end()));
    EXPECT_FALSE(
        Collection::Decode(bytes.substr(0, random.Below(bytes.size()))));
    EXPECT_FALSE(Collection::Decode(bytes + '\0'));
  }
}

TEST(CollectionTest, ReaderTakesOnlyWhatTheWriterWrites) {
  constexpr char kBytes[] = {0, 0, 1, 1, 2, 3, 'h', '\x80', '\x81', '\xff'};
  Prng random(2);
  int taken = 0;
  for (int i = 0; i < 100'000; ++i) {
    std::string bytes(1, "hsx"[random.Below(3)]);
    for (uint64_t n = random.Below(8); n > 0; --n) {
      bytes.push_back(kBytes[random.Below(sizeof(kBytes))]);
    }
    if (const auto decoded = Collection::Decode(bytes)) {
      ASSERT_EQ(decoded->Encode(), bytes);
      ++taken;
    }
  }
  EXPECT_GT(taken, 100);
}

using CollectionsTest = SessionTest;

TEST_F(CollectionsTest, OneThatWouldPass4MiBIsNotWritten) {
  const std::string half(kMaxValueBytes / 2, 'v');
  EXPECT_EQ(Do({"hset", "h", "a", half}), ":1\r\n");
  EXPECT_EQ(Do({"sadd", "s", half}), ":1\r\n");
  EXPECT_EQ(Do({"sadd", "t", half + "t"}), ":1\r\n");
  const uint64_t version = store_.last_version;
  for (const std::vector<std::string>& words :
       {std::vector<std::string>{"hset", "h", "small", "1", "b", half},
        {"sadd", "s", half + "t"},
        {"smove", "t", "s", half + "t"},
        {"sunionstore", "u", "s", "t"}}) {
    EXPECT_THAT(Do(words), StartsWith("-ERR a hash or set has at most 4 MiB"));
  }
  EXPECT_EQ(store_.last_version, version);
}

TEST_F(CollectionsTest, TypedValueOfAnotherProgramIsNotChanged) {
  store_.values["bad"] = {.value = "h\5", .version = 1, .typed = true};
  store_.values["other"] = {.value = "z", .version = 1, .typed = true};
  EXPECT_THAT(Say("hset bad f v"), HasSubstr("not a valid hash"));
  EXPECT_THAT(Say("sadd other v"), StartsWith("-WRONGTYPE"));
  EXPECT_EQ(Say("type other"), "+unknown\r\n");
  EXPECT_EQ(store_.last_version, 0u);
  Do({"set", "text", "s\1\1x"});
  EXPECT_THAT(Say("smembers text"), StartsWith("-WRONGTYPE"));
}

TEST_F(CollectionsTest, RandomMembersAreOfTheSet) {
  Say("sadd s a b c");
  std::set<std::string> seen;
  for (int i = 0; i < 200; ++i) seen.insert(Say("srandmember s"));
  EXPECT_EQ(seen.size(), 3U);
  EXPECT_THAT(Say("srandmember s -7"), StartsWith("*7\r\n"));
  EXPECT_THAT(Say("srandmember s -9000000000"), HasSubstr("64 MiB"));
  for (int i = 0; i < 3; ++i) EXPECT_EQ(seen.erase(Say("spop s")), 1U);
  EXPECT_TRUE(store_.values.empty());
}

TEST_F(CollectionsTest, Resp3HasMapsSetsAndPairs) {
  Say("hello 3");
  Say("hset h f v");
  Say("sadd s 10 9");
  EXPECT_EQ(Say("hgetall h"), "%1\r\n$1\r\nf\r\n$1\r\nv\r\n");
  EXPECT_EQ(Say("hrandfield h 1 withvalues"),
            "*1\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n");
  EXPECT_EQ(Say("smembers s"), "~2\r\n$1\r\n9\r\n$2\r\n10\r\n");
  EXPECT_EQ(
      Do({"eval", "redis.setresp(3) return {redis.call('hgetall', 'h').map.f}",
          "0"}),
      "*1\r\n$1\r\nv\r\n");
  EXPECT_EQ(
      Do({"eval",
          "redis.setresp(3) return redis.call('smembers', 's').set['9']", "0"}),
      "#t\r\n");
  EXPECT_EQ(Say("scan 0 type HASH"), "*2\r\n$1\r\n0\r\n*1\r\n$1\r\nh\r\n");
}

TEST_F(CollectionsTest, MoveAcrossGroupsKeepsWhatOthersAdd) {
  Say("sadd from m");
  store_.before_write = [this](const std::string& key) {
    if (key != "from") return;
    store_.values["to"] = {
        .value = "s\1\1x", .version = ++store_.last_version, .typed = true};
  };
  EXPECT_EQ(Say("smove from to m"), ":1\r\n");
  EXPECT_EQ(Say("smembers to"), "*2\r\n$1\r\nx\r\n$1\r\nm\r\n");
}

}  // namespace
}  // namespace whale::gateway::collections_test
