// What the core sends for a scan, and what it makes of refusals.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/testing/core_fixture.h"
#include "client/testing/scan_pages.h"
#include "common/units.h"

namespace whale::client::scans_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using wire::Result;

constexpr HashRange kAll{.first = 0, .last = UINT64_MAX};

class ScansTest : public CoreTest {
 protected:
  using Scanned = absl::StatusOr<ScanResult>;

  void Connect() {
    fabric_.server(1).hello.credits = 256;
    Ready();
  }
  // The result is kUnknown until the scan has ended.
  std::shared_ptr<Scanned> Scan(const ScanOptions& options = {},
                                int64_t timeout_ns = kSecond) {
    auto scanned = std::make_shared<Scanned>();
    core_->Scan(options, timeout_ns,
                [scanned](Scanned&& result) { *scanned = std::move(result); });
    Run();
    return scanned;
  }
  void Refuse(const SentRequest& request, Result result, wire::Reason reason) {
    fabric_.Reply(request, {.result = result,
                            .epoch = request.header.epoch,
                            .detail = static_cast<uint32_t>(reason)});
    Run();
  }
  void End(const SentRequest& request,
           const std::vector<ScanEntry>& entries = {}) {
    Reply(request, Result::kOk, 0, ScanPageOf(kAll, entries, wire::kScanEnded));
  }
};

TEST_F(ScansTest, InvertedRangeIsAnErrorAndAnEmptyOneIsNot) {
  Connect();
  EXPECT_THAT(Scan({.start = "b", .end = "a"})->status().ToString(),
              HasSubstr("is before its start"));
  EXPECT_TRUE(absl::IsInvalidArgument(
      Scan({.end = std::string(kMaxKeyBytes + 1, 'e')})->status()));
  EXPECT_TRUE(Scan({.start = "a", .end = "a"})->ok());
  EXPECT_TRUE(Scan({.start = "b", .prefix = "a"})->ok());
  EXPECT_TRUE(Take().empty());
}

TEST_F(ScansTest, TimeoutSaysHowFarTheSortingIs) {
  Connect();
  const auto scanned = Scan();
  Refuse(TakeOne(), Result::kUnavailable, wire::SortingAt(10));
  Refuse(TakeRetry(), Result::kUnavailable, wire::SortingAt(42));
  Advance(2 * kSecond);
  EXPECT_TRUE(absl::IsUnavailable(scanned->status()));
  EXPECT_THAT(scanned->status().ToString(), HasSubstr("42 %"));
}

TEST_F(ScansTest, SlowScanReturnsWhatItHasAfterHalfOfItsTime) {
  Connect();
  const auto scanned = Scan({}, kSecond);
  for (const char* key : {"a", "b"}) {
    const SentRequest request = TakeOne();
    Advance(300 * kMs);
    Reply(request, Result::kOk, 0, ScanPageOf(kAll, {{.key = key}}, 0));
  }
  ASSERT_TRUE(scanned->ok());
  EXPECT_THAT(KeysOf(**scanned), ElementsAre("a", "b"));
  EXPECT_EQ((*scanned)->next, std::string("b\0", 2));
  EXPECT_TRUE(Take().empty());
}

TEST_F(ScansTest, SlowScanWithoutEntriesGoesOn) {
  Connect();
  const auto scanned = Scan({}, kSecond);
  const SentRequest request = TakeOne();
  Advance(600 * kMs);
  Reply(request, Result::kOk, 0, ScanPageOf(kAll, {}, 0, "dead"));
  End(TakeOne(), {{.key = "live"}});
  ASSERT_TRUE(scanned->ok());
  EXPECT_THAT(KeysOf(**scanned), ElementsAre("live"));
  EXPECT_EQ((*scanned)->next, "");
}

TEST_F(ScansTest, MemoryLimitFailsAtOnce) {
  Connect();
  const auto scanned = Scan();
  Refuse(TakeOne(), Result::kResourceExhausted, wire::Reason::kScanMemory);
  EXPECT_TRUE(absl::IsResourceExhausted(scanned->status()));
  EXPECT_THAT(scanned->status().ToString(), HasSubstr("--scan-memory-bytes"));
}

