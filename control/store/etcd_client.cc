#include "control/store/etcd_client.h"

#include <algorithm>
#include <array>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "absl/time/clock.h"
#include "common/address.h"
#include "common/status_macros.h"
#include "control/rpc/channel.h"
#include "control/rpc/credentials.h"
#include "proto/etcd.grpc.pb.h"

namespace whale::control {
namespace {

using etcdserverpb::KV;
using etcdserverpb::Lease;

// A member that does not answer must not use up the time for the others.
constexpr absl::Duration kOneMember = absl::Milliseconds(700);
// While etcd elects a leader, it drops writes without a reply. So these are
// repeated sooner, unless etcd has been slow for longer than an election takes.
constexpr absl::Duration kOneWrite = absl::Milliseconds(200);
constexpr absl::Duration kElection = absl::Milliseconds(2500);
constexpr absl::Duration kPause = absl::Milliseconds(50);

bool MayTryAnother(const grpc::Status& status) {
  // Releases of etcd before 3.5 give no code when a request's time is over
  // (etcd-io/etcd, pull request 12885).
  const bool took_too_long =
      status.error_code() == grpc::StatusCode::UNKNOWN &&
      (status.error_message() == "context deadline exceeded" ||
       status.error_message() == "context canceled");
  return took_too_long ||
         status.error_code() == grpc::StatusCode::UNAVAILABLE ||
         status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED ||
         status.error_code() == grpc::StatusCode::CANCELLED;
}

absl::Status FromEtcd(const grpc::Status& status) {
  if (!absl::StrContains(status.error_message(), "database space exceeded")) {
    return FromGrpc(status);
  }
  return absl::ResourceExhaustedError(absl::StrCat(
      "etcd is out of space (", status.error_message(),
      "); run `etcdctl compact REVISION`, `etcdctl defrag` and `etcdctl alarm "
      "disarm`, and start etcd with --auto-compaction-retention"));
}

}  // namespace

absl::StatusOr<EtcdAddress> ParseEtcdAddress(std::string_view text) {
  EtcdAddress address;
  int with_tls = 0;
  const std::vector<std::string> urls = absl::StrSplit(
      absl::string_view(text.data(), text.size()), ',', absl::SkipEmpty());
  for (const std::string& url : urls) {
    absl::string_view rest = url;
    const bool tls = absl::ConsumePrefix(&rest, "https://");
    if (!tls && !absl::ConsumePrefix(&rest, "http://")) {
      return absl::InvalidArgumentError(absl::StrCat(
          "'", url, "' is no address of etcd; give http://HOST:PORT"));
    }
    absl::ConsumeSuffix(&rest, "/");
    WHALE_ASSIGN_OR_RETURN(const HostPort endpoint,
                           ParseHostPort(std::string(rest)));
    with_tls += tls;
    address.endpoints.push_back(endpoint.Text());
  }
  if (address.endpoints.empty()) {
    return absl::InvalidArgumentError(
        "no member of etcd is named; give etcd:http://HOST:PORT,...");
  }
  address.tls = with_tls > 0;
  if (with_tls != 0 && with_tls != static_cast<int>(urls.size())) {
    return absl::InvalidArgumentError(
        "all members of etcd must be http, or all https");
  }
  return address;
}

class EtcdClient::Impl {
 public:
  explicit Impl(std::vector<std::string> endpoints)
      : endpoints_(std::move(endpoints)) {}

  void Add(std::shared_ptr<Channel> channel) {
    channels_.push_back(std::move(channel));
  }

  using Try = absl::FunctionRef<grpc::Status(
      const std::shared_ptr<grpc::Channel>& channel,
      grpc::ClientContext* context)>;
  absl::Status Call(absl::Duration timeout, Try one, bool writes = false) {
    const absl::Time deadline = absl::Now() + timeout;
    grpc::Status status;
    std::string said;  // latest reason from a member that was reached
    while (true) {
      const size_t first = preferred();
      for (size_t i = 0; i < channels_.size(); ++i) {
        const size_t at = (first + i) % channels_.size();
        grpc::ClientContext context;
        const absl::Time begin = absl::Now();
        context.set_deadline(absl::ToChronoTime(
            std::min(deadline, begin + TimeForCall(begin, writes))));
        status = one(channels_[at]->ForCall(), &context);
        if (status.ok()) NoteReply(absl::Now() - begin);
        if (writes)
          NoteWrite(status.ok() && absl::Now() - begin < kOneWrite, begin);
        if (status.ok()) Prefer(at);
        if (status.ok() || !MayTryAnother(status)) return FromEtcd(status);
        // The next call must not spend its time on this member first.
        Prefer((at + 1) % channels_.size());
        if (status.error_code() != grpc::StatusCode::DEADLINE_EXCEEDED &&
            channels_[at]->IsConnected()) {
          said = status.error_message();
        }
        if (absl::Now() >= deadline) return NoAnswer(status, said);
      }
      if (absl::Now() + kPause >= deadline) return NoAnswer(status, said);
      absl::SleepFor(kPause);
    }
  }

