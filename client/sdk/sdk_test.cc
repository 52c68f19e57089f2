// whale::Client against a coordinator that says what the test wants, and no
// servers: what Connect refuses, what calls report, how callbacks run. With
// servers it is tested in tests/process.
#include <gmock/gmock.h>
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>
#include <poll.h>

#include <algorithm>
#include <atomic>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/time/clock.h"
#include "client/sdk/conversions.h"
#include "common/version.h"
#include "proto/control.grpc.pb.h"
#include "proto/wire.h"
#include "tickets/ticket.h"
#include "whale/client.h"
#include "whale/shared_client.h"
#include "whale/transact.h"

namespace whale::sdk_test {
namespace {

using ::testing::HasSubstr;

// Answers every client with `map`, and with a ticket of nobody's key.
class FakeCoordinator final : public proto::Cluster::Service {
 public:
  FakeCoordinator() {
    map.set_cluster_version(kReleaseVersions.newest);
    map.set_oldest_version(kReleaseVersions.oldest);
    map.set_cluster_uuid("sixteen bytes id");
    map.set_version(1);
    proto::ServerEntry* server = map.add_servers();
    server->set_server_id(1);
    server->set_fabric("shm");
    server->set_fabric_address("/nonexistent/whale-server-1.sock");
    proto::ShardEntry* shard = map.add_shards();
    shard->set_epoch(1);
    shard->set_active(true);
    shard->add_members(1);
    grpc::ServerBuilder builder;
    builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(),
                             &port_);
    builder.RegisterService(this);
    server_ = builder.BuildAndStart();
  }

  std::string address() const { return "127.0.0.1:" + std::to_string(port_); }

  grpc::Status GetMap(grpc::ServerContext*, const proto::GetMapRequest*,
                      proto::ClusterMap* reply) override {
    *reply = map;
    if (is_raised) {
      reply->set_cluster_version(kReleaseVersions.newest);
      reply->set_version(map.version() + 1);
    }
    return grpc::Status::OK;
  }
  grpc::Status GetTicket(grpc::ServerContext*, const proto::GetTicketRequest*,
                         proto::TicketReply* reply) override {
    tickets::PutPass(
        tickets::MakePass(tickets::MakeKey({}, 1), wire::Role::kWriter, 1),
        reply);
    reply->set_session_lease_us(60'000'000);
    reply->set_renew_after_us(900'000'000);
    return grpc::Status::OK;
  }

  proto::ClusterMap map;  // changed before the first call only
  std::atomic<bool> is_raised = false;

 private:
  int port_ = 0;
  std::unique_ptr<grpc::Server> server_;
};

constexpr absl::Duration kLongTimeout = absl::Minutes(2);

class SdkTest : public ::testing::Test {
 protected:
  ClientOptions Options() const {
    ClientOptions options;
    options.coordinators = {coordinator_.address()};
    options.timeout = kLongTimeout;
    return options;
  }
  std::unique_ptr<Client> MustConnect() {
    return Client::Connect(Options()).value();
  }
  absl::Status ConnectError(const ClientOptions& options) {
    return Client::Connect(options).status();
  }

  // Expects a connect, or else `call`, to fail with `cause` at its timeout.
  // One timeout covers both, so it doubles until the client gets that far.
  // The core's tests check deadlines on a fake clock.
  template <typename Call>
  void ExpectUnavailable(const std::string& cause, Call call) {
    ClientOptions options = Options();
    for (options.timeout = absl::Milliseconds(100);; options.timeout *= 2) {
      const auto client = Client::Connect(options);
      const absl::Status status =
          client.ok() ? call(**client) : client.status();
      ASSERT_TRUE(absl::IsUnavailable(status)) << status;
      if (absl::StrContains(status.message(), cause)) return;
      ASSERT_LT(options.timeout, kLongTimeout / 4) << status;
    }
  }