TEST_F(ScansTest, FurtherScansWaitInTheClientAndHoldNoGetUp) {
  Connect();
  for (size_t i = 0; i < wire::kMaxJoinedScans + 2; ++i) {
    Scan({.start = std::to_string(i)});
  }
  const auto impatient = Scan({}, 10 * kMs);
  const std::vector<SentRequest> first = Take();
  ASSERT_EQ(first.size(), wire::kMaxJoinedScans);
  Get("key");
  EXPECT_EQ(TakeOne().key, "key");
  Advance(20 * kMs);
  EXPECT_TRUE(absl::IsUnavailable(impatient->status()));
  End(first[0]);
  EXPECT_EQ(TakeOne().key, std::to_string(wire::kMaxJoinedScans));
  fabric_.Disconnect(1);
  for (int i = 0; i < 20; ++i) Advance(10 * kMs);
  EXPECT_EQ(Take().size(), wire::kMaxJoinedScans + 1);  // with the get
}

TEST_F(ScansTest, LongValuesAreFetchedAndKeysThatAreGoneAreDropped) {
  Connect();
  const auto scanned = Scan();
  End(TakeOne(), {{.key = "a", .value_bytes = 3000},
                  {.key = "b", .value = "short"},
                  {.key = "c", .value_bytes = 3000}});
  const std::vector<SentRequest> gets = Take();
  ASSERT_EQ(gets.size(), 2U);
  Reply(gets[0], Result::kNotFound);
  Reply(gets[1], Result::kOk, 99, "newer");
  ASSERT_TRUE(scanned->ok());
  EXPECT_THAT(KeysOf(**scanned), ElementsAre("b", "c"));
  EXPECT_EQ((*scanned)->entries[1].value, "newer");
  EXPECT_EQ((*scanned)->entries[1].version, 99U);
}

// The second page is that of a server from before wire::kWithTtls.
TEST_F(ScansTest, TtlIsUnknownOnlyWhereAServerHasNotToldIt) {
  Connect();
  const auto scanned = Scan();
  const SentRequest first = TakeOne();
  EXPECT_NE(first.header.flags & wire::kWithTtls, 0);
  Reply(first, Result::kOk, 0,
        ScanPageOf(kAll,
                   {{.key = "a", .value = "v", .lifetime = absl::Seconds(7)},
                    {.key = "b"}},
                   wire::kScanHasTtls));
  Reply(TakeOne(), Result::kOk, 0,
        ScanPageOf(kAll, {{.key = "c"}, {.key = "d", .value_bytes = 3000}}, 0));
  Reply(
      TakeOne(), Result::kOk, 0,
      ScanPageOf(kAll, {{.key = "e"}}, wire::kScanHasTtls | wire::kScanEnded));
  Reply(TakeOne(), Result::kOk, 99, "fetched");
  ASSERT_TRUE(scanned->ok());
  std::vector<std::optional<absl::Duration>> ttls;
  for (const ScanEntry& entry : (*scanned)->entries) {
    ttls.push_back(entry.lifetime);
  }
  const absl::Duration stays = absl::InfiniteDuration();
  EXPECT_THAT(ttls,
              ElementsAre(absl::Seconds(7), stays, std::nullopt, stays, stays));
  EXPECT_EQ((*scanned)->entries[0].value, "v");
}

TEST_F(ScansTest, PageFromAheadOfTheMapIsAskedForAgain) {
  Connect();
  const auto scanned = Scan();
  Reply(TakeOne(), Result::kOk, 0,
        ScanPageOf(RangeOf(0, 1, 2), {}, wire::kScanEnded));
  EXPECT_FALSE(scanned->ok());
  End(TakeRetry(), {{.key = "a"}});
  ASSERT_TRUE(scanned->ok());
  EXPECT_THAT(KeysOf(**scanned), ElementsAre("a"));
}

TEST_F(ScansTest, MalformedPageEndsTheConnection) {
  Connect();
  const auto scanned = Scan({.start = "m"});
  End(TakeOne(), {{.key = "a"}});
  EXPECT_FALSE(fabric_.IsConnected(1));
  EXPECT_FALSE(scanned->ok());
}

}  // namespace
}  // namespace whale::client::scans_test
