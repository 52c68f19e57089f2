// Reads of the default policy in whole clusters: what they cost on physical
// hosts, and which wrong clocks make none of them stale.
#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sim/failover/read_probe.h"
#include "sim/network/network_fixture.h"

namespace whale::sim::vouchers_test {
namespace {

class VouchersTest : public NetworkTest {
 protected:
  struct Pauses {
    uint32_t server = 1;
    uint32_t readers_host = 0;
    bool of_server = true;
    bool of_reader = false;
  };

  // Returns true if the reply says that the key is absent.
  bool SeesNoKey(ClientNode* reader, OperationType type, uint32_t server) {
    std::optional<client::OperationResult> got;
    reader->Submit(
        {.type = type,
         .key = "key",
         .replica = type == OperationType::kGet ? server : 0,
         .timeout_ns = 100 * kMillisecond},
        [&got](const client::OperationResult& result) { got = result; });
    while (!got) world_->RunOne(INT64_MAX);
    return absl::IsNotFound(got->status);
  }
  // A busy reader finds no key. The others then exclude its server and write
  // the key, while some machines stand still. Returns true if the reader still
  // finds no key.
  bool IsFooled(const Pauses& pauses,
                OperationType type = OperationType::kGet) {
    EXPECT_TRUE(Serves());
    const auto reader =
        cluster_->AddClient(SpokenVersions(), pauses.readers_host);
    for (int i = 0; i < 20; ++i) {
      EXPECT_TRUE(SeesNoKey(reader.get(), OperationType::kGet, pauses.server));
      EXPECT_TRUE(SeesNoKey(reader.get(), type, pauses.server));
      Run(kMillisecond);
    }
    Cut(reader->node(), {kCoordinatorNode});
    Cut(pauses.server, {1, 2, 3, kCoordinatorNode});
    const int64_t until_ns = world_->now_ns() + 60 * kSecond;
    if (pauses.of_server) ServerOf(pauses.server).PauseWithClockUntil(until_ns);
    if (pauses.of_reader) reader->PauseWithClockUntil(until_ns);
    AwaitExclusion(pauses.server);
    EXPECT_TRUE(
        Call({.type = OperationType::kPut, .key = "key", .value = "new"})
            .status.ok());
    ServerOf(pauses.server).Resume();
    reader->Resume();
    return SeesNoKey(reader.get(), type, pauses.server);
  }
  // Each of the clients gets a key every 5 ms, for a second.
  void ReadSlowly(const std::vector<std::shared_ptr<ClientNode>>& clients) {
    for (int round = 0; round < 200; ++round) {
      for (const auto& client : clients) {
        client->Submit({.key = "served"},
                       [](const client::OperationResult& got) {
                         EXPECT_EQ(got.value, "v");
                       });
        Run(5 * kMillisecond / static_cast<int64_t>(clients.size()));
      }
    }
  }
};

TEST_F(VouchersTest, OneStoppedMachineFoolsNoReader) {
  for (const bool is_fast : {true, false}) {
    for (const uint32_t server : {1, 3}) {
      for (const Pauses& pauses :
           {Pauses{.server = server},
            Pauses{.server = server, .of_server = false, .of_reader = true},
            Pauses{
                .server = server, .readers_host = server, .of_reader = true}}) {
        ClusterSetup setup = Usual();
        setup.fast_failover = is_fast;
        Start(setup);
        EXPECT_FALSE(IsFooled(pauses))
            << is_fast << server << pauses.of_server << pauses.of_reader;
      }
    }
  }
}

// This is the limit of the promise. It also shows that IsFooled can be true.
TEST_F(VouchersTest, TwoStoppedMachinesFoolOnlyReadsWithVouchers) {
  using enum ReadPolicy;
  for (const ReadPolicy reads : {kAuto, kLeased, kConfirmed}) {
    for (const uint32_t server : {1, 3}) {
      ClusterSetup setup = Usual();
      setup.reads = reads;
      setup.virtual_servers = 1U << server;
      Start(setup);
      EXPECT_EQ(IsFooled({.server = server, .of_reader = true}),
                reads == kLeased);
    }
  }
  ClusterSetup physical = Usual();
  physical.reads = kConfirmed;
  Start(physical);
  EXPECT_FALSE(IsFooled({.of_reader = true}));
  Start(Usual());
  EXPECT_FALSE(IsFooled({.of_reader = true}, OperationType::kDelete));
}

TEST_F(VouchersTest, ClonedHostsTrustTheirBootIdOnlyIfReadsAreLeased) {
  for (const ReadPolicy reads : {ReadPolicy::kAuto, ReadPolicy::kLeased}) {
    ClusterSetup setup = Usual();
    setup.reads = reads;
    setup.virtual_servers = kAllServers;
    setup.has_cloned_hosts = true;
    Start(setup);
    EXPECT_EQ(IsFooled({}), reads == ReadPolicy::kLeased);
  }
}

TEST_F(VouchersTest, OperatorChoosesLeasesInVmsAtTheLastVersion) {
  ClusterSetup setup = Usual();
  setup.virtual_servers = kAllServers;
  setup.server_versions = kOnlyLastVersion;
  Start(setup);
  const ReadProbe probe(cluster_.get(), 1);
  for (const bool leases : {true, false}) {
    proto::Policy policy;
    policy.set_leases_reads(leases);
    ASSERT_TRUE(SetPolicy("leases_reads", policy));
    Run(2 * kSecond);
    const uint64_t waits = CountersOf(1).lease_waits;
    Run(kSecond);
    EXPECT_EQ(CountersOf(1).lease_waits == waits, leases);
    EXPECT_EQ(ReportOf(1).read_proof(), leases ? proto::READS_LEASED_BY_POLICY
                                               : proto::READS_CONFIRMED_IN_VM);
  }
  EXPECT_EQ(probe.stale_reads, 0U);
}

TEST_F(VouchersTest, MembersOnOneKernelDistrustItIfTheCoordinatorIsElsewhere) {
  ClusterSetup setup = Usual();
  setup.reads = ReadPolicy::kLeased;
  Start(setup);
  cluster_->set_report_filter(
      [](proto::ServerReport* report) { report->set_kernel(1); });
  Run(2 * kSecond);
  EXPECT_FALSE(IsFooled({.readers_host = 1, .of_reader = true}));
}

TEST_F(VouchersTest, JumpOfTheCoordinatorsMachineFoolsNoReader) {
  for (const uint32_t server : {1, 3}) {
    // The coordinator shares its machine with one of the survivors.
    for (const uint32_t neighbor : {2U, 4 - server}) {
      Start(Usual());
      ReadProbe probe(cluster_.get(), server);
      Run(kSecond);
      probe.FreezeMap();
      Cut(server, {kCoordinatorNode});
      AwaitExclusion(server);
      ASSERT_FALSE(IsMember(server));
      const uint64_t written = probe.written;
      const uint64_t reads = probe.reads;
      cluster_->coordinator().clock().Jump(60 * kMillisecond);
      ServerOf(neighbor).clock().Jump(60 * kMillisecond);
      Run(60 * kMillisecond);
      EXPECT_GT(probe.reads, reads + 10) << "its voucher was to be valid";
      Run(kSecond);
      EXPECT_GT(probe.written, written + 100);
      EXPECT_EQ(probe.stale_reads, 0U) << server << neighbor;
    }
  }
}

TEST_F(VouchersTest, ClientsShareTheirRenewals) {
  Start(Usual());
  ASSERT_TRUE(Serves());
  std::vector<std::shared_ptr<ClientNode>> clients(40);
  for (auto& client : clients) client = cluster_->AddClient();
  ReadSlowly(clients);
  const node::Counters before = CountersOf(1);
  ReadSlowly(clients);
  EXPECT_EQ(CountersOf(1).lease_waits, before.lease_waits);
  EXPECT_GE(CountersOf(1).vouchers - before.vouchers, 40U * 45);
  // Eight rounds in each peer lease, with two members each.
  EXPECT_LE(CountersOf(1).epoch_cell_reads - before.epoch_cell_reads,
            2U * 8 * 21);
  Run(kSecond);
}

TEST_F(VouchersTest, SilentBackupDelaysReadsUntilItIsExcluded) {
  Start(Usual());
  ReadProbe probe(cluster_.get(), 1);
  Run(kSecond);
  probe.Reset();
  Unplug(3);
  AwaitExclusion(3);
  Run(kSecond);
  EXPECT_GT(probe.longest_read_ns, 50 * kMillisecond);
  probe.Reset();
  const uint64_t waits = CountersOf(1).lease_waits;
  Run(kSecond);
  EXPECT_GT(probe.reads, 900U);
  EXPECT_EQ(CountersOf(1).lease_waits, waits);
  EXPECT_EQ(probe.stale_reads, 0U);
}

TEST_F(VouchersTest, PeerLeasesCoverTheFarthestMember) {
  Start(Usual());
  SetRoundTrip(3, 30);
  const ReadProbe probe(cluster_.get(), 1);
  Run(8 * kSecond);
  const uint64_t waits = CountersOf(1).lease_waits;
  const uint64_t reads = probe.reads;
  Run(kSecond);
  EXPECT_GT(probe.reads - reads, 900U);
  EXPECT_EQ(CountersOf(1).lease_waits, waits);
}

}  // namespace
}  // namespace whale::sim::vouchers_test
