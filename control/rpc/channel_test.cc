// Channels to a coordinator on loopback that comes and goes.
#include "control/rpc/channel.h"

#include <grpcpp/grpcpp.h>

#include <cstdlib>
#include <memory>
#include <mutex>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "control/rpc/cluster_client.h"
#include "control/rpc/credentials.h"
#include "control/rpc/test_tls_files.h"
#include "gtest/gtest.h"
#include "proto/control.grpc.pb.h"

namespace whale::control::channel_test {
namespace {

class Coordinator final : public proto::Cluster::Service {
 public:
  explicit Coordinator(const std::string& address = "127.0.0.1:0",
                       const TlsFiles& tls = {})
      : credentials_(*ServerCredentialsOf(tls)) {
    grpc::ServerBuilder builder;
    builder.AddListeningPort(address, credentials_, &port_);
    builder.RegisterService(this);
    server_ = builder.BuildAndStart();
  }
  std::string address() const { return absl::StrCat("127.0.0.1:", port_); }

 private:
  grpc::Status GetStatus(grpc::ServerContext*, const proto::GetStatusRequest*,
                         proto::ClusterStatus*) override {
    return grpc::Status::OK;
  }

  const std::shared_ptr<grpc::ServerCredentials> credentials_;
  int port_ = 0;
  std::unique_ptr<grpc::Server> server_;
};

// Three coordinators behind a load balancer. Every third connection leads to
// the leader, and the standbys name an address that is out of reach.
class Balanced final : public proto::Cluster::Service {
 public:
  Balanced() {
    grpc::ServerBuilder builder;
    builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(),
                             &port_);
    builder.RegisterService(this);
    server_ = builder.BuildAndStart();
  }
  std::string address() const { return absl::StrCat("127.0.0.1:", port_); }

 private:
  grpc::Status GetStatus(grpc::ServerContext* context,
                         const proto::GetStatusRequest*,
                         proto::ClusterStatus*) override {
    const std::lock_guard lock(mutex_);
    connections_.insert(context->peer());
    if (connections_.size() % 3 == 0) return grpc::Status::OK;
    context->AddTrailingMetadata(kLeaderHeader,
                                 absl::StrCat("127.0.0.99:", port_));
    return {grpc::StatusCode::UNAVAILABLE, "it stands by"};
  }

  std::mutex mutex_;
  std::set<std::string> connections_;
  int port_ = 0;
  std::unique_ptr<grpc::Server> server_;
};

bool CallOnce(Channel& channel) {
  grpc::ClientContext context;
  proto::ClusterStatus status;
  return proto::Cluster::NewStub(channel.ForCall())
      ->GetStatus(&context, {}, &status)
      .ok();
}

TEST(Channel, ProxyInTheEnvironmentIsIgnored) {
  const Coordinator coordinator;
  const Coordinator no_proxy;  // refuses CONNECT
  unsetenv("no_proxy");
  unsetenv("no_grpc_proxy");
  setenv("grpc_proxy", ("http://" + no_proxy.address()).c_str(), 1);
  ClusterClient client({coordinator.address()});
  EXPECT_EQ(client.GetStatus(absl::Seconds(20)).status(), absl::OkStatus());
  unsetenv("grpc_proxy");
}

TEST(Channel, LeaderIsFoundBehindALoadBalancer) {
  const Balanced coordinators;
  ClusterClient client({coordinators.address()});
  EXPECT_EQ(client.GetStatus(absl::Seconds(20)).status(), absl::OkStatus());
}

TEST(Channel, FirstCallAfterThePeerIsBackSucceeds) {
  auto coordinator = std::make_unique<Coordinator>();
  const std::string address = coordinator->address();
  const auto channel = ChannelMaker::Create({})->OpenLasting(address);
  ASSERT_TRUE(channel.ok()) << channel.status();
  coordinator.reset();
  EXPECT_FALSE(CallOnce(**channel));
  EXPECT_FALSE((*channel)->IsConnected());
  coordinator = std::make_unique<Coordinator>(address);
  EXPECT_TRUE(CallOnce(**channel));
  EXPECT_TRUE((*channel)->IsConnected());
}

TEST(Channel, RunningServerAndClientUseRenewedCertificates) {
  const TestTlsFiles files;
  files.Renew();
  auto coordinator =
      std::make_unique<Coordinator>("127.0.0.1:0", files.paths());
  const std::string address = coordinator->address();
  ClusterClient old_client({address}, {.tls = files.paths()});
  EXPECT_EQ(old_client.GetStatus(absl::Seconds(20)).status(), absl::OkStatus());
  files.Renew();
  ClusterClient new_client({address}, {.tls = files.paths()});
  EXPECT_EQ(new_client.GetStatus(absl::Seconds(20)).status(), absl::OkStatus());
  coordinator.reset();
  coordinator = std::make_unique<Coordinator>(address, files.paths());
  EXPECT_EQ(old_client.GetStatus(absl::Seconds(20)).status(), absl::OkStatus());
}

TEST(Channel, IsSharedByAFewWhoStartTogetherWithEqualCertificates) {
  const TestTlsFiles files;
  files.Renew();
  const Coordinator coordinator("127.0.0.1:0", files.paths());
  absl::Time now = absl::Now();
  std::multiset<std::shared_ptr<Channel>> opened;
  // Returns how many have the channel now.
  const auto open = [&](const ClientSecurity& security) {
    return opened.count(
        *opened.insert(*ChannelMaker::Create(security)->OpenShared(
            coordinator.address(), now)));
  };
  ClientSecurity security{.tls = files.paths()};
  for (size_t i = 0; i < 27; ++i) {
    security.token = absl::StrCat("token-of-client-number-", i);
    EXPECT_EQ(open(security), i % 25 + 1);
  }
  EXPECT_TRUE(CallOnce(**opened.begin()));
  EXPECT_EQ(open({}), 1u);
  files.Renew();
  EXPECT_EQ(open(security), 1u);
  EXPECT_EQ(open(security), 2u);
  now += absl::Seconds(6);
  EXPECT_EQ(open(security), 1u);
}

}  // namespace
}  // namespace whale::control::channel_test
