// The verbs fabric on devices that only the mock of libibverbs provides.
#include <poll.h>
#include <sys/resource.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstring>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "absl/functional/function_ref.h"
#include "common/check.h"
#include "fabric/conformance/suite.h"
#include "fabric/shared_memory.h"
#include "fabric/verbs/device.h"
#include "fabric/verbs/local_exchange.h"
#include "fabric/verbs/mock/mock.h"
#include "fabric/verbs/probe.h"
#include "fabric/verbs/verbs_fabric.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::fabric::devices_test {
namespace {

namespace mock = verbs::mock;
using mock::Profile;
using ::testing::HasSubstr;

constexpr size_t kBytes = 1 << 20;
constexpr Access kPool{
    .remote_read = true, .remote_write = true, .clients = ClientUse::kSource};
constexpr unsigned kRemoteRights =
    IBV_ACCESS_REMOTE_READ | IBV_ACCESS_REMOTE_WRITE | IBV_ACCESS_REMOTE_ATOMIC;

// A fabric on a device of its own, with memory that peers may use.
struct Host {
  uint8_t number = 0;
  SharedMemory memory;
  std::unique_ptr<VerbsFabric> fabric;
  RegionId region;
  bool trusts_callers = false;
  ConnectionId accepted;  // last
  std::vector<Seen> seen;

  Grant grant() const { return fabric->MakeGrant(region, 0, kBytes); }
};

class MockDevices : public testing::Test {
 protected:
  ~MockDevices() override {
    mock::HoldResolutions(false);
    mock::HoldCommands(false);
    hosts_.clear();
    mock::ResetProfile();
  }

  Host& Add(Profile profile, const VerbsOptions& options = {}) {
    Host& host = hosts_.emplace_back();
    profile.host = host.number = static_cast<uint8_t>(hosts_.size());
    profile.lid = host.number;
    mock::UseProfile(profile);
    auto exchange = hub_.Listen("host-" + std::to_string(host.number));
    auto fabric = CreateVerbsFabric(options, std::move(exchange));
    EXPECT_TRUE(fabric.ok()) << fabric.status();
    WHALE_CHECK(fabric.ok());
    host.fabric = *std::move(fabric);
    host.memory = SharedMemory::CreatePrivate(kBytes).value();
    host.region = host.fabric->Register(host.memory.memory(), kPool).value();
    return host;
  }

  static void PollOnce(Host& host) {
    std::array<Event, 16> events;
    const size_t count = host.fabric->Poll(events);
    for (const Event& event : std::span(events).first(count)) {
      host.seen.push_back({event, event.detail == nullptr ? "" : event.detail});
      if (event.kind != EventKind::kConnectRequest) continue;
      if (host.trusts_callers) host.fabric->TrustPeer(event.connection);
      host.fabric->Accept(event.connection, {});
      host.accepted = event.connection;
    }
  }

  bool PollUntil(absl::FunctionRef<bool()> done) {
    using Clock = std::chrono::steady_clock;
    const auto give_up = Clock::now() + std::chrono::minutes(1);
    while (!done()) {
      if (Clock::now() > give_up) return false;
      for (Host& host : hosts_) PollOnce(host);
      std::this_thread::yield();
    }
    return true;
  }

  // Takes the first event of the connection that is of one of these kinds.
  Seen Await(Host& host, ConnectionId connection,
             std::initializer_list<EventKind> kinds) {
    auto found = host.seen.end();
    const bool is_found = PollUntil([&] {
      found = std::ranges::find_if(host.seen, [&](const Seen& seen) {
        return seen.event.connection == connection &&
               std::ranges::count(kinds, seen.event.kind) > 0;
      });
      return found != host.seen.end();
    });
    WHALE_CHECK_MSG(is_found, "the event comes within a minute");
    Seen seen = *found;
    host.seen.erase(found);
    return seen;
  }

  Seen AwaitConnect(Host& host, ConnectionId connection) {
    return Await(host, connection,
                 {EventKind::kConnected, EventKind::kConnectFailed});
  }

  ConnectionId Connect(Host& from, Host& to) {
    const ConnectionId id = from.fabric->Connect(to.fabric->address(), {});
    const Seen result = AwaitConnect(from, id);
    EXPECT_EQ(result.event.kind, EventKind::kConnected) << result.data;
    if (result.event.kind == EventKind::kConnected) {
      AwaitConnect(to, to.accepted);
    }
    return id;
  }

  std::string WhyNoConnection(Host& from, Host& to) {
    return AwaitConnect(from, from.fabric->Connect(to.fabric->address(), {}))
        .data;
  }

