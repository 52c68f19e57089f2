// Lists of keys: cursors as text, what is sent for them, and pages that lie.
#include "client/base/key_list.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstring>
#include <string>
#include <vector>

#include "client/testing/core_fixture.h"
#include "common/prng.h"
#include "common/units.h"

namespace whale::client::key_list_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using wire::RequestType;
using wire::Result;

template <typename T>
std::string BytesOf(const T& value) {
  return {reinterpret_cast<const char*>(&value), sizeof(value)};
}

std::string PageOf(const std::vector<std::string>& keys,
                   const wire::ListPosition& next) {
  std::string page = BytesOf(
      wire::ListPage{.next = next, .keys = static_cast<uint32_t>(keys.size())});
  for (const std::string& key : keys) {
    page += BytesOf(wire::ListedKey{
        .version = 7, .key_bytes = static_cast<uint16_t>(key.size())});
    page += key;
  }
  return page;
}

TEST(CursorTest, IsTextThatLeadsBackToItsPosition) {
  EXPECT_EQ(CursorTo({.place = wire::kListEnd}), "");
  for (const wire::ListPosition& position :
       {wire::ListPosition{.shard = 1},
        wire::ListPosition{
            .after = UINT64_MAX, .place = wire::kListEnd - 1, .shard = 65535},
        wire::ListPosition{.after = 4096, .place = 3, .shard = 2}}) {
    const std::string cursor = CursorTo(position);
    EXPECT_THAT(cursor, testing::MatchesRegex("[0-9a-f]+-[0-9a-f]+-[0-9a-f]+"));
    const auto parsed = ParseCursor(cursor);
    ASSERT_TRUE(parsed.has_value()) << cursor;
    EXPECT_EQ(std::memcmp(&*parsed, &position, sizeof(position)), 0) << cursor;
  }
}

TEST(CursorTest, OtherTextIsRefused) {
  for (const char* text :
       {"x", "0", "0-1", "0-1-", "0-1-2-", "0-1-2x", " 0-1-2", "0--1-2",
        "10000-0-0", "0-10000000-0", "0-1-10000000000000000", "+0-1-2",
        "0-1-2.", "0-1-2.0", "0-1-2.1.", "0-1-2.1.2", "0-1-2.1.2-3x"}) {
    EXPECT_FALSE(ParseCursor(text).has_value()) << text;
  }
}

TEST(KeyPageTest, ValuesAndTtlsFollowTheirKeys) {
  const std::string page =
      BytesOf(wire::ListPage{.keys = 2}) +
      BytesOf(wire::ListedKey{.value_bytes = 5,
                              .key_bytes = 1,
                              .flags = wire::kListedValue | wire::kListedTtl}) +
      "a" + BytesOf(wire::ListedTtl{.lifetime_ms = 3, .expires_ms = 4}) +
      "value" + BytesOf(wire::ListedKey{.value_bytes = 9000, .key_bytes = 1}) +
      "b";
  ASSERT_TRUE(IsKeyPage(page));
  std::string text;
  ForEachEntry(page, [&text](const ListedEntry& entry) {
    text.append(entry.key).append(entry.value);
    text += std::to_string(entry.ttl.lifetime_ms);
  });
  EXPECT_EQ(text, "avalue3b0");
  for (size_t length = 0; length < page.size(); ++length) {
    EXPECT_FALSE(IsKeyPage(std::string_view(page).substr(0, length)));
  }
}

TEST(KeyPageTest, DamagedPagesAreRefused) {
  const std::string page = PageOf({"a", "bcd", ""}, {});
  EXPECT_TRUE(IsKeyPage(page));
  EXPECT_FALSE(IsKeyPage(page + "x"));
  for (size_t length = 0; length < page.size(); ++length) {
    EXPECT_FALSE(IsKeyPage(std::string_view(page).substr(0, length)));
  }
  Prng prng(1);
  for (int i = 0; i < 10'000; ++i) {
    std::string bad = page;
    bad[prng.Below(bad.size())] = static_cast<char>(prng.Next());
    if (!IsKeyPage(bad)) continue;
    size_t bytes = 0;
    ForEachKey(bad, [&bytes](const wire::ListedKey&, std::string_view key) {
      bytes += key.size();
    });
    EXPECT_EQ(bytes, 4u);
  }
}

