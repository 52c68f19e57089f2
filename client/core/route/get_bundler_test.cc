// Gets that share a request keep their own results, deadlines and callers.
#include <memory>
#include <string>
#include <vector>

#include "client/testing/core_fixture.h"
#include "client/testing/get_calls.h"
#include "common/units.h"
#include "proto/get_bundle.h"

namespace whale::client::get_bundler_test {
namespace {

using wire::Result;
using Entry = wire::BundleEntry;
using Keys = std::vector<std::string>;
using Code = absl::StatusCode;

std::string Bytes(const Entry& entry) {
  return {reinterpret_cast<const char*>(&entry), sizeof(entry)};
}
std::string Found(const std::string& value) {
  return Bytes({.version = 16,
                .value_bytes = static_cast<uint32_t>(value.size()),
                .kind = Entry::kFound}) +
         value;
}
Keys KeysOf(const SentRequest& request) {
  if ((request.header.flags & wire::kBundled) == 0) return {request.key};
  Keys keys;
  for (std::string_view rest = request.key; !rest.empty();)
    keys.emplace_back(wire::TakeBundledKey(&rest));
  return keys;
}

class GetBundlerTest : public CoreTest {
 protected:
  // The result is kUnknown until the get has ended.
  std::shared_ptr<OperationResult> Start(const Operation& get,
                                         const Caller& caller = {},
                                         uint32_t max_value_bytes = 0) {
    auto result = std::make_shared<OperationResult>();
    result->status = absl::UnknownError("");
    core_->OnBehalfOf(caller, [&] {
      gets_.Start(
          core_.get(), get, [result](OperationResult&& got) { *result = got; },
          max_value_bytes);
    });
    return result;
  }
  std::vector<Keys> Sent() {
    Run();
    sent_ = Take();
    std::vector<Keys> keys;
    keys.reserve(sent_.size());
    for (const SentRequest& request : sent_) keys.push_back(KeysOf(request));
    return keys;
  }
  template <typename... Lists>
  static std::vector<Keys> Requests(const Lists&... lists) {
    return {lists...};
  }

  GetCalls gets_;
  std::vector<SentRequest> sent_;
};

TEST_F(GetBundlerTest, AsksAgainForWhatTheReplyLeavesOut) {
  Ready();
  const auto a = Start({.key = "a"});
  const auto b = Start({.key = "b"});
  for (const char* key : {"pending", "long", "cut"}) Start({.key = key});
  EXPECT_LE(core_->NextDeadlineNs(), clock_.NowNs());
  ASSERT_EQ(Sent(), Requests(Keys{"a", "b", "pending", "long", "cut"}));
  Reply(sent_[0], Result::kOk, 0,
        Found("one") + Bytes({.kind = Entry::kAbsent}) + Bytes({}) +
            Bytes({.value_bytes = 100'000}) +
            Bytes({.value_bytes = 9, .kind = Entry::kFound}));
  EXPECT_EQ(a->value, "one");
  EXPECT_EQ(b->status.code(), Code::kNotFound);
  ASSERT_EQ(Sent(), Requests(Keys{"pending"}, Keys{"long"}, Keys{"cut"}));
  EXPECT_GE(sent_[1].grant.value_or(wire::BufferGrant()).length_bytes,
            100'000u);
}

TEST_F(GetBundlerTest, EachGetKeepsItsConsistency) {
  Ready();
  for (const char* key : {"a", "b"})
    Start({.key = key, .read_level = ReadLevel::kStale});
  for (const char* key : {"c", "d"}) Start({.key = key});
  ASSERT_EQ(Sent(), Requests(Keys{"a", "b"}, Keys{"c", "d"}));
  EXPECT_EQ(sent_[0].header.flags, wire::kBundled | wire::kStaleRead);
  EXPECT_EQ(sent_[1].header.flags, wire::kBundled);
  Reply(sent_[0], Result::kOk, 0, Found("v") + Bytes({}));
  EXPECT_EQ(TakeOne().header.flags, wire::kStaleRead);
}

TEST_F(GetBundlerTest, EachGetKeepsItsDeadline) {
  Ready();
  const auto early =
      Start({.key = "a", .timeout_ns = kSecond}, {.waited_ns = 600 * kMs});
  Start({.key = "b", .timeout_ns = kSecond});
  const auto repeated = Start({.key = "c", .timeout_ns = kSecond});
  ASSERT_EQ(Sent(), Requests(Keys{"a"}, Keys{"b", "c"}));
  Advance(400 * kMs);
  EXPECT_EQ(early->status.code(), Code::kDeadlineExceeded);
  Reply(sent_[1], Result::kOk, 0, Bytes({}) + Bytes({}));
  Advance(599 * kMs);
  EXPECT_EQ(repeated->status.code(), Code::kUnknown);
  Advance(kMs);
  EXPECT_NE(repeated->status.message().find("within 1000 ms"),
            std::string::npos)
      << repeated->status;
  EXPECT_EQ(core_->in_flight(), 0u);
}

TEST_F(GetBundlerTest, CancelEndsOnlyTheCallersGets) {
  Ready();
  for (const bool is_sent : {false, true}) {
    const auto canceled = Start({.key = "a"}, {.name = &gets_});
    const auto other = Start({.key = "b"}, {.name = &sent_});
    if (is_sent) {
      ASSERT_EQ(Sent(), Requests(Keys{"a", "b"}));
    }
    core_->Cancel(&gets_);
    const auto same_name = Start({.key = "c"}, {.name = &gets_});
    ASSERT_EQ(Sent(), Requests(Keys{"c"}, Keys{"b"}));
    EXPECT_EQ(canceled->status.code(), Code::kCancelled);
    for (const SentRequest& request : sent_)
      Reply(request, Result::kOk, 16, request.key);
    EXPECT_EQ(other->value + same_name->value, "bc");
  }
}

TEST_F(GetBundlerTest, ValueAboveItsLimitIsNotFetched) {
  Ready();
  const auto known = Start({.key = "a"}, {}, 50'000);
  const auto pending = Start({.key = "b"}, {}, 50'000);
  ASSERT_EQ(Sent().size(), 1u);
  Reply(sent_[0], Result::kOk, 0, Bytes({.value_bytes = 50'001}) + Bytes({}));
  fabric_.Reply(
      TakeOne(),
      {.result = Result::kBufferTooSmall, .value_bytes = 50'001, .epoch = 1});
  EXPECT_TRUE(Sent().empty());
  EXPECT_EQ(known->status.code(), Code::kResourceExhausted);
  EXPECT_EQ(pending->status, known->status);
}

TEST_F(GetBundlerTest, PipelineBecomesSeveralBundlesWherePacketsAreCheap) {
  Ready();
  for (int i = 0; i < 40; ++i) Start({.key = std::to_string(i)});
  std::vector<size_t> sizes;
  for (const Keys& keys : Sent()) sizes.push_back(keys.size());
  EXPECT_EQ(sizes, (std::vector<size_t>{16, 16, 8}));
}

TEST_F(GetBundlerTest, LongAndInvalidKeysFailNoOthers) {
  Ready();
  const std::string key(kMaxKeyBytes / 2 - 2, 'k');
  const auto empty = Start({.key = ""});
  const auto too_long = Start({.key = key + key + key});
  for (int i = 0; i < 3; ++i) Start({.key = key});
  EXPECT_EQ(Sent(), Requests(Keys{key, key}, Keys{key}));
  EXPECT_EQ(empty->status.code(), Code::kInvalidArgument);
  EXPECT_EQ(too_long->status.code(), Code::kInvalidArgument);
}

}  // namespace
}  // namespace whale::client::get_bundler_test
