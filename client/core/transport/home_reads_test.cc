// Which replica a default get goes to where packets are costly.
#include <map>
#include <set>
#include <string>
#include <vector>

#include "client/testing/core_fixture.h"
#include "client/testing/get_calls.h"
#include "common/version.h"
#include "proto/get_bundle.h"
#include "proto/load_hints.h"
#include "proto/long_messages.h"

namespace whale::client::home_reads_test {
namespace {

using wire::Result;

constexpr uint32_t kPrimary = 1;
constexpr uint32_t kHome = 3;

class HomeReadsTest : public CoreTest {
 protected:
  HomeReadsTest() { fabric_.is_costly = true; }

  // Server 3 is on the client's machine.
  void Start(CoreOptions options = {}) {
    options.own_ips = {"127.0.0.1", "10.0.0.3"};
    StartCore(options);
    proto::ClusterMap map = MakeMap(1, 1);
    map.set_cluster_version(version_);
    for (uint32_t server = 1; server <= 3; ++server)
      fabric_.server(server).hello.version = version_;
    map.mutable_servers(kHome - 1)->set_fabric_ip("10.0.0.3");
    core_->OnMap(map);
    GiveTicket();
  }
  void StartAtHome() {
    Start();
    ASSERT_EQ(ServerAfter(60), kHome);
  }
  // Returns the server that was asked, and has replied.
  uint32_t Serve(const Operation& operation = {.key = "key"},
                 const std::string& value = "value") {
    const auto outcome = Submit(operation);
    const SentRequest request = TakeOne();
    clock_.Advance(reply_ns_[request.server]);
    Reply(request, Result::kOk, 16,
          operation.type == OperationType::kGet ? value : "");
    EXPECT_TRUE(outcome->has_value() && (*outcome)->status.ok());
    return request.server;
  }
  uint32_t ServerAfter(int gets) {
    for (int i = 0; i < gets; ++i) Serve();
    return Serve();
  }
  // Of 1000 operations.
  int GetsAtHomeWithOneWriteIn(int period) {
    int count = 0;
    for (int i = 0; i < 1000; ++i) {
      if (i % period == 0) {
        Serve({.type = OperationType::kPut, .key = "other", .value = "v"});
      } else if (Serve() == kHome) {
        ++count;
      }
    }
    return count;
  }
  int GetsAtHomeOf(int gets) {
    int count = 0;
    for (int i = 0; i < gets; ++i) count += Serve() == kHome ? 1 : 0;
    return count;
  }

  bool IsSpare(uint32_t server) {
    return (fabric_.server(server).last_caller.features & wire::kIsSpare) != 0;
  }

  std::map<uint32_t, int64_t> reply_ns_;  // by server
  uint32_t version_ = kReleaseVersions.newest;
};

TEST_F(HomeReadsTest, FewGetsOpenNoFurtherConnection) {
  Start();
  EXPECT_EQ(ServerAfter(10), kPrimary);
  EXPECT_EQ(fabric_.server(kHome).connects, 0u);
}

TEST_F(HomeReadsTest, ConnectionToTheHomeIsSpare) {
  StartAtHome();
  EXPECT_TRUE(IsSpare(kHome));
  EXPECT_FALSE(IsSpare(kPrimary));
}

TEST_F(HomeReadsTest, ReaderPrefersItsOwnMachine) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    Start({.seed = seed});
    EXPECT_EQ(ServerAfter(60), kHome);
  }
}

TEST_F(HomeReadsTest, OptionOrCheapPacketsKeepGetsAtThePrimary) {
  Start({.primary_reads = true});
  EXPECT_EQ(ServerAfter(100), kPrimary);
  fabric_.is_costly = false;
  Start();
  EXPECT_EQ(ServerAfter(100), kPrimary);
}

TEST_F(HomeReadsTest, OnlyPlainLinearizableGetsWithTimeToSpareMove) {
  StartAtHome();
  EXPECT_EQ(Serve({.key = "key", .read_level = ReadLevel::kSession}), kPrimary);
  EXPECT_EQ(Serve({.key = "key", .read_level = ReadLevel::kStale}), kPrimary);
  EXPECT_EQ(Serve({.key = "key", .replica = 2}), 2u);
  EXPECT_EQ(Serve({.key = "key", .timeout_ns = 20 * kMs}), kPrimary);
  std::set<uint32_t> servers;
  for (int i = 0; i < 6; ++i) {
    servers.insert(Serve({.key = "key", .any_replica = true}));
  }
  EXPECT_EQ(servers.size(), 3u);
}