  // A request of 8 bytes.
  Outcome Do(Host& host, ConnectionId connection, Opcode opcode,
             const Grant& remote, std::byte* local = nullptr) {
    const WorkRequest request{
        .opcode = opcode,
        .signaled = true,
        .local = local != nullptr ? local : host.memory.data(),
        .length_bytes = 8,
        .remote_key = remote.key,
        .remote_address = remote.address};
    if (host.fabric->Post(connection, std::span(&request, 1)) !=
        PostResult::kOk) {
      return Outcome::kCanceled;
    }
    return Await(host, connection, {EventKind::kCompleted}).event.outcome;
  }

  void ExpectMessageArrives(Host& from, ConnectionId connection, Host& to) {
    ASSERT_NE(from.fabric->BeginMessage(connection, 1), nullptr);
    from.fabric->EndMessage(connection, 1);
    EXPECT_EQ(
        Await(to, to.accepted, {EventKind::kReceived, EventKind::kDisconnected})
            .event.kind,
        EventKind::kReceived);
  }

  // Connects, writes and sends.
  ConnectionId ExpectWorks(Host& from, Host& to) {
    const ConnectionId id = Connect(from, to);
    std::memcpy(from.memory.data(), &id.value, 8);
    EXPECT_EQ(Do(from, id, Opcode::kWrite, to.grant()), Outcome::kOk);
    EXPECT_EQ(std::memcmp(to.memory.data(), &id.value, 8), 0);
    ExpectMessageArrives(from, id, to);
    return id;
  }

  static mock::PairInfo PairOf(const Host& host) {
    std::vector<mock::PairInfo> pairs = mock::Pairs();
    std::erase_if(pairs, [&](const auto& p) { return p.host != host.number; });
    WHALE_CHECK(pairs.size() == 1);
    return pairs[0];
  }

  // Options of a server, whose failures are noted.
  VerbsOptions Failing() {
    VerbsOptions options;
    options.on_failure = [this](const absl::Status& why) {
      failures_.emplace_back(why.message());
    };
    return options;
  }

