// Calls to an etcd that does not answer as it should. The tests with a real one
// are in etcd_store_test.
#include "control/store/etcd_client.h"

#include <grpcpp/grpcpp.h>

#include <atomic>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "control/store/open_store.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "proto/etcd.grpc.pb.h"

namespace whale::control::etcd_client_test {
namespace {

// Ends each stream in good order before it has answered, as a member does that
// is just stopping.
class StoppingEtcd final : public etcdserverpb::Lease::Service {
  grpc::Status LeaseKeepAlive(
      grpc::ServerContext*,
      grpc::ServerReaderWriter<etcdserverpb::LeaseKeepAliveResponse,
                               etcdserverpb::LeaseKeepAliveRequest>*) override {
    return grpc::Status::OK;
  }
};

// Refuses every read.
class RefusingEtcd final : public etcdserverpb::KV::Service {
 public:
  explicit RefusingEtcd(grpc::Status refusal) : refusal_(std::move(refusal)) {}

 private:
  grpc::Status Range(grpc::ServerContext*, const etcdserverpb::RangeRequest*,
                     etcdserverpb::RangeResponse*) override {
    return refusal_;
  }
  const grpc::Status refusal_;
};

// Returns the result of a read from such a member, and from a second one that
// is stopped, or works.
std::string ErrorOfRead(const grpc::Status& refusal,
                        bool second_works = false) {
  RefusingEtcd services[] = {RefusingEtcd(refusal), RefusingEtcd({})};
  std::vector<std::unique_ptr<grpc::Server>> members;
  EtcdAddress address;
  for (RefusingEtcd& service : services) {
    grpc::ServerBuilder builder;
    int port = 0;
    builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(),
                             &port);
    builder.RegisterService(&service);
    members.push_back(builder.BuildAndStart());
    address.endpoints.push_back(absl::StrCat("127.0.0.1:", port));
  }
  if (!second_works) members.pop_back();
  const auto client = EtcdClient::Create(address, ClientSecurity());
  return (*client)
      ->Range({}, absl::Seconds(second_works ? 60 : 2))
      .status()
      .ToString();
}

TEST(EtcdClient, DeadMemberDoesNotHideTheReplyOfALiveOne) {
  EXPECT_THAT(
      ErrorOfRead({grpc::StatusCode::UNAVAILABLE, "etcdserver: no leader"}),
      ::testing::HasSubstr("etcdserver: no leader"));
}

TEST(EtcdClient, OnlyErrorsOfTheRequestOrOfAllMembersEndACall) {
  using grpc::StatusCode;
  for (int code = StatusCode::CANCELLED; code <= StatusCode::UNAUTHENTICATED;
       ++code) {
    const bool ends = code == StatusCode::NOT_FOUND ||
                      code == StatusCode::INVALID_ARGUMENT ||
                      code == StatusCode::PERMISSION_DENIED;
    EXPECT_THAT(ErrorOfRead({static_cast<StatusCode>(code), "refused"},
                            /*second_works=*/true),
                ::testing::EndsWith(ends ? "refused" : "OK"))
        << code;
  }
}

TEST(EtcdClient, FullEtcdIsReportedWithTheCure) {
  EXPECT_THAT(ErrorOfRead({grpc::StatusCode::RESOURCE_EXHAUSTED,
                           "etcdserver: mvcc: database space exceeded"}),
              ::testing::HasSubstr("etcdctl alarm disarm"));
}

// Elects whoever asks, and renews its lease. Once it has lost its quorum, it
// serves no read, and still renews the lease, as etcd 3.4.23 does.
class LyingEtcd final : public etcdserverpb::KV::Service {
 public:
  struct Leases final : etcdserverpb::Lease::Service {
    grpc::Status LeaseGrant(grpc::ServerContext*,
                            const etcdserverpb::LeaseGrantRequest*,
                            etcdserverpb::LeaseGrantResponse* lease) override {
      lease->set_id(1);
      return grpc::Status::OK;
    }
    grpc::Status LeaseKeepAlive(
        grpc::ServerContext*,
        grpc::ServerReaderWriter<etcdserverpb::LeaseKeepAliveResponse,
                                 etcdserverpb::LeaseKeepAliveRequest>* stream)
        override {
      etcdserverpb::LeaseKeepAliveResponse response;
      response.set_ttl(1);
      stream->Write(response);
      return grpc::Status::OK;
    }
  } leases;
  std::atomic<bool> has_quorum = true;

 private:
  grpc::Status Range(grpc::ServerContext*,
                     const etcdserverpb::RangeRequest* request,
                     etcdserverpb::RangeResponse* response) override {
    if (!has_quorum) return {grpc::StatusCode::UNAVAILABLE, "timed out"};
    if (request->key() != "/whale/leader") return grpc::Status::OK;
    etcdserverpb::KeyValue* key = response->add_kvs();
    key->set_create_revision(1);
    key->set_lease(1);
    return grpc::Status::OK;
  }
  grpc::Status Txn(grpc::ServerContext* context,
                   const etcdserverpb::TxnRequest* request,
                   etcdserverpb::TxnResponse* response) override {
    for (const etcdserverpb::RequestOp& operation : request->success()) {
      Range(context, &operation.request_range(),
            response->add_responses()->mutable_response_range());
    }
    return grpc::Status::OK;
  }
};

TEST(EtcdStore, KeepAlivesWithoutAQuorumDoNotProlongTheTerm) {
  LyingEtcd etcd;
  grpc::ServerBuilder builder;
  int port = 0;
  builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(),
                           &port);
  builder.RegisterService(&etcd).RegisterService(&etcd.leases);
  const std::unique_ptr<grpc::Server> server = builder.BuildAndStart();
  BootClock clock;
  StoreOptions options;
  options.clock = &clock;
  options.term = absl::Seconds(1);
  const auto store =
      OpenConfigStore(absl::StrCat("etcd:http://127.0.0.1:", port), options);
  ASSERT_TRUE(store.ok()) << store.status();
  std::string leader;
  ASSERT_TRUE((*store)->Campaign(absl::Seconds(60), &leader).value_or(false));
  etcd.has_quorum = false;
  const absl::Time deadline = absl::Now() + absl::Seconds(120);
  while ((*store)->LeadershipEndNs() > clock.NowNs()) {
    ASSERT_LT(absl::Now(), deadline);
    absl::SleepFor(absl::Milliseconds(20));
  }
}

// A coordinator gives its leadership up when its lease is gone.
TEST(EtcdClient, CallWithoutAnAnswerDoesNotMeanThatTheLeaseIsGone) {
  StoppingEtcd etcd;
  grpc::ServerBuilder builder;
  int port = 0;
  builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(),
                           &port);
  builder.RegisterService(&etcd);
  const std::unique_ptr<grpc::Server> server = builder.BuildAndStart();
  ASSERT_NE(server, nullptr);
  const auto client = EtcdClient::Create(
      {.endpoints = {absl::StrCat("127.0.0.1:", port)}}, ClientSecurity());
  ASSERT_TRUE(client.ok()) << client.status();
  const auto seconds = (*client)->KeepLease(1, absl::Milliseconds(500));
  EXPECT_FALSE(seconds.ok()) << *seconds << " s";
}

}  // namespace
}  // namespace whale::control::etcd_client_test