// Transactions and the gateway take equal watermarks for a snapshot.
TEST_F(HomeReadsTest, HomeOfVersion21GetsOnlyBundles) {
  version_ = kVersion22 - 1;
  Start();
  EXPECT_EQ(GetsAtHomeOf(100), 0);
  GetCalls gets;
  uint32_t server = 0;
  for (int i = 0; i < 2; ++i) {  // the first bundle opens the connection
    for (const char* key : {"a", "b"})
      gets.Start(core_.get(), {.key = key}, [](OperationResult&&) {});
    Run();
    const SentRequest bundle = TakeOne();
    server = bundle.server;
    const wire::BundleEntry absent{.kind = wire::BundleEntry::kAbsent};
    const std::string entry(reinterpret_cast<const char*>(&absent),
                            sizeof(absent));
    Reply(bundle, Result::kOk, 0, entry + entry);
  }
  EXPECT_EQ(server, kHome);
  EXPECT_EQ(GetsAtHomeOf(100), 0);
}

TEST_F(HomeReadsTest, KeyThatWasWrittenLastIsReadAtThePrimary) {
  StartAtHome();
  Serve({.type = OperationType::kPut, .key = "key", .value = "v"});
  EXPECT_EQ(Serve(), kPrimary);
  EXPECT_EQ(Serve({.key = "other"}), kHome);
}

TEST_F(HomeReadsTest, WriterStaysAtThePrimary) {
  Start();
  EXPECT_EQ(GetsAtHomeWithOneWriteIn(2), 0);
  EXPECT_GT(GetsAtHomeWithOneWriteIn(20), 850);
}

TEST_F(HomeReadsTest, PipelineOfLargeValuesUsesThePrimaries) {
  StartAtHome();
  const std::string value(wire::kMaxLongValueBytes, 'v');
  for (int i = 0; i < 30; ++i) EXPECT_EQ(Serve({.key = "key"}, value), kHome);
  for (int i = 0; i < 8; ++i) Get("key");
  EXPECT_EQ(Take().back().server, kPrimary);
}

TEST_F(HomeReadsTest, FarReplicaIsNoHome) {
  Start();
  Serve();
  fabric_.round_trip_ns = kMs;  // of connections from here on
  EXPECT_EQ(ServerAfter(100), kPrimary);
}

TEST_F(HomeReadsTest, HomeIsAvoidedWhileItIsSlow) {
  reply_ns_ = {{kPrimary, kMs / 10}, {kHome, kMs / 10}};
  StartAtHome();
  reply_ns_[kHome] = kMs;
  EXPECT_LT(GetsAtHomeOf(5000), 75);
  reply_ns_[kHome] = kMs / 10;
  Advance(kSecond);
  EXPECT_EQ(GetsAtHomeOf(100), 100);
}

TEST_F(HomeReadsTest, SlowHomeIsKeptOnlyWhileThePrimaryIsSlowToo) {
  reply_ns_ = {{kPrimary, kMs}, {kHome, kMs}};
  StartAtHome();
  EXPECT_GT(GetsAtHomeOf(1000), 995);
  reply_ns_[kPrimary] = kMs / 10;
  EXPECT_LT(GetsAtHomeOf(10000), 2500);
}

TEST_F(HomeReadsTest, RefusalMovesGetsToThePrimaryForAWhile) {
  StartAtHome();
  for (const Result refusal :
       {Result::kUnavailable, Result::kNotServing, Result::kWrongEpoch,
        Result::kResourceExhausted, Result::kDataLoss, Result::kInvalid,
        Result::kForbidden, Result::kMoved}) {
    const auto outcome = Get("key");
    const SentRequest first = TakeOne();
    ASSERT_EQ(first.server, kHome);
    Reply(first, refusal);
    const SentRequest second = TakeOne();
    ASSERT_EQ(second.server, kPrimary);
    Reply(second, Result::kOk, 16, "value");
    ASSERT_TRUE(outcome->has_value());
    EXPECT_EQ((*outcome)->value, "value");
    EXPECT_EQ(Serve(), kPrimary);
    Advance(100 * kMs);
    EXPECT_EQ(Serve(), kHome);
  }
}