 private:
  // Includes `said`, so that a dead member does not hide a live one's reason.
  absl::Status NoAnswer(const grpc::Status& last,
                        const std::string& said) const {
    std::string why = last.error_message();
    if (!said.empty() && said != why) {
      absl::StrAppend(&why, "; the last answer was: ", said);
    }
    return absl::UnavailableError(absl::StrCat("etcd at ",
                                               absl::StrJoin(endpoints_, ", "),
                                               " gives no answer: ", why));
  }
  // A write takes up to three round trips: to a member, from there to etcd's
  // leader, and to a quorum.
  absl::Duration TimeForCall(absl::Time now, bool writes) {
    const std::lock_guard lock(mutex_);
    const bool hurries = writes && now - slow_since_ < kElection;
    return (hurries ? kOneWrite : kOneMember) + 2 * std::ranges::min(replies_);
  }
  void NoteReply(absl::Duration took) {
    const std::lock_guard lock(mutex_);
    replies_[reply_count_++ % replies_.size()] = took;
  }
  void NoteWrite(bool was_prompt, absl::Time begin) {
    const std::lock_guard lock(mutex_);
    slow_since_ =
        was_prompt ? absl::InfiniteFuture() : std::min(slow_since_, begin);
  }
  size_t preferred() {
    const std::lock_guard lock(mutex_);
    return preferred_;
  }
  void Prefer(size_t at) {
    const std::lock_guard lock(mutex_);
    preferred_ = at;
  }

  const std::vector<std::string> endpoints_;
  std::vector<std::shared_ptr<Channel>> channels_;
  std::mutex mutex_;
  std::array<absl::Duration, 4>
      replies_;             // their last times; guarded by mutex_
  size_t reply_count_ = 0;  // guarded by mutex_
  size_t preferred_ = 0;    // guarded by mutex_
  absl::Time slow_since_ = absl::InfiniteFuture();  // guarded by mutex_
};

EtcdClient::EtcdClient(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
EtcdClient::~EtcdClient() = default;

absl::StatusOr<std::unique_ptr<EtcdClient>> EtcdClient::Create(
    const EtcdAddress& address, const ClientSecurity& security) {
  ClientSecurity own = security;
  own.token.clear();
  if (!address.tls) own.tls = {};
  if (address.tls && own.tls.empty()) {
    return absl::InvalidArgumentError(
        "https needs --tls-ca, --tls-cert and --tls-key");
  }
  WHALE_ASSIGN_OR_RETURN(const ChannelMaker maker, ChannelMaker::Create(own));
  auto impl = std::make_unique<Impl>(address.endpoints);
  for (const std::string& endpoint : address.endpoints) {
    WHALE_ASSIGN_OR_RETURN(auto channel, maker.OpenLasting(endpoint));
    impl->Add(std::move(channel));
  }
  return std::unique_ptr<EtcdClient>(new EtcdClient(std::move(impl)));
}

absl::StatusOr<etcdserverpb::RangeResponse> EtcdClient::Range(
    const etcdserverpb::RangeRequest& request, absl::Duration timeout) {
  etcdserverpb::RangeResponse response;
  WHALE_RETURN_IF_ERROR(
      impl_->Call(timeout, [&](const auto& channel, auto* context) {
        return KV::NewStub(channel)->Range(context, request, &response);
      }));
  return response;
}

absl::StatusOr<etcdserverpb::TxnResponse> EtcdClient::Txn(
    const etcdserverpb::TxnRequest& request, absl::Duration timeout) {
  etcdserverpb::TxnResponse response;
  WHALE_RETURN_IF_ERROR(impl_->Call(
      timeout,
      [&](const auto& channel, auto* context) {
        return KV::NewStub(channel)->Txn(context, request, &response);
      },
      /*writes=*/true));
  return response;
}

absl::StatusOr<etcdserverpb::LeaseGrantResponse> EtcdClient::GrantLease(
    int64_t seconds, absl::Duration timeout) {
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(seconds);
  etcdserverpb::LeaseGrantResponse response;
  WHALE_RETURN_IF_ERROR(
      impl_->Call(timeout, [&](const auto& channel, auto* context) {
        return Lease::NewStub(channel)->LeaseGrant(context, request, &response);
      }));
  if (response.error().empty()) return response;
  return absl::UnavailableError("etcd gives no lease: " + response.error());
}

absl::StatusOr<int64_t> EtcdClient::KeepLease(int64_t id,
                                              absl::Duration timeout) {
  etcdserverpb::LeaseKeepAliveRequest request;
  request.set_id(id);
  etcdserverpb::LeaseKeepAliveResponse response;
  WHALE_RETURN_IF_ERROR(
      impl_->Call(timeout, [&](const auto& channel, auto* context) {
        const auto stub = Lease::NewStub(channel);
        const auto stream = stub->LeaseKeepAlive(context);
        const bool answered = stream->Write(request) && stream->Read(&response);
        stream->WritesDone();
        // The stream has done its work; how it ends does not matter.
        if (answered) context->TryCancel();
        const grpc::Status status = stream->Finish();
        if (answered || !status.ok()) return answered ? grpc::Status() : status;
        // Not the same as a lease that is gone, which is an answer.
        return grpc::Status(grpc::StatusCode::UNAVAILABLE,
                            "it ended the call without an answer");
      }));
  return response.ttl();
}

absl::StatusOr<etcdserverpb::MemberListResponse> EtcdClient::MemberList(
    absl::Duration timeout) {
  etcdserverpb::MemberListResponse response;
  WHALE_RETURN_IF_ERROR(
      impl_->Call(timeout, [&](const auto& channel, auto* context) {
        return etcdserverpb::Cluster::NewStub(channel)->MemberList(context, {},
                                                                   &response);
      }));
  return response;
}

absl::Status EtcdClient::RevokeLease(int64_t id, absl::Duration timeout) {
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(id);
  etcdserverpb::LeaseRevokeResponse response;
  return impl_->Call(
      timeout,
      [&](const auto& channel, auto* context) {
        return Lease::NewStub(channel)->LeaseRevoke(context, request,
                                                    &response);
      },
      /*writes=*/true);
}

}  // namespace whale::control
