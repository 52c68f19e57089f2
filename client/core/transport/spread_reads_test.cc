// Which replica a default get goes to while its primary is busy.
#include <map>
#include <string>

#include "client/testing/core_fixture.h"
#include "proto/load_hints.h"

namespace whale::client::spread_reads_test {
namespace {

constexpr uint64_t kExpiresMs = 1'800'000'000'000;

using Counts = std::map<uint32_t, int>;  // by server

class SpreadReadsTest : public CoreTest {
 protected:
  void Start(const CoreOptions& options = {}) {
    StartCore(options);
    core_->OnMap(MakeMap(1, 1));
    GiveTicket();
  }
  void StartSpreading() {
    Start();
    hints_[1] = wire::kBusyWithGets;
    Serve(10);
  }
  // One at a time, as a blocking client does.
  Counts Serve(int gets, const Operation& get = {.key = "key"}) {
    Counts counts;
    for (int i = 0; i < gets; ++i) {
      const auto outcome = Submit(get);
      const SentRequest request = TakeOne();
      clock_.Advance(10'000 + further_ns_[request.server]);
      wire::Reply reply{};
      reply.epoch = request.header.epoch;
      reply.version = 16;
      reply.lifetime_ms = 1000;
      wire::SetExpiresAt(kExpiresMs, &reply);
      reply.detail |= hints_[request.server];
      fabric_.Reply(request, reply);
      Run();
      EXPECT_TRUE(outcome->has_value() && (*outcome)->status.ok() &&
                  (*outcome)->expires_ms == kExpiresMs);
      ++counts[request.server];
    }
    return counts;
  }
  bool IsSpare(uint32_t server) {
    return (fabric_.server(server).last_caller.features & wire::kIsSpare) != 0;
  }

  std::map<uint32_t, uint32_t> hints_;
  std::map<uint32_t, int64_t> further_ns_;
};

TEST_F(SpreadReadsTest, GetsTakeTurnsOnlyWhileThePrimaryIsBusy) {
  Start();
  EXPECT_EQ(Serve(100), (Counts{{1, 100}}));
  EXPECT_EQ(fabric_.server(2).connects + fabric_.server(3).connects, 0U);
  hints_[1] = wire::kBusyWithGets;
  Serve(10);
  EXPECT_EQ(Serve(30), (Counts{{1, 10}, {2, 10}, {3, 10}}));
  EXPECT_EQ(Serve(9, {.key = "key", .read_level = ReadLevel::kSession}),
            (Counts{{1, 9}}));
  hints_[1] = 0;
  Serve(1024);
  EXPECT_EQ(Serve(30), (Counts{{1, 30}}));
}

TEST_F(SpreadReadsTest, OptionAsksForNoHints) {
  for (const bool primary_reads : {false, true}) {
    Start({.primary_reads = primary_reads});
    Serve(1);
    EXPECT_EQ(fabric_.server(1).last_caller.features & wire::kSpreadsGets,
              primary_reads ? 0 : wire::kSpreadsGets);
  }
}

TEST_F(SpreadReadsTest, SlowOrCrowdedBackupIsAvoidedForAWhile) {
  StartSpreading();
  further_ns_[2] = 200'000;
  hints_[3] = wire::kCoreIsCrowded;
  Serve(10);
  EXPECT_EQ(Serve(30), (Counts{{1, 30}}));
  further_ns_[2] = hints_[3] = 0;
  Advance(3 * kSecond);
  EXPECT_EQ(Serve(30), (Counts{{1, 10}, {2, 10}, {3, 10}}));
}

TEST_F(SpreadReadsTest, LostSpareConnectionDelaysNoOperationThatNeedsOne) {
  StartSpreading();
  EXPECT_FALSE(IsSpare(1));
  EXPECT_TRUE(IsSpare(2));
  const int maps_asked = maps_.maps_asked;
  fabric_.Disconnect(2);
  Run();
  EXPECT_EQ(Serve(30), (Counts{{1, 15}, {3, 15}}));
  EXPECT_EQ(maps_.maps_asked, maps_asked);
  EXPECT_EQ(Serve(1, {.key = "key", .replica = 2}), (Counts{{2, 1}}));
  EXPECT_FALSE(IsSpare(2));
}

TEST_F(SpreadReadsTest, SpareConnectionGivesWayAtTheClientsOwnLimit) {
  fabric_.connection_limit = 2;
  fabric_.server(3).accepts = false;
  StartSpreading();
  ASSERT_TRUE(fabric_.IsConnected(2));
  fabric_.server(3).accepts = true;
  EXPECT_EQ(Serve(1, {.key = "key", .replica = 3}), (Counts{{3, 1}}));
  EXPECT_TRUE(fabric_.IsConnected(1));
  EXPECT_FALSE(fabric_.IsConnected(2));
}

}  // namespace
}  // namespace whale::client::spread_reads_test