TEST_F(HomeReadsTest, SilentHomeIsAvoidedUntilItReplies) {
  StartAtHome();
  const auto outcome = Get("key");
  const SentRequest first = TakeOne();
  EXPECT_LE(core_->NextDeadlineNs(), clock_.NowNs() + 10 * kMs);
  Advance(10 * kMs);
  const SentRequest second = TakeOne();
  ASSERT_EQ(second.server, kPrimary);
  Advance(kSecond);
  EXPECT_EQ(Serve(), kPrimary);
  Reply(first, Result::kOk, 8, "late");
  EXPECT_FALSE(outcome->has_value());
  Reply(second, Result::kNotFound);
  EXPECT_TRUE(absl::IsNotFound((*outcome)->status));
  EXPECT_EQ(Serve(), kHome);
}

TEST_F(HomeReadsTest, ArrivingBytesExcuseOnlyAGetThatNoLaterOneHasPassed) {
  StartAtHome();
  fabric_.server(kHome).quiet_ns = 0;
  Get("key");
  ASSERT_EQ(TakeOne().server, kHome);
  Advance(50 * kMs);
  EXPECT_TRUE(Take().empty());
  EXPECT_EQ(Serve(), kHome);
  Advance(10 * kMs);
  EXPECT_EQ(TakeOne().server, kPrimary);
}

TEST_F(HomeReadsTest, LostConnectionMovesAGetAtOnce) {
  StartAtHome();
  Get("key");
  ASSERT_EQ(TakeOne().server, kHome);
  fabric_.Disconnect(kHome);
  Run();
  EXPECT_EQ(TakeOne().server, kPrimary);
}

TEST_F(HomeReadsTest, NoGetWaitsForAHomeThatDoesNotAccept) {
  Start();
  fabric_.server(kHome).is_backlogged = true;
  EXPECT_EQ(ServerAfter(100), kPrimary);
  EXPECT_EQ(fabric_.server(kHome).connects, 1u);
}

TEST_F(HomeReadsTest, ClientsSpreadOverMoreServersThanReplicas) {
  constexpr uint32_t kServers = 6;
  constexpr int kClients = 120;
  proto::ClusterMap map = MakeMap(1, 1, {}, kServers);
  for (uint32_t id = 1; id <= kServers; ++id) {
    if (id > 3) {
      fabric_.AddServer(id, 100 + id, kCredits, kUuid);
      proto::ServerEntry* const server = map.add_servers();
      server->set_server_id(id);
      server->set_incarnation(100 + id);
      server->set_fabric_address(FakeFabric::AddressOf(id));
    }
    proto::ShardEntry* const shard = map.mutable_shards(id - 1);
    shard->set_active(true);
    for (uint32_t i = 0; i < 3; ++i)
      shard->add_members((id + i) % kServers + 1);
  }
  std::map<uint32_t, int> gets;
  for (uint64_t seed = 1; seed <= kClients; ++seed) {
    StartCore({.seed = seed});
    core_->OnMap(map);
    GiveTicket();
    for (int i = 0; i < 100; ++i) {
      const uint32_t server = Serve({.key = std::to_string(seed * 100 + i)});
      if (i >= 70) ++gets[server];
    }
    EXPECT_GT(core_->gets_at_backups(), 0u);
  }
  for (uint32_t id = 1; id <= kServers; ++id) {
    EXPECT_NEAR(gets[id], kClients * 30.0 / kServers,
                kClients * 10.0 / kServers);
  }
}

constexpr uint32_t kNear = 2;

// The home and the primary are in other zones.
class NearReadsTest : public HomeReadsTest {
 protected:
  static constexpr int64_t kFarNs = 3 * kMs / 2;

  void StartNear(const CoreOptions& options = {}) {
    for (const uint32_t server : {kPrimary, kHome})
      reply_ns_[server] = fabric_.server(server).further_ns = kFarNs;
    reply_ns_[kNear] = kMs / 10;
    Start(options);
    ServerAfter(2);
  }
  int NearGetsOf(int gets) {
    int count = 0;
    for (int i = 0; i < gets; ++i) count += Serve() == kNear ? 1 : 0;
    return count;
  }
  // Each takes so much longer than a small one from that server. Small gets lie
  // between them.
  int LargeNearGetsOf(int gets, int64_t near_ns, int64_t primary_ns) {
    const std::string value(wire::kMaxLongValueBytes, 'v');
    const std::map<uint32_t, int64_t> small_ns = reply_ns_;
    int count = 0;
    for (int i = 0; i < gets; ++i) {
      for (auto& [server, reply_ns] : reply_ns_)
        reply_ns += server == kNear ? near_ns : primary_ns;
      count += Serve({.key = "key"}, value) == kNear ? 1 : 0;
      reply_ns_ = small_ns;
      ServerAfter(2);
    }
    return count;
  }
  // Starts gets whose values need the buffer, and returns their second
  // requests.
  std::vector<SentRequest> AskForMebibytes(int gets) {
    for (int i = 0; i < gets; ++i) Get("key");
    for (const SentRequest& first : Take()) {
      wire::Reply reply{.result = Result::kBufferTooSmall};
      reply.epoch = first.header.epoch;
      reply.value_bytes = 1 << 20;
      fabric_.Reply(first, reply);
    }
    Run();
    return Take();
  }
};