class ListTest : public CoreTest {
 protected:
  std::shared_ptr<Outcome> List(const std::string& cursor,
                                const std::string& prefix = "") {
    return Submit({.type = OperationType::kList,
                   .key = prefix,
                   .value = cursor,
                   .most_keys = 5});
  }
};

TEST_F(ListTest, PageIsAskedForAtThePrimaryOfTheCursorsShard) {
  core_->OnMap(MakeMap(1, 1, {1, 2, 3}, 2));
  GiveTicket();
  Run();
  auto outcome = List("1-2-3", "pre");
  const SentRequest request = TakeOne();
  EXPECT_EQ(request.header.type, RequestType::kList);
  EXPECT_EQ(request.header.shard, 1);
  EXPECT_EQ(request.header.argument, 5u);
  EXPECT_EQ(request.header.session, 0u);
  EXPECT_EQ(request.key, "pre");
  EXPECT_EQ(request.value,
            BytesOf(wire::ListPosition{.after = 3, .place = 2, .shard = 1}));
  Reply(request, Result::kOk, 0,
        PageOf({"prefix", "present"}, {.place = wire::kListEnd}));
  ASSERT_TRUE(outcome->has_value());
  ASSERT_TRUE((*outcome)->status.ok()) << (*outcome)->status;
  std::vector<std::string> keys;
  ForEachKey((*outcome)->value,
             [&keys](const wire::ListedKey&, std::string_view key) {
               keys.emplace_back(key);
             });
  EXPECT_THAT(keys, ElementsAre("prefix", "present"));
  EXPECT_EQ(CursorBehind((*outcome)->value), "");
}

TEST_F(ListTest, AnotherPrimaryIsAskedWithTheSameCursor) {
  Ready();
  auto outcome = List("0-9-8");
  const SentRequest first = TakeOne();
  EXPECT_EQ(first.server, 1u);
  Reply(first, Result::kWrongEpoch);
  core_->OnMap(MakeMap(2, 2, {2, 3}));
  const SentRequest second = TakeRetry();
  EXPECT_EQ(second.server, 2u);
  EXPECT_EQ(second.value, first.value);
  Reply(second, Result::kOk, 0, PageOf({}, {.place = 10}));
  ASSERT_TRUE(outcome->has_value());
  EXPECT_EQ(CursorBehind((*outcome)->value), "0-a-0");
}

TEST_F(ListTest, BadArgumentsGetAClearAnswer) {
  Ready();
  auto cursor = List("tomorrow");
  auto prefix = List("", std::string(kMaxKeyBytes + 1, 'p'));
  auto shard = List("300-0-0");
  Run();
  for (const auto& outcome : {cursor, prefix, shard}) {
    ASSERT_TRUE(outcome->has_value());
    EXPECT_EQ((*outcome)->status.code(), absl::StatusCode::kInvalidArgument);
  }
  EXPECT_THAT((*cursor)->status.message(), HasSubstr("\"tomorrow\""));
  EXPECT_THAT((*prefix)->status.message(), HasSubstr("4097 bytes"));
  EXPECT_THAT((*shard)->status.message(), HasSubstr("another cluster"));
  EXPECT_TRUE(Take().empty());
}

TEST_F(ListTest, ServerThatSendsADamagedPageIsDropped) {
  Ready();
  auto outcome = List("");
  Reply(TakeOne(), Result::kOk, 0, PageOf({"key"}, {}) + "!");
  EXPECT_FALSE(outcome->has_value());
  Reply(TakeRetry(), Result::kOk, 0, PageOf({"key"}, {.place = 1}));
  EXPECT_TRUE(outcome->has_value());
  EXPECT_EQ(fabric_.server(1).connects, 2u);
}

}  // namespace
}  // namespace whale::client::key_list_test