  FakeCoordinator coordinator_;
};

void ExpectError(const absl::Status& status, absl::StatusCode code,
                 const std::string& text) {
  EXPECT_EQ(status.code(), code) << status;
  EXPECT_THAT(std::string(status.message()), HasSubstr(text));
}

TEST_F(SdkTest, OptionsAreChecked) {
  ClientOptions options = Options();
  options.coordinators.clear();
  ExpectError(ConnectError(options), absl::StatusCode::kInvalidArgument,
              "HOST:PORT");
  options = Options();
  options.timeout = absl::ZeroDuration();
  ExpectError(ConnectError(options), absl::StatusCode::kInvalidArgument,
              "timeout");
  options = Options();
  options.buffer_bytes = 1000;
  ExpectError(ConnectError(options), absl::StatusCode::kInvalidArgument,
              "buffer_bytes is 1000");
  options.buffer_bytes = uint64_t{4} << 30;
  ExpectError(ConnectError(options), absl::StatusCode::kInvalidArgument,
              "servers take at most 1073741824");
}

TEST_F(SdkTest, NoCoordinatorIsNamed) {
  ClientOptions options = Options();
  options.coordinators = {"127.0.0.1:1"};
  options.timeout = absl::Milliseconds(100);
  ExpectError(Client::Connect(options).status(), absl::StatusCode::kUnavailable,
              "127.0.0.1:1");
}

TEST_F(SdkTest, AnyCoordinatorThatAnswersWillDo) {
  ClientOptions options = Options();
  options.coordinators = {"127.0.0.1:1", coordinator_.address()};
  EXPECT_TRUE(Client::Connect(options).ok());
}

TEST_F(SdkTest, CoordinatorsMayBeSeparatedByCommas) {
  ClientOptions options = Options();
  options.coordinators = {"127.0.0.1:1, " + coordinator_.address() + ","};
  EXPECT_EQ(ConnectError(options), absl::OkStatus());
  options.coordinators = {","};
  ExpectError(ConnectError(options), absl::StatusCode::kInvalidArgument,
              "no coordinator given");
}

TEST_F(SdkTest, ErrorOfConnectPrintsNoPayload) {
  const absl::Status error = ConnectError(
      {.coordinators = {"127.0.0.1:1"}, .timeout = absl::Milliseconds(100)});
  EXPECT_EQ(error.ToString(), "UNAVAILABLE: " + std::string(error.message()));
}

TEST_F(SdkTest, ClusterWithoutShardsIsNotReady) {
  coordinator_.map.clear_shards();
  ExpectUnavailable("no shards yet", [](Client&) { return absl::OkStatus(); });
}

TEST_F(SdkTest, ClusterWithoutACommonVersionIsRefused) {
  coordinator_.map.set_oldest_version(99);
  coordinator_.map.set_cluster_version(99);
  ExpectError(ConnectError(Options()), absl::StatusCode::kFailedPrecondition,
              "upgrade this client to a release that speaks version 99");
  coordinator_.map.set_oldest_version(kOldestStoredVersion);
  coordinator_.map.set_cluster_version(kReleaseVersions.oldest - 1);
  ExpectError(ConnectError(Options()), absl::StatusCode::kFailedPrecondition,
              "whale admin raise-version");
}

TEST_F(SdkTest, FabricThatThisLibraryLacks) {
  coordinator_.map.mutable_servers(0)->set_fabric("smoke-signals");
  ExpectError(ConnectError(Options()), absl::StatusCode::kUnimplemented,
              "smoke-signals");
}

TEST_F(SdkTest, AskedForFabricMustBeTheServers) {
  ClientOptions options = Options();
  options.fabric = "verbs";
  ExpectError(ConnectError(options), absl::StatusCode::kFailedPrecondition,
              "'shm'");
}

TEST_F(SdkTest, UnreachableServerIsNamed) {
  absl::Status get;
  ExpectUnavailable("/nonexistent", [&](Client& client) {
    return get = client.Get("key").status();
  });
  ExpectError(get, absl::StatusCode::kUnavailable, "server 1");
  ExpectUnavailable("nothing happened", [](Client& client) {
    return client.Put("key", "value").status();
  });
}

template <typename AnyClient>
void ExpectOwnTimeouts(AnyClient& client) {
  constexpr absl::Duration kOwn = absl::Milliseconds(7);
  const std::vector<std::string_view> keys = {"a", "b"};
  Batch batch{.timeout = kOwn};
  batch.Add({.key = "key"});
  Transaction transaction(&client);
  transaction.set_timeout(kOwn);
  const auto put = [](Transaction& each) {
    each.Put("key", "value");
    return absl::OkStatus();
  };
  for (const absl::Status& status :
       {client.Get("key", {.timeout = kOwn}).status(),
        client.MultiGet(keys, {.timeout = kOwn})->at(1).status(),
        client.Observe("key", {.timeout = kOwn}).status(),
        client.Put("key", "value", {.timeout = kOwn}).status(),
        client.SetLifetime("key", absl::Hours(1), {.timeout = kOwn}).status(),
        client.Commit(batch).status(),
        client.ListKeys({.timeout = kOwn}).status(),
        client.Scan({.timeout = kOwn}).status(),
        client.ReadChanges({.timeout = kOwn}).status(),
        transaction.Get("key").status(),
        Transact(&client, put, {.timeout = kOwn}).status()}) {
    ExpectError(status, absl::StatusCode::kUnavailable, "within 7 ms");
  }
  ExpectError(client.Put("key", "value", {.timeout = -kOwn}).status(),
              absl::StatusCode::kUnavailable, "within 0 ms, nothing happened");
}

TEST_F(SdkTest, EachCallCanHaveItsOwnTimeout) {
  ExpectOwnTimeouts(*MustConnect());
  ExpectOwnTimeouts(*SharedClient::Connect(Options()).value());
}

TEST_F(SdkTest, CallsInFlightTimeOutInTheOrderOfTheirDeadlines) {
  auto client = MustConnect();
  std::vector<int> ended;
  for (const int ms : {100'000, 3'600'000, 200'000, -1, 150'000, 5}) {
    client->PutAsync("key", "value", {.timeout = absl::Milliseconds(ms)},
                     [&ended, ms](const auto&) { ended.push_back(ms); });
  }
  while (ended.size() < 2) client->Poll(kLongTimeout);
  EXPECT_THAT(ended, ::testing::ElementsAre(-1, 5));
}

TEST_F(SdkTest, EveryKeyOfMultiGetHasItsOwnResult) {
  ExpectUnavailable("server 1", [](Client& client) {
    const std::vector<std::string_view> keys = {"key", ""};
    const auto results = client.MultiGet(keys).value();
    EXPECT_EQ(results.size(), 2u);
    EXPECT_EQ(results.at(1).status().code(),
              absl::StatusCode::kInvalidArgument);
    EXPECT_TRUE(client.MultiGet({})->empty());
    return results.at(0).status();
  });
}

TEST_F(SdkTest, CallbacksRunInsidePollOnly) {
  auto client = MustConnect();
  int ran = 0;
  const auto count = [&ran](const auto&) { ++ran; };
  client->PutAsync("", "value", {}, count);
  client->GetAsync("", {}, count);
  client->DeleteAsync("", {}, count);
  client->CompareAndPutAsync("", 0, "value", {}, count);
  client->DeleteIfAsync("", 1, {}, count);
  client->WaitReplicatedAsync(absl::Seconds(1), count);
  EXPECT_EQ(client->in_flight(), 6u);
  EXPECT_FALSE(client->Get("").ok());  // drives all, runs none
  EXPECT_EQ(ran, 0);
  EXPECT_EQ(client->Poll(), 6u);
  EXPECT_EQ(ran, 6);
  EXPECT_EQ(client->in_flight(), 0u);
}

TEST_F(SdkTest, CallbackMayCallTheClient) {
  auto client = MustConnect();
  absl::Status inner;
  bool second = false;
  client->GetAsync("", {}, [&](absl::StatusOr<ReadResult>) {
    inner = client->Put("", "value").status();
    client->GetAsync("", {},
                     [&](absl::StatusOr<ReadResult>) { second = true; });
    client->Poll();
  });
  while (client->in_flight() > 0) client->Poll(absl::Seconds(1));
  EXPECT_EQ(inner.code(), absl::StatusCode::kInvalidArgument);
  EXPECT_TRUE(second);
}

TEST_F(SdkTest, PollWithNothingOnItsWayReturnsAtOnce) {
  auto client = MustConnect();
  EXPECT_EQ(client->Poll(absl::InfiniteDuration()), 0u);
}

TEST_F(SdkTest, UnfinishedCallsEndWithTheClient) {
  auto client = MustConnect();
  auto token = std::make_shared<int>(1);
  bool ran = false;
  client->PutAsync("key", "value", {},
                   [token, &ran](absl::StatusOr<WriteResult>) { ran = true; });
  client->Poll();
  client = nullptr;
  EXPECT_FALSE(ran);
  EXPECT_EQ(token.use_count(), 1);
}

TEST_F(SdkTest, NothingWrittenIsReplicated) {
  auto client = MustConnect();
  EXPECT_TRUE(client->WaitReplicated(absl::Seconds(1)).ok());
}

// Waits as an event loop does that knows only the descriptor.
int WaitInLoop(Client& client) {
  const absl::Duration most = client.PrepareWait();
  pollfd source{.fd = client.descriptor(), .events = POLLIN};
  return poll(&source, 1,
              static_cast<int>(absl::ToInt64Milliseconds(
                  std::min(most, absl::Seconds(60)))));
}

TEST_F(SdkTest, IdleClientNoticesARaisedVersion) {
  coordinator_.map.set_cluster_version(kReleaseVersions.oldest);
  ExpectUnavailable("server 1", [this](Client& client) {
    EXPECT_EQ(client.cluster().version, kReleaseVersions.oldest);
    coordinator_.is_raised = true;
    // It sends nothing, and sleeps until its descriptor is readable.
    const absl::Time deadline = absl::Now() + kLongTimeout;
    while (client.cluster().version != kReleaseVersions.newest &&
           absl::Now() < deadline) {
      WaitInLoop(client);
    }
    EXPECT_EQ(client.cluster().version, kReleaseVersions.newest);
    Batch batch;
    batch.Add({.key = "key", .value = "value"});
    absl::Status status = client.Commit(batch).status();
    coordinator_.is_raised = false;
    return status;
  });
}

TEST_F(SdkTest, MutationThatContradictsItselfIsRefused) {
  auto client = MustConnect();
  const std::string_view pieces[] = {"a", "b"};
  const std::pair<Mutation, std::string> cases[] = {
      {{.type = MutationType::kIncrement, .key = "k", .if_version = 1},
       "compare the key's version"},
      {{.type = MutationType::kSetLifetime, .key = "k", .if_version = 1},
       "compare the key's version"},
      {{.type = MutationType::kDelete, .key = "k", .value = "v"}, "if_value"},
      {{.key = "k", .amount = 1}, "amount"},
      {{.key = "k", .value = "v", .pieces = pieces}, "pieces"},
      {{.type = MutationType::kAppend, .key = "k", .pieces = pieces},
       "pieces"}};
  for (const auto& [mutation, text] : cases) {
    ExpectError(client->Write(mutation).status(),
                absl::StatusCode::kInvalidArgument, text);
    absl::Status status;
    client->WriteAsync(mutation, [&status](const auto& written) {
      status = written.status();
    });
    EXPECT_TRUE(status.ok());
    EXPECT_EQ(client->Poll(), 1u);
    ExpectError(status, absl::StatusCode::kInvalidArgument, text);
  }
}

TEST_F(SdkTest, BatchTakesOnlyPlainPutsAndDeletes) {
  auto client = MustConnect();
  const Mutation cases[] = {
      {.type = MutationType::kIncrement, .key = "k"},
      {.type = MutationType::kAppend, .key = "k"},
      {.type = MutationType::kSetLifetime, .key = "k"},
      {.key = "k", .if_version = 0},
      {.key = "k", .options = {.durability = Durability::kReplicated}},
      {.key = "k", .options = {.if_absent = true}},
      {.key = "k", .options = {.if_present = true}},
      {.key = "k", .options = {.if_value = ""}},
      {.key = "k", .options = {.return_old = true}},
      {.key = "k", .options = {.timeout = absl::Seconds(1)}}};
  for (const Mutation& mutation : cases) {
    Batch batch;
    batch.Add(mutation);
    ExpectError(client->Commit(batch).status(),
                absl::StatusCode::kInvalidArgument, "only puts and deletes");
  }
}

TEST(OwnedMutationTest, OutlivesTheBytesThatItWasGiven) {
  std::string bytes = "key, value, expected";
  const std::string_view all = bytes;
  const std::string_view pieces[] = {all.substr(5, 2), all.substr(7, 3)};
  const std::vector<OwnedMutation> copies(
      2, OwnedMutation({.key = all.substr(0, 3),
                        .pieces = pieces,
                        .options = {.if_value = all.substr(12)}}));
  std::ranges::fill(bytes, '-');
  const Mutation mutation = copies.back().view();
  EXPECT_EQ(mutation.key, "key");
  EXPECT_EQ(mutation.value, "value");
  EXPECT_TRUE(mutation.pieces.empty());
  EXPECT_EQ(mutation.options.if_value, "expected");
}

TEST_F(SdkTest, OperationsEndInAnEventLoop) {
  ExpectUnavailable("nothing happened", [](Client& client) {
    absl::Status ended;
    client.PutAsync("key", "value", {},
                    [&](const absl::StatusOr<WriteResult>& result) {
                      ended = result.status();
                    });
    while (client.in_flight() > 0) {
      WaitInLoop(client);
      client.Poll();
    }
    return ended;
  });
}

TEST_F(SdkTest, WakeEndsWaitingInAnotherThread) {
  auto client = MustConnect();
  ASSERT_NE(client, nullptr);
  client->Wake();
  while (WaitInLoop(*client) == 0) client->Poll();
  client->Poll();
  // A Poll that would wait for longer than the test may take.
  ClientOptions patient = Options();
  patient.timeout = absl::Hours(10);
  auto other = Client::Connect(patient);
  ASSERT_TRUE(other.ok());
  (*other)->PutAsync("key", "value", {}, [](const auto&) {});
  std::thread waker([&] { (*other)->Wake(); });
  EXPECT_EQ((*other)->Poll(absl::Hours(10)), 0u);
  waker.join();
}

TEST(ConversionsTest, MomentOfExpiryIsRoundedUp) {
  constexpr uint64_t kMs = 1'900'000'000'000;
  const absl::Time moment = absl::FromUnixMillis(kMs);
  for (const absl::Time expires : {moment, moment - absl::Microseconds(900)}) {
    EXPECT_EQ(client::MakeWrite({.options = {.expires = expires}}).expires_ms,
              kMs);
  }
}

}  // namespace
}  // namespace whale::sdk_test