TEST_F(NearReadsTest, NewClientThatWritesReadsInItsZone) {
  StartNear();
  for (int i = 0; i < 100; ++i) {
    ASSERT_EQ(Serve({.type = OperationType::kPut, .key = "key"}), kPrimary);
    ASSERT_EQ(Serve(), kNear);
  }
}

TEST_F(NearReadsTest, BackupOfVersion21IsAskedToFetchNothing) {
  version_ = kVersion22 - 1;
  StartNear();
  Get("key");
  const SentRequest get = TakeOne();
  EXPECT_EQ(get.server, kNear);
  EXPECT_EQ(get.header.flags, wire::kAtOnce);
}

TEST_F(NearReadsTest, OptionKeepsGetsAtThePrimary) {
  StartNear({.primary_reads = true});
  EXPECT_EQ(ServerAfter(100), kPrimary);
  EXPECT_EQ(fabric_.server(kNear).connects, 0u);
}

TEST_F(NearReadsTest, OnlyThePendingKeyGoesToThePrimary) {
  StartNear();
  Get("key");
  Reply(TakeOne(), Result::kNotServing);
  EXPECT_EQ(TakeOne().server, kPrimary);
  EXPECT_EQ(Serve(), kNear);
}

TEST_F(NearReadsTest, LargeValueStaysInTheZoneAndIsGivenTime) {
  StartNear();
  EXPECT_EQ(AskForMebibytes(1).at(0).server, kNear);
  Advance(15 * kMs);
  EXPECT_TRUE(Take().empty());
  Advance(15 * kMs);
  EXPECT_EQ(TakeOne().server, kPrimary);
  EXPECT_TRUE(fabric_.IsConnected(kNear));
}

TEST_F(NearReadsTest, SilenceCountsFromTheLastByte) {
  StartNear();
  ASSERT_EQ(AskForMebibytes(1).at(0).server, kNear);
  fabric_.server(kNear).quiet_ns = 0;
  Advance(kSecond);
  EXPECT_TRUE(Take().empty());
  fabric_.server(kNear).quiet_ns = 15 * kMs;
  Advance(15 * kMs);
  EXPECT_EQ(TakeOne().server, kPrimary);
}

TEST_F(NearReadsTest, TrickleLeavesThePrimaryHalfOfTheTimeout) {
  StartNear();
  fabric_.server(kNear).quiet_ns = 0;
  Get("key", 2 * kSecond);
  ASSERT_EQ(TakeOne().server, kNear);
  Advance(kSecond - kMs);
  EXPECT_TRUE(Take().empty());
  Advance(kMs);
  EXPECT_EQ(TakeOne().server, kPrimary);
}

TEST_F(NearReadsTest, TrickleIsAwaitedWithAnInfiniteTimeout) {
  StartNear();
  fabric_.server(kNear).quiet_ns = 0;
  Get("key", INT64_MAX);
  ASSERT_EQ(TakeOne().server, kNear);
  Advance(kSecond);
  EXPECT_TRUE(Take().empty());
}

TEST_F(NearReadsTest, GetsThatWaitForTheBufferStayInTheZone) {
  StartNear({.buffer_bytes = 4 << 20});
  const std::vector<SentRequest> first = AskForMebibytes(6);
  ASSERT_EQ(first.size(), 4u);
  for (const SentRequest& request : first) {
    EXPECT_EQ(request.server, kNear);
    Reply(request, Result::kNotFound);
  }
  const std::vector<SentRequest> rest = Take();
  ASSERT_EQ(rest.size(), 2u);
  for (const SentRequest& request : rest) EXPECT_EQ(request.server, kNear);
}

