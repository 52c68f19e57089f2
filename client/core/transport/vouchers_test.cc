// When the client asks for vouchers and shows them, and where it reads if a
// server can give it none.
#include "proto/vouchers.h"

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "client/testing/core_fixture.h"
#include "proto/load_hints.h"

namespace whale::client::vouchers_test {
namespace {

using wire::RequestType;
using wire::Result;

constexpr uint64_t kKernel = 42;
constexpr uint64_t kVoucher = 7;
constexpr int64_t kLengthNs = 40 * kMs;

class VouchersTest : public CoreTest {
 protected:
  void Start(const CoreOptions& options = {.kernel = kKernel}) {
    StartCore(options);
    for (const uint32_t id : {1, 2, 3})
      fabric_.server(id).hello.features |= wire::kGivesVouchers;
    SetEpoch(1);
    GiveTicket();
  }
  // Server `local` runs on the client's kernel, and the others are so far away.
  void StartOverTcp(uint32_t local, int64_t round_trip_ns) {
    fabric_.is_costly = true;
    local_ = {local};
    Start();
    for (const uint32_t id : {1, 2, 3})
      fabric_.server(id).further_ns = id == local ? 0 : round_trip_ns;
  }
  void SetEpoch(uint64_t epoch) {
    proto::ClusterMap map = MakeMap(epoch, epoch);
    map.mutable_shards(0)->set_peer_lease_us(50'000);
    core_->OnMap(map);
  }
  void Grant(const SentRequest& request) {
    wire::Reply reply = {};
    reply.epoch = request.header.epoch;
    if (local_.contains(request.server)) {
      reply.detail = static_cast<uint32_t>(wire::NoVoucher::kSameKernel);
    } else if (is_virtual_) {
      reply.detail = static_cast<uint32_t>(wire::NoVoucher::kConfirmsAll);
    } else {
      reply.version = kVoucher;
      reply.lsn = kLengthNs;
    }
    fabric_.Reply(request, reply);
    Run();
  }
  // Returns the read's request, which has got its reply.
  SentRequest Read(const Operation& operation = {.key = "key"}) {
    Submit(operation);
    SentRequest read;
    for (const SentRequest& request : Take()) {
      if (request.header.type == RequestType::kVoucher) {
        ++requests_;
        asked_ = request;
        if (grants_) Grant(request);
      } else {
        read = request;
        Reply(request, Result::kOk, 16, value_);
      }
    }
    return read;
  }
  uint64_t Shown() { return Read().header.request; }
  void ReadUntilItAsks() {
    for (int i = 0; i < 3; ++i) EXPECT_EQ(Shown(), 0U);
    ASSERT_EQ(requests_, 1);
  }
  std::map<uint32_t, int> ServersOfLaterReads() {
    std::map<uint32_t, int> servers;
    for (int i = 0; i < 200; ++i) Read();
    for (int i = 0; i < 100; ++i) ++servers[Read().server];
    return servers;
  }

  std::set<uint32_t> local_;
  std::string value_ = "value";
  bool grants_ = true;
  bool is_virtual_ = false;
  int requests_ = 0;
  SentRequest asked_;
};

TEST_F(VouchersTest, BusyReaderAlwaysHasOneAndAsksThreeTimesInALease) {
  Start();
  ReadUntilItAsks();
  EXPECT_EQ(asked_.header.argument, kKernel);
  for (int ms = 0; ms < 510; ++ms) {
    clock_.Advance(kMs);
    EXPECT_EQ(Shown(), kVoucher) << ms;
  }
  EXPECT_EQ(requests_, 30);
}

TEST_F(VouchersTest, RareReadsStaleReadsAndProbesAskForNone) {
  Start();
  for (int i = 0; i < 5; ++i) {
    Read();
    clock_.Advance(25 * kMs);
  }
  for (int i = 0; i < 5; ++i) {
    Read({.key = "key", .read_level = ReadLevel::kStale});
    Read({.key = "whale-gateway-probe:1"});
  }
  EXPECT_EQ(requests_, 0);
}

TEST_F(VouchersTest, NoneIsAskedOfAnOldServerOrForAnUnknownKernel) {
  Start({});
  for (int i = 0; i < 5; ++i) Read();
  Start();
  fabric_.server(1).hello.features &= ~wire::kGivesVouchers;
  for (int i = 0; i < 5; ++i) Read();
  EXPECT_EQ(requests_, 0);
}

TEST_F(VouchersTest, CountsFromTheSendingOfItsRequest) {
  Start();
  grants_ = false;
  ReadUntilItAsks();
  clock_.Advance(kLengthNs - 1);
  Grant(asked_);
  EXPECT_EQ(Shown(), kVoucher);
  clock_.Advance(1);
  EXPECT_EQ(Shown(), 0U);
}

TEST_F(VouchersTest, ReadThatASlowCallbackBeginsShowsNoExpiredOne) {
  Start();
  ReadUntilItAsks();
  core_->Submit({.key = "key"}, [this](const OperationResult&) {
    clock_.Advance(kLengthNs);
    core_->Submit({.key = "later"}, [](const OperationResult&) {});
  });
  Run();
  Reply(TakeOne(), Result::kOk, 16, "value");
  const SentRequest later = TakeOne();
  EXPECT_EQ(later.key, "later");
  EXPECT_EQ(later.header.request, 0U);
}

TEST_F(VouchersTest, EndsWithItsEpoch) {
  Start();
  ReadUntilItAsks();
  SetEpoch(2);
  grants_ = false;
  requests_ = 0;
  ReadUntilItAsks();
  SetEpoch(3);
  Grant(asked_);
  EXPECT_EQ(Shown(), 0U);
}

TEST_F(VouchersTest, EndsWithItsConnection) {
  Start();
  ReadUntilItAsks();
  fabric_.Disconnect(1);
  Run();
  Get("key");
  const int64_t lost_ns = clock_.NowNs();
  EXPECT_EQ(TakeRetry().header.request, 0U);
  EXPECT_LT(clock_.NowNs() - lost_ns, kLengthNs);
}

TEST_F(VouchersTest, ServerThatGivesNoneIsAskedOnceInEachEpoch) {
  local_ = {1};
  Start();
  for (const int epoch : {1, 2}) {
    SetEpoch(epoch);
    for (int i = 0; i < 100; ++i) {
      clock_.Advance(kMs);
      EXPECT_EQ(Shown(), 0U);
    }
    EXPECT_EQ(requests_, epoch);
  }
}

TEST_F(VouchersTest, ClientAvoidsTheMemberOnItsKernel) {
  for (const uint32_t local : {1, 2, 3}) {
    for (const int64_t round_trip_ns : {int64_t{0}, 2 * kMs}) {
      StartOverTcp(local, round_trip_ns);
      const std::map<uint32_t, int> servers = ServersOfLaterReads();
      EXPECT_EQ(servers.size(), 1U) << local << " " << round_trip_ns;
      EXPECT_FALSE(servers.contains(local)) << local << " " << round_trip_ns;
    }
  }
}

TEST_F(VouchersTest, ConfirmedReadsGoToThePrimaryUnlessItIsSaturated) {
  fabric_.is_costly = is_virtual_ = true;
  std::set<uint32_t> hints;  // that have sent a client to its home
  for (uint64_t seed = 1; seed <= 16; ++seed) {
    Start({.seed = seed, .kernel = kKernel});
    EXPECT_EQ(ServersOfLaterReads()[1], 100);
    Submit({.key = "key"});
    wire::Reply busy = {};
    busy.epoch = 1;
    busy.detail = seed % 2 == 0 ? wire::kBusyWithGets : wire::kCoreIsCrowded;
    fabric_.Reply(TakeOne(), busy);
    Run();
    if (!ServersOfLaterReads().contains(1)) hints.insert(busy.detail);
  }
  EXPECT_EQ(hints.size(), 2U);
}

TEST_F(VouchersTest, ConfirmedReadsStayInTheClientsZone) {
  fabric_.is_costly = is_virtual_ = true;
  for (const uint32_t near : {1, 2, 3}) {
    Start();
    for (const uint32_t id : {1, 2, 3})
      fabric_.server(id).further_ns = id == near ? 0 : 2 * kMs;
    EXPECT_EQ(ServersOfLaterReads()[near], 100) << near;
  }
}

TEST_F(VouchersTest, LargeValuesStayInTheClientsZone) {
  value_.assign(2000, 'v');
  for (const uint32_t local : {1, 3}) {
    StartOverTcp(local, 2 * kMs);
    EXPECT_EQ(ServersOfLaterReads()[local], 100) << local;
  }
}

TEST_F(VouchersTest, ClientStaysAtThePrimaryIfItWasToldTo) {
  fabric_.is_costly = true;
  local_ = {1};
  Start({.primary_reads = true, .kernel = kKernel});
  EXPECT_EQ(ServersOfLaterReads()[1], 100);
}

}  // namespace
}  // namespace whale::client::vouchers_test