  LocalExchangeHub hub_;
  std::deque<Host> hosts_;
  std::vector<std::string> failures_;
};

Profile Named(const char* names) { return mock::ParseProfile(names).value(); }

Profile WithKeys(std::array<uint16_t, 4> keys) {
  return {.is_infiniband = true, .partition_keys = keys};
}

// --- Rights of clients ---

TEST_F(MockDevices, ClientCannotUseThePoolWithAnyKey) {
  Host& server = Add({}, {.serves_clients = true});
  Host& client = Add({});
  std::memset(client.memory.data(), 0x5a, 8);
  int keys = 0;
  for (const mock::RegionInfo& region : mock::Regions()) {
    if (region.address != server.grant().address) continue;
    ++keys;
    for (const Opcode opcode : {Opcode::kWrite, Opcode::kRead}) {
      EXPECT_EQ(Do(client, Connect(client, server), opcode,
                   {.key = region.key, .address = region.address}),
                Outcome::kRemoteAccess);
    }
  }
  EXPECT_EQ(keys, 2);
  EXPECT_EQ(server.memory.data()[0], std::byte{0});
  EXPECT_EQ(client.memory.data()[0], std::byte{0x5a});
}

TEST_F(MockDevices, ClientsDomainHasNoRemoteRightsAndNoWritablePool) {
  Host& server = Add({}, {.serves_clients = true});
  Host& client = Add({});
  Connect(client, server);
  const mock::PairInfo pair = PairOf(server);
  EXPECT_EQ(pair.access, 0u);
  for (const mock::RegionInfo& region : mock::Regions()) {
    if (region.domain != pair.domain) continue;
    EXPECT_EQ(region.access & kRemoteRights, 0u);
    if (region.address == server.grant().address) {
      EXPECT_EQ(region.access, 0u);
    }
  }
  // The server reads and writes the client's buffers, and no more.
  EXPECT_EQ(PairOf(client).access,
            unsigned{IBV_ACCESS_REMOTE_READ | IBV_ACCESS_REMOTE_WRITE});
}

TEST_F(MockDevices, ServerWritesFromThePoolAndReadsIntoItsBuffers) {
  const SharedMemory buffers = SharedMemory::CreatePrivate(4096).value();
  Host& server = Add({}, {.serves_clients = true});
  Host& client = Add({});
  ASSERT_TRUE(
      server.fabric->Register(buffers.memory(), {.clients = ClientUse::kOnly})
          .ok());
  ExpectMessageArrives(client, Connect(client, server), server);
  std::memcpy(server.memory.data(), "a value.", 8);
  EXPECT_EQ(Do(server, server.accepted, Opcode::kWrite, client.grant()),
            Outcome::kOk);
  EXPECT_EQ(Do(server, server.accepted, Opcode::kRead, client.grant(),
               buffers.data()),
            Outcome::kOk);
  EXPECT_EQ(std::memcmp(buffers.data(), "a value.", 8), 0);
  EXPECT_EQ(Do(server, server.accepted, Opcode::kRead, client.grant()),
            Outcome::kLocalError)
      << "a client's bytes must not land in the pool";
}

TEST_F(MockDevices, TrustedCallerUsesThePool) {
  Host& server = Add({}, {.serves_clients = true});
  server.trusts_callers = true;
  ExpectWorks(Add({}, {.serves_clients = true}), server);
}

TEST_F(MockDevices, SharedDomainPinsThePoolOnceAndGivesClientsNoRights) {
  VerbsOptions options = ParseVerbsOptions("client-domain=shared").value();
  options.serves_clients = true;
  Host& server = Add({}, options);
  EXPECT_EQ(mock::Regions().size(), 1u);
  Host& client = Add({});
  EXPECT_EQ(Do(client, Connect(client, server), Opcode::kRead, server.grant()),
            Outcome::kRemoteAccess);
}

TEST_F(MockDevices, SharedDomainIsRefusedIfTheNicIgnoresRights) {
  VerbsOptions options = ParseVerbsOptions("client-domain=shared").value();
  options.serves_clients = true;
  mock::UseProfile(Named("norights"));
  EXPECT_THAT(std::string(CreateVerbsFabric(options, hub_.Listen("refused"))
                              .status()
                              .message()),
              HasSubstr("queue pairs without rights"));
  // The clients' own domain protects the pool there, too.
  Host& server = Add(Named("norights"), {.serves_clients = true});
  Host& client = Add({});
  EXPECT_EQ(Do(client, Connect(client, server), Opcode::kRead, server.grant()),
            Outcome::kRemoteAccess);
}

TEST_F(MockDevices, LimitOnPinnedMemoryNamesTheSharedDomain) {
  const SharedMemory pool = SharedMemory::CreatePrivate(kBytes).value();
  Host& server =
      Add({.max_pinned_bytes = 3 * kBytes}, {.serves_clients = true});
  const auto region = server.fabric->Register(pool.memory(), kPool);
  EXPECT_THAT(std::string(region.status().message()),
              HasSubstr("client-domain=shared"));
  EXPECT_EQ(mock::Regions().size(), 2u);
}

// --- Kinds of devices ---

TEST_F(MockDevices, GrhIsUsedIfEitherPortNeedsIt) {
  Host& needs = Add(Named("grh"));
  Host& plain = Add(Named("infiniband"));
  ExpectWorks(needs, plain);
  ExpectWorks(plain, needs);
}

TEST_F(MockDevices, DevicesWithoutSrqConnect) {
  Host& a = Add(Named("nosrq"));
  Host& b = Add(Named("nosrq"));
  ExpectWorks(a, b);
}

TEST_F(MockDevices, IwarpIsRefusedByName) {
  mock::UseProfile(Named("iwarp"));
  const absl::Status status = VerbsHostAddress({}).status();
  EXPECT_TRUE(absl::IsUnimplemented(status)) << status;
  EXPECT_THAT(std::string(status.message()), HasSubstr("iWARP"));
}

TEST_F(MockDevices, GidOfAnotherNamespaceIsMarked) {
  mock::UseProfile({.has_foreign_gid = true});
  const verbs::Port port = verbs::ListPorts().value().at(0);
  EXPECT_FALSE(port.gids.at(0).is_foreign);
  EXPECT_TRUE(port.gids.at(1).is_foreign);
}

TEST_F(MockDevices, LateFlushesLoseNoReceiveBuffer) {
  Host& a = Add(Named("late-flush"));
  Host& b = Add(Named("late-flush"));
  const size_t regions = mock::Regions().size();
  std::optional<uint32_t> buffers;
  for (int round = 0; round < 100; ++round) {
    const ConnectionId id = Connect(a, b);
    const uint32_t posted = PairOf(b).posted_receives;
    ASSERT_EQ(posted, buffers.value_or(posted)) << round;
    buffers = posted;
    ExpectMessageArrives(a, id, b);
    b.fabric->Close(b.accepted);
    Await(a, id, {EventKind::kDisconnected});
  }
  EXPECT_EQ(mock::Regions().size(), regions);
}

TEST_F(MockDevices, ProbeSaysWhatWillNotWork) {
  mock::UseProfile(Named("grh,nosrq"));
  const auto abilities = verbs::ProbeDevice({.max_connections = 1000});
  ASSERT_TRUE(abilities.ok()) << abilities.status();
  EXPECT_EQ(abilities->max_connections, 512u);
  EXPECT_FALSE(abilities->on_demand_paging.ok());
  mock::UseProfile(WithKeys({0x7fff}));
  EXPECT_THAT(std::string(verbs::ProbeDevice({}).status().message()),
              HasSubstr("cannot connect to itself"));
  mock::UseProfile({.max_pinned_bytes = 65536});
  EXPECT_THAT(std::string(verbs::ProbeDevice({}).status().message()),
              HasSubstr("locked memory"));
}

TEST_F(MockDevices, ProbeTriesEachKindOfRequest) {
  for (const char* driver : {"irdma-39", "irdma-44"}) {
    mock::UseProfile(Named(driver));
    EXPECT_EQ(verbs::ProbeDevice({}).status(), absl::OkStatus()) << driver;
  }
  EXPECT_EQ(
      verbs::ProbeDevice(ParseVerbsOptions("flush=receiver").value()).status(),
      absl::OkStatus());
  mock::UseProfile(Named("mana"));
  EXPECT_THAT(std::string(verbs::ProbeDevice({}).status().message()),
              HasSubstr("cannot WRITE inline data"));
  mock::UseProfile(Named("bnxt-47"));
  EXPECT_THAT(std::string(verbs::ProbeDevice({}).status().message()),
              HasSubstr("cannot WRITE no bytes"));
}

// --- Partitions ---

TEST_F(MockDevices, FullMembershipIsPreferredToIndexZero) {
  Host& a = Add(Named("pkeys"));
  ExpectWorks(a, Add(Named("pkeys")));
  EXPECT_EQ(PairOf(a).partition_key, 0x8001);
}

TEST_F(MockDevices, CallerFallsBackToThePartitionOfTheReply) {
  Host& limited = Add(WithKeys({0x7fff, 0x8002}));
  Host& full = Add(WithKeys({0xffff}));
  ExpectWorks(limited, full);
  ExpectWorks(full, limited);
}

TEST_F(MockDevices, NamedPartitionIsUsed) {
  const Profile both = WithKeys({0xffff, 0x8005});
  Host& a = Add(both, ParseVerbsOptions("pkey=0x8005").value());
  ExpectWorks(a, Add(both));
  EXPECT_EQ(PairOf(a).partition_key, 0x8005);
  EXPECT_THAT(
      std::string(VerbsHostAddress({.partition_key = 9}).status().message()),
      HasSubstr("it has 0xffff, 0x8005"));
}

TEST_F(MockDevices, TwoLimitedMembersAreToldWhyTheyCannotTalk) {
  Host& a = Add(WithKeys({0x7fff}));
  EXPECT_THAT(WhyNoConnection(a, Add(WithKeys({0x7fff}))),
              HasSubstr("0x7fff (limited)"));
}

// --- Events ---

TEST_F(MockDevices, FatalEventsAreReportedOnceAndEndAllConnections) {
  Host& peer = Add({});
  for (const ibv_event_type event :
       {IBV_EVENT_DEVICE_FATAL, IBV_EVENT_CQ_ERR, IBV_EVENT_SRQ_ERR}) {
    failures_.clear();
    Host& server = Add({}, Failing());
    const ConnectionId id = ExpectWorks(server, peer);
    mock::Raise(server.number, event);
    Await(server, id, {EventKind::kDisconnected});
    EXPECT_THAT(WhyNoConnection(server, peer), HasSubstr("device has failed"));
    EXPECT_THAT(failures_, testing::ElementsAre(HasSubstr("has failed")));
  }
}

TEST_F(MockDevices, RemovedDeviceFailsAndLetsTheWorkerSleep) {
  Host& server = Add({}, Failing());
  mock::Unplug(server.number);
  ASSERT_TRUE(PollUntil([&] { return !failures_.empty(); }));
  ASSERT_NE(server.fabric->PrepareWait(), 0);
  pollfd source{.fd = server.fabric->descriptor(), .events = POLLIN};
  EXPECT_EQ(poll(&source, 1, 0), 0);
}

TEST_F(MockDevices, ClientOpensAFailedDeviceAgain) {
  Host& server = Add({});
  Host& client = Add({});
  const ConnectionId id = ExpectWorks(client, server);
  mock::Raise(client.number, IBV_EVENT_DEVICE_FATAL);
  Await(client, id, {EventKind::kDisconnected});
  ExpectWorks(client, server);
  EXPECT_EQ(Do(server, server.accepted, Opcode::kRead, client.grant()),
            Outcome::kOk);
}

TEST_F(MockDevices, PeersAreToldTheNewLid) {
  Host& peer = Add(Named("infiniband"));
  Host& server = Add(Named("infiniband"), Failing());
  const ConnectionId id = ExpectWorks(peer, server);
  mock::Raise(server.number, IBV_EVENT_LID_CHANGE,
              [](Profile& profile) { profile.lid = 99; });
  Await(peer, id, {EventKind::kDisconnected});
  ExpectWorks(peer, server);
  EXPECT_THAT(failures_, testing::IsEmpty());
}

TEST_F(MockDevices, ServerFailsOnlyIfItsOwnGidIsGone) {
  int news = 0;
  VerbsOptions options = Failing();
  options.inform = [&news](std::string_view) { ++news; };
  Host& peer = Add({});
  Host& server = Add({}, options);
  const ConnectionId id = ExpectWorks(peer, server);
  news = 0;
  mock::Raise(server.number, IBV_EVENT_GID_CHANGE,
              [](Profile& profile) { profile.has_foreign_gid = true; });
  ASSERT_TRUE(PollUntil([&] { return news > 0; }));
  EXPECT_EQ(Do(peer, id, Opcode::kRead, server.grant()), Outcome::kOk);
  mock::Raise(server.number, IBV_EVENT_GID_CHANGE,
              [](Profile& profile) { profile.host = 77; });
  ASSERT_TRUE(PollUntil([&] { return !failures_.empty(); }));
  EXPECT_THAT(failures_[0], HasSubstr("lost its address 127.0.0.2"));
}

TEST_F(MockDevices, ServersAndClientsWaitForTheirAddressToReturn) {
  Host& peer = Add({});
  for (const VerbsOptions& options : {Failing(), VerbsOptions{}}) {
    Host& host = Add({}, options);
    const ConnectionId id = ExpectWorks(peer, host);
    mock::Raise(host.number, IBV_EVENT_GID_CHANGE,
                [](Profile& profile) { profile.has_address = false; });
    Await(peer, id, {EventKind::kDisconnected});
    EXPECT_THAT(WhyNoConnection(peer, host), HasSubstr("waiting for it"));
    EXPECT_THAT(WhyNoConnection(host, peer), HasSubstr("waiting for it"));
    mock::Raise(host.number, IBV_EVENT_GID_CHANGE,
                [](Profile& profile) { profile.has_address = true; });
    ExpectWorks(host, peer);
    ExpectWorks(peer, host);
  }
  EXPECT_THAT(failures_, testing::IsEmpty());
}

// --- Connecting ---

TEST_F(MockDevices, UnreachablePeerStallsNeitherWorkerNorOtherPeers) {
  const VerbsOptions patient{.handshake_us = 600'000'000};
  Host& server = Add({}, patient);
  Host& healthy = Add({}, patient);
  Host& unreachable = Add(Named("unreachable"), patient);
  const int before = mock::Resolutions();
  mock::HoldResolutions(true);
  const ConnectionId first =
      unreachable.fabric->Connect(server.fabric->address(), {});
  const ConnectionId second =
      unreachable.fabric->Connect(server.fabric->address(), {});
  // Both requests come first, since ExpectWorks uses the last one accepted.
  ASSERT_TRUE(PollUntil(
      [&] { return server.seen.size() == 2 && mock::Resolutions() > before; }));
  ExpectWorks(healthy, server);
  mock::HoldResolutions(false);
  for (const ConnectionId id : {first, second}) {
    EXPECT_THAT(AwaitConnect(unreachable, id).data,
                HasSubstr("reach each other"));
  }
  EXPECT_EQ(mock::Resolutions(), before + 1) << "no pause after the time-out";
}

TEST_F(MockDevices, ConnectionThatEndsDuringRtrLeavesNothing) {
  Host& server = Add({});
  Host& unreachable = Add(Named("unreachable"));
  const int before = mock::Resolutions();
  mock::HoldResolutions(true);
  const ConnectionId id =
      unreachable.fabric->Connect(server.fabric->address(), {});
  ASSERT_TRUE(PollUntil([&] { return mock::Resolutions() > before; }));
  EXPECT_EQ(server.fabric->Revoke(server.accepted), Revocation::kFenced);
  EXPECT_EQ(AwaitConnect(unreachable, id).event.kind,
            EventKind::kConnectFailed);
  mock::HoldResolutions(false);
  EXPECT_TRUE(PollUntil([] { return mock::Pairs().empty(); }));
}

TEST_F(MockDevices, DialsThatNobodyAcceptsShareOneQueuePair) {
  Host& a = Add({});
  std::set<uint32_t> pairs;
  for (int dial = 0; dial < 50; ++dial) {
    EXPECT_THAT(AwaitConnect(a, a.fabric->Connect("nobody", {})).data,
                HasSubstr("nobody listens"));
    for (const mock::PairInfo& pair : mock::Pairs()) pairs.insert(pair.number);
  }
  // A spare expires if this process stalls for seconds.
  EXPECT_THAT(pairs.size(), testing::AnyOf(1u, 2u));
  ExpectWorks(a, Add({}));
}

TEST_F(MockDevices, DialsThatUseUpQueuePairsArePaused) {
  Host& a = Add({});
  Host& b = Add(Named("infiniband"));
  EXPECT_TRUE(PollUntil([&] {
    const ConnectionId before = b.accepted;
    EXPECT_THAT(WhyNoConnection(a, b), HasSubstr("the other on InfiniBand"));
    return b.accepted == before;
  }));
}

// --- Bad paths ---

TEST_F(MockDevices, PathThatDropsPacketsEitherWayOpensNoConnection) {
  const VerbsOptions quick{.timeout = 8, .handshake_us = 600'000'000};
  for (const uint32_t from_bytes : {0, 4096}) {
    Host& good = Add({}, quick);
    Host& bad = Add({.drops_from_bytes = from_bytes}, quick);
    const auto names_path =
        HasSubstr("RDMA does not: a packet of 4096 bytes from 127.0.0.");
    EXPECT_THAT(WhyNoConnection(good, bad), names_path);
    EXPECT_THAT(WhyNoConnection(bad, good), names_path);
    for (const Host* host : {&good, &bad}) {
      for (const Seen& seen : host->seen) {
        EXPECT_NE(seen.event.kind, EventKind::kConnected);
      }
    }
    mock::Raise(bad.number, IBV_EVENT_COMM_EST, [](Profile& profile) {
      profile.drops_from_bytes = mock::kDropsNothing;
    });
    ExpectWorks(good, bad);
    ExpectWorks(bad, good);
  }
}

TEST_F(MockDevices, SmallerMtuOfOneEndPassesANarrowPath) {
  Host& a = Add({.drops_from_bytes = 1025}, {.mtu_bytes = 1024});
  Host& b = Add({.drops_from_bytes = 1025});
  ExpectWorks(a, b);
  ExpectWorks(b, a);
}

TEST_F(MockDevices, ProbeEndsAlthoughTheNicRetriesForEver) {
  Host& a = Add({}, {.timeout = 31, .handshake_us = 200'000});
  Host& b = Add({.drops_from_bytes = 0});
  // On a busy machine, an earlier step may time out.
  EXPECT_TRUE(PollUntil([&] {
    return WhyNoConnection(a, b).find("RDMA does not") != std::string::npos;
  }));
}

// --- Clients that leave ---

TEST_F(MockDevices, WorkerSendsNoCommandWhenIdleClientsLeave) {
  Host& server = Add({}, {.serves_clients = true});
  Host& client = Add({});
  const size_t regions = mock::Regions().size();
  std::vector<ConnectionId> accepted;
  for (int i = 0; i < 20; ++i) {
    Connect(client, server);
    accepted.push_back(server.accepted);
  }
  mock::HoldCommands(true);
  int before = mock::CommandsOfThisThread();
  server.fabric->Close(accepted.back());
  accepted.pop_back();
  EXPECT_EQ(mock::CommandsOfThisThread(), before);
  client.fabric.reset();
  hosts_.pop_back();
  before = mock::CommandsOfThisThread();
  for (const ConnectionId id : accepted) {
    Await(server, id, {EventKind::kDisconnected});
  }
  EXPECT_EQ(mock::CommandsOfThisThread(), before);
  EXPECT_EQ(mock::Pairs().size(), 20U);

  Host& next = Add({});
  ExpectMessageArrives(next, Connect(next, server), server);
  mock::HoldCommands(false);
  // What is left belongs to the two ends of the last connection.
  EXPECT_TRUE(PollUntil([&] {
    return mock::Pairs().size() == 2 && mock::Regions().size() == regions + 2;
  }));
}

TEST_F(MockDevices, ServersAndBusyClientsAreEndedAtOnceByThreeCommands) {
  Host& server = Add({}, {.serves_clients = true});
  Host& caller = Add({});
  mock::HoldCommands(true);
  for (const bool is_server : {false, true}) {
    server.trusts_callers = is_server;
    const ConnectionId id = Connect(caller, server);
    const WorkRequest write{.local = server.memory.data(),
                            .length_bytes = 8,
                            .remote_key = caller.grant().key,
                            .remote_address = caller.grant().address};
    if (!is_server) {
      ASSERT_EQ(server.fabric->Post(server.accepted, std::span(&write, 1)),
                PostResult::kOk);
    }
    caller.fabric->Close(id);
    const int before = mock::CommandsOfThisThread();
    Await(server, server.accepted, {EventKind::kDisconnected});
    EXPECT_EQ(mock::CommandsOfThisThread() - before, 3);
    EXPECT_THAT(mock::Pairs(), testing::IsEmpty());
  }
}

TEST_F(MockDevices, RevokeWaitsForTheQueuePairOfAClientThatHasLeft) {
  Host& server = Add({.command_delay_ms = 30}, {.serves_clients = true});
  Host& client = Add({});
  client.fabric->Close(Connect(client, server));
  Await(server, server.accepted, {EventKind::kDisconnected});
  EXPECT_EQ(server.fabric->Revoke(server.accepted), Revocation::kFenced);
  EXPECT_THAT(mock::Pairs(), testing::IsEmpty());
}

TEST_F(MockDevices, FullServerWaitsForThePlaceOfAClientThatHasLeft) {
  Host& server = Add({.command_delay_ms = 30},
                     {.max_connections = 1, .serves_clients = true});
  Host& client = Add({});
  for (int round = 0; round < 3; ++round) {
    const ConnectionId id = Connect(client, server);
    PairOf(server);  // there is only one
    client.fabric->Close(id);
    Await(server, server.accepted, {EventKind::kDisconnected});
  }
}

// --- What crosses PCIe ---

TEST_F(MockDevices, MessagesAreInlineAsFarAsTheDevicePermits) {
  for (const auto& [of_device, used] :
       {std::pair{256U, 220U}, {216U, 160U}, {101U, 96U}, {64U, 64U}}) {
    Host& a = Add({.max_inline_bytes = of_device});
    Host& b = Add({});
    const ConnectionId id = Connect(a, b);
    const mock::Costs before = mock::CostsOf(a.number);
    for (const uint32_t bytes : {used, used + 1}) {
      std::byte* const message = a.fabric->BeginMessage(id, bytes);
      ASSERT_NE(message, nullptr);
      std::memset(message, 'm', bytes);
      a.fabric->EndMessage(id, bytes);
    }
    for (const uint32_t bytes : {used, used + 1}) {
      EXPECT_EQ(Await(b, b.accepted, {EventKind::kReceived}).event.length_bytes,
                bytes);
    }
    const mock::Costs after = mock::CostsOf(a.number);
    EXPECT_EQ(after.doorbells - before.doorbells, 1U);
    EXPECT_EQ(after.inline_sends - before.inline_sends, 1U) << of_device;
    EXPECT_EQ(after.fetched_sends - before.fetched_sends, 1U) << of_device;
  }
}

TEST_F(MockDevices, LongBatchOfMessagesLeavesInPartsBeforeItsFlush) {
  for (const auto& [bytes, doorbells] :
       {std::pair{100U, 2U}, {800U, 8U}, {2000U, 17U}}) {
    Host& a = Add({});
    Host& b = Add({});
    const ConnectionId id = Connect(a, b);
    const mock::Costs before = mock::CostsOf(a.number);
    for (int i = 0; i < 17; ++i) {
      ASSERT_NE(a.fabric->BeginMessage(id, bytes), nullptr);
      a.fabric->EndMessage(id, bytes);
    }
    EXPECT_EQ(mock::CostsOf(a.number).doorbells - before.doorbells, doorbells)
        << bytes;
    for (int i = 0; i < 17; ++i) {
      EXPECT_EQ(Await(b, b.accepted, {EventKind::kReceived}).event.length_bytes,
                bytes);
    }
  }
}

TEST_F(MockDevices, WritesAreInlineAsFarAsTheDevicePermits) {
  Host& a = Add({.max_inline_bytes = 128});
  Host& b = Add({});
  const ConnectionId id = Connect(a, b);
  for (const uint32_t bytes : {64, 128, 129}) {
    std::memset(a.memory.data(), static_cast<int>(bytes), bytes);
    const uint64_t fetched = mock::CostsOf(a.number).fetched_sends;
    const WorkRequest write{.signaled = true,
                            .local = a.memory.data(),
                            .length_bytes = bytes,
                            .remote_key = b.grant().key,
                            .remote_address = b.grant().address};
    ASSERT_EQ(a.fabric->Post(id, {&write, 1}), PostResult::kOk);
    EXPECT_EQ(Await(a, id, {EventKind::kCompleted}).event.outcome,
              Outcome::kOk);
    EXPECT_EQ(std::memcmp(a.memory.data(), b.memory.data(), bytes), 0);
    EXPECT_EQ(mock::CostsOf(a.number).fetched_sends > fetched, bytes > 128);
  }
}

TEST_F(MockDevices, InlineSizeThatTheDeviceLowersIsNotExceeded) {
  constexpr uint32_t kLength = 200;
  Host& a = Add({.max_inline_bytes = 128, .lowers_inline_bytes = true});
  Host& b = Add({});
  const ConnectionId id = Connect(a, b);
  std::byte* const message = a.fabric->BeginMessage(id, kLength);
  ASSERT_NE(message, nullptr);
  std::memset(message, 'm', kLength);
  a.fabric->EndMessage(id, kLength);
  EXPECT_EQ(Await(b, b.accepted, {EventKind::kReceived}).event.length_bytes,
            kLength);
}

TEST_F(MockDevices, DeviceThatCannotSendCellsInlineIsRefused) {
  mock::UseProfile({.max_inline_bytes = 32, .lowers_inline_bytes = true});
  const auto fabric = CreateVerbsFabric({}, hub_.Listen("host"));
  EXPECT_THAT(fabric.status().ToString(), HasSubstr("only 32 bytes inline"));
}

// --- Order of WRITEs ---

TEST_F(MockDevices, LateWriteIsPassedByAWriteButNotByARead) {
  Host& a = Add({.late_write_ms = 500, .late_write_period = 1});
  Host& b = Add({});
  const ConnectionId id = Connect(a, b);
  std::memcpy(a.memory.data(), "record..cell....", 16);
  const auto request = [&](Opcode opcode, size_t local, size_t remote) {
    return WorkRequest{.opcode = opcode,
                       .signaled = opcode == Opcode::kRead,
                       .local = a.memory.data() + local,
                       .length_bytes = 8,
                       .remote_key = b.grant().key,
                       .remote_address = b.grant().address + remote};
  };
  const std::array batch = {request(Opcode::kWrite, 0, 0),
                            request(Opcode::kWrite, 8, 8),
                            request(Opcode::kRead, 16, 0)};
  ASSERT_EQ(a.fabric->Post(id, batch), PostResult::kOk);
  EXPECT_EQ(std::memcmp(b.memory.data() + 8, "cell....", 8), 0);
  EXPECT_EQ(b.memory.data()[0], std::byte{0});
  Await(a, id, {EventKind::kCompleted});
  EXPECT_EQ(std::memcmp(a.memory.data() + 16, "record..", 8), 0);
  EXPECT_GT(b.fabric->late_write_ns(), 500'000'000);
}

// --- Sleeping ---

TEST_F(MockDevices, FlushRequestCountsAsWorkAndEndsAWait) {
  VerbsOptions options = ParseVerbsOptions("flush=receiver").value();
  options.persist = [](const std::byte*, size_t) { return 0; };
  Host& primary = Add({});
  Host& backup = Add({}, options);
  const ConnectionId id = ExpectWorks(primary, backup);
  ASSERT_EQ(backup.fabric->served(), 0u);
  const WorkRequest flush{.opcode = Opcode::kRemoteFlush,
                          .length_bytes = 8,
                          .remote_key = backup.grant().key,
                          .remote_address = backup.grant().address};
  ASSERT_EQ(primary.fabric->Post(id, std::span(&flush, 1)), PostResult::kOk);
  EXPECT_EQ(backup.fabric->PrepareWait(), 0);
  EXPECT_EQ(backup.fabric->served(), 1u);
  EXPECT_NE(backup.fabric->PrepareWait(), 0);
}

TEST_F(MockDevices, WorkersAreSpreadOverCompletionVectors) {
  Host& a = Add({}, {.completion_vector = 101});
  Host& b = Add({}, {.completion_vector = 102});
  Connect(a, b);
  EXPECT_EQ(PairOf(a).completion_vector, 1);
  EXPECT_EQ(PairOf(b).completion_vector, 2);
}

// --- Pinned memory ---

TEST_F(MockDevices, SoftLimitOnLockedMemoryIsRaised) {
  rlimit limit{};
  ASSERT_EQ(getrlimit(RLIMIT_MEMLOCK, &limit), 0);
  limit.rlim_cur = 0;
  ASSERT_EQ(setrlimit(RLIMIT_MEMLOCK, &limit), 0);
  Add({});
  ASSERT_EQ(getrlimit(RLIMIT_MEMLOCK, &limit), 0);
  EXPECT_EQ(limit.rlim_cur, limit.rlim_max);
}

TEST_F(MockDevices, MemoryIsUnpinnedOnlyWhenNoWorkUsesIt) {
  Host& a = Add({});
  Host& b = Add({});
  const ConnectionId id = Connect(a, b);
  const WorkRequest read{.opcode = Opcode::kRead,
                         .signaled = true,
                         .local = a.memory.data() + 64,
                         .length_bytes = 8,
                         .remote_key = b.grant().key,
                         .remote_address = b.grant().address};
  ASSERT_EQ(a.fabric->Post(id, std::span(&read, 1)), PostResult::kOk);
  const size_t regions = mock::Regions().size();
  EXPECT_FALSE(a.fabric->TryUnpin(a.region));
  Await(a, id, {EventKind::kCompleted});
  EXPECT_TRUE(a.fabric->TryUnpin(a.region));
  EXPECT_EQ(mock::Regions().size(), regions - 1);
}

}  // namespace
}  // namespace whale::fabric::devices_test