TEST_F(NearReadsTest, StoppedBackupDoesNotKeepTheBuffer) {
  StartNear({.buffer_bytes = 4 << 20});
  ASSERT_EQ(AskForMebibytes(6).size(), 4u);
  Advance(30 * kMs);
  const std::vector<SentRequest> again = Take();
  ASSERT_EQ(again.size(), 4u);
  for (const SentRequest& request : again) EXPECT_EQ(request.server, kPrimary);
}

TEST_F(NearReadsTest, LargeValuesStayIfTheClientsLinkIsSlow) {
  StartNear();
  EXPECT_GT(LargeNearGetsOf(3000, 8 * kMs, 8 * kMs), 2950);
}

TEST_F(NearReadsTest, LargeValuesLeaveWhileTheBackupsLinkIsSlow) {
  StartNear();
  LargeNearGetsOf(100, kMs, kMs);
  EXPECT_LT(LargeNearGetsOf(3000, 8 * kMs, kMs), 150);
  EXPECT_GT(LargeNearGetsOf(3000, kMs, kMs), 2400);
}

TEST_F(NearReadsTest, QueueSendsGetsToOtherZonesWhileItLasts) {
  StartNear();
  reply_ns_[kNear] = kMs;
  EXPECT_LT(NearGetsOf(2000), 150);
  reply_ns_[kNear] = kMs / 10;
  EXPECT_GT(NearGetsOf(2000), 1900);
}

TEST_F(NearReadsTest, GetsStayIfAllRepliesAreLate) {
  StartNear();
  for (auto& [server, reply_ns] : reply_ns_) reply_ns += kMs;
  EXPECT_GT(NearGetsOf(2000), 1900);
}

TEST_F(NearReadsTest, OnlyThePrimarysConnectionIsNeeded) {
  StartNear();
  ASSERT_EQ(ServerAfter(10), kNear);
  EXPECT_FALSE(IsSpare(kPrimary));
  EXPECT_TRUE(IsSpare(kNear));
  EXPECT_TRUE(IsSpare(kHome));
}

TEST_F(NearReadsTest, GetsReturnSoonAfterALostConnection) {
  StartNear();
  fabric_.Disconnect(kNear);
  Run();
  EXPECT_GT(NearGetsOf(200), 100);
}

TEST_F(NearReadsTest, FullServerIsAskedAgainOnlyAfterAPause) {
  StartNear();
  ASSERT_EQ(ServerAfter(10), kNear);
  fabric_.server(kNear).is_full = true;
  fabric_.Disconnect(kNear);
  Run();
  EXPECT_EQ(NearGetsOf(2000), 0);
  EXPECT_EQ(fabric_.server(kNear).connects, 2u);
  fabric_.server(kNear).is_full = false;
  Advance(10 * kSecond);
  EXPECT_GT(NearGetsOf(200), 100);
}

TEST_F(NearReadsTest, MemberThatWasCongestedAtFirstIsFound) {
  // A backup, and then the primary, whose gets a backup takes at first.
  for (const uint32_t congested : {kNear, kPrimary}) {
    for (const uint32_t server : {kPrimary, kNear, kHome})
      reply_ns_[server] = fabric_.server(server).further_ns = kFarNs;
    fabric_.server(congested).further_ns = 3 * kFarNs;
    Start();
    ASSERT_NE(ServerAfter(100), congested);
    // TCP notices the change only when something is sent.
    answer_sessions_ = false;
    int tickets = 0;
    uint32_t server = 0;
    for (int i = 0; i < 150; ++i) {
      Advance(100 * kMs);
      Get("key");
      for (const SentRequest& request : Take()) {
        const bool is_get = request.header.type == wire::RequestType::kGet;
        is_get ? server = request.server : ++tickets;
        if (request.server == congested)
          fabric_.server(congested).further_ns = kMs / 10;
        Reply(request, Result::kOk);
      }
    }
    answer_sessions_ = true;
    EXPECT_EQ(server, congested);
    EXPECT_LE(tickets, 9);
  }
}

TEST_F(NearReadsTest, AskingForANearBackupFindsItWithoutGets) {
  for (const uint32_t server : {kPrimary, kHome})
    fabric_.server(server).further_ns = kFarNs;
  for (const bool primary_reads : {true, false}) {
    Start({.primary_reads = primary_reads});
    Serve({.type = OperationType::kPut, .key = "key"});
    EXPECT_FALSE(core_->HasNearBackup("key"));
    Run();
    core_->HasNearBackup("key");
    Run();
    EXPECT_EQ(core_->HasNearBackup("key"), !primary_reads);
  }
}

}  // namespace
}  // namespace whale::client::home_reads_test
