#include "control/store/etcd_client.h"

#include <algorithm>
#include <array>
#include <utility>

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
#include "control/store/etcd_attempts.h"

namespace whale::control {
namespace {

// A member that does not answer must not use up the time for the others.
constexpr absl::Duration kOneMember = absl::Milliseconds(700);
// While etcd elects a leader, it drops writes without a reply. So these are
// repeated sooner, unless etcd has been slow for longer than an election takes.
// Earlier attempts stay open, and the first reply counts.
constexpr absl::Duration kOneWrite = absl::Milliseconds(200);
constexpr absl::Duration kElection = absl::Milliseconds(2500);
constexpr absl::Duration kPause = absl::Milliseconds(50);

bool IsEtcdFull(const grpc::Status& status) {
  return absl::StrContains(status.error_message(), "database space exceeded");
}

// Returns true if every member would say the same. Any other error may be of
// one member, whatever its code: a learner refuses with FAILED_PRECONDITION in
// etcd 3.6, and an overloaded member with RESOURCE_EXHAUSTED (etcd-io/etcd,
// api/v3rpc/rpctypes/error.go).
bool EndsCall(const grpc::Status& status) {
  switch (status.error_code()) {
    case grpc::StatusCode::INVALID_ARGUMENT:  // such as a request too large
    case grpc::StatusCode::PERMISSION_DENIED:
      return true;
    default:
      return IsEtcdFull(status) ||
             absl::StrContains(status.error_message(), "larger than max");
  }
}

absl::Status FromEtcd(const grpc::Status& status) {
  if (!IsEtcdFull(status)) return FromGrpc(status);
  return absl::ResourceExhaustedError(absl::StrCat(
      "etcd is out of space (", status.error_message(), "); ", kFullEtcdFix));
}

}  // namespace

absl::StatusOr<EtcdAddress> ParseEtcdAddress(std::string_view text) {
  if (text.find_first_of("@?") != std::string_view::npos) {
    return absl::InvalidArgumentError(absl::StrCat(
        "'", WithoutPassword(text),
        "' has a user, password or query, which Whale does not send to etcd; "
        "give http(s)://HOST:PORT,..., and authenticate with a certificate"));
  }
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
  explicit Impl(EtcdAddress address) : address_(std::move(address)) {}

  void Add(std::shared_ptr<Channel> channel) {
    channels_.push_back(std::move(channel));
  }

  template <typename Reply>
  absl::StatusOr<Reply> Call(const char* method,
                             const google::protobuf::MessageLite& request,
                             absl::Duration timeout, bool writes = false) {
    const absl::Time deadline = absl::Now() + timeout;
    EtcdAttempts attempts(method, request, deadline);
    Reply reply;
    WHALE_RETURN_IF_ERROR(Try(attempts, deadline, writes, &reply));
    return reply;
  }

  std::vector<EndpointStatus> StatusOfEach(absl::Duration timeout) {
    EtcdAttempts attempts("Maintenance/Status", etcdserverpb::StatusRequest(),
                          absl::Now() + timeout);
    std::vector<EndpointStatus> all(channels_.size());
    for (size_t at = 0; at < all.size(); ++at) {
      all[at].url =
          (address_.tls ? "https://" : "http://") + address_.endpoints[at];
      attempts.Start(at, channels_[at]->ForCall());
    }
    for (size_t left = all.size(); left > 0; --left) {
      const auto* ended = attempts.Next(absl::InfiniteFuture());
      if (ended == nullptr) break;
      auto& reply = all[ended->endpoint].reply;
      const grpc::Status status = ended->Parse(&reply.emplace());
      if (!status.ok()) reply = FromEtcd(status);
    }
    return all;
  }

 private:
  absl::Status Try(EtcdAttempts& attempts, absl::Time deadline, bool writes,
                   google::protobuf::MessageLite* reply) {
    grpc::Status status(grpc::StatusCode::DEADLINE_EXCEEDED,
                        "Deadline Exceeded");
    std::string said;  // latest reason from a member that was reached
    const size_t first = preferred();
    for (size_t i = 0; absl::Now() < deadline; ++i) {
      const size_t at = (first + i) % channels_.size();
      const size_t next = (at + 1) % channels_.size();
      const auto* newest = attempts.Start(at, channels_[at]->ForCall());
      absl::Time until = newest->begin + TimeForCall(newest->begin, writes);
      while (const auto* ended = attempts.Next(std::min(until, deadline))) {
        status = ended->Parse(reply);
        if (status.ok()) NoteReply(*ended, writes);
        // A lease that is gone is a proper reply, and part of each failover,
        // in which the next member may be on the lost host.
        if (status.ok() || status.error_code() == grpc::StatusCode::NOT_FOUND) {
          return FromEtcd(status);
        }
        if (EndsCall(status)) {
          Prefer((ended->endpoint + 1) % channels_.size());
          return FromEtcd(status);
        }
        if (status.error_code() != grpc::StatusCode::DEADLINE_EXCEEDED &&
            channels_[ended->endpoint]->IsConnected()) {
          said = status.error_message();
        }
        if (ended != newest) continue;
        until = absl::Now() + (next == first ? kPause : absl::ZeroDuration());
      }
      if (writes) NoteWrite(/*was_prompt=*/false, newest->begin);
      // The next call must not spend its time on this member first.
      Prefer(next);
    }
    return NoAnswer(status, said);
  }
  // Includes `said`, so that a dead member does not hide a live one's reason.
  absl::Status NoAnswer(const grpc::Status& last,
                        const std::string& said) const {
    std::string why = last.error_message();
    if (!said.empty() && said != why) {
      absl::StrAppend(&why, "; the last answer was: ", said);
    }
    return absl::UnavailableError(
        absl::StrCat("etcd at ", absl::StrJoin(address_.endpoints, ", "),
                     " gives no answer: ", why,
                     "; start the members of etcd that are down, or check the "
                     "network to them"));
  }
  // A write takes up to three round trips: to a member, from there to etcd's
  // leader, and to a quorum.
  absl::Duration TimeForCall(absl::Time now, bool writes) {
    const std::lock_guard lock(mutex_);
    const bool hurries = writes && now - slow_since_ < kElection;
    return (hurries ? kOneWrite : kOneMember) + 2 * std::ranges::min(replies_);
  }
  void NoteReply(const EtcdAttempts::Attempt& attempt, bool writes) {
    const absl::Duration took = absl::Now() - attempt.begin;
    if (writes) NoteWrite(took < kOneWrite, attempt.begin);
    Prefer(attempt.endpoint);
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

  const EtcdAddress address_;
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
  WHALE_ASSIGN_OR_RETURN(ChannelMaker maker, ChannelMaker::Create(own));
  maker.AllowForSlowPeer();
  auto impl = std::make_unique<Impl>(address);
  for (const std::string& endpoint : address.endpoints) {
    WHALE_ASSIGN_OR_RETURN(auto channel, maker.OpenLasting(endpoint));
    impl->Add(std::move(channel));
  }
  return std::unique_ptr<EtcdClient>(new EtcdClient(std::move(impl)));
}

absl::StatusOr<etcdserverpb::RangeResponse> EtcdClient::Range(
    const etcdserverpb::RangeRequest& request, absl::Duration timeout) {
  return impl_->Call<etcdserverpb::RangeResponse>("KV/Range", request, timeout);
}

absl::StatusOr<etcdserverpb::TxnResponse> EtcdClient::Txn(
    const etcdserverpb::TxnRequest& request, absl::Duration timeout) {
  return impl_->Call<etcdserverpb::TxnResponse>("KV/Txn", request, timeout,
                                                /*writes=*/true);
}

absl::StatusOr<etcdserverpb::LeaseGrantResponse> EtcdClient::GrantLease(
    int64_t seconds, absl::Duration timeout) {
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(seconds);
  WHALE_ASSIGN_OR_RETURN(auto response,
                         impl_->Call<etcdserverpb::LeaseGrantResponse>(
                             "Lease/LeaseGrant", request, timeout));
  if (response.error().empty()) return response;
  return absl::UnavailableError("etcd gives no lease: " + response.error());
}

absl::StatusOr<int64_t> EtcdClient::KeepLease(int64_t id,
                                              absl::Duration timeout) {
  etcdserverpb::LeaseKeepAliveRequest request;
  request.set_id(id);
  // On the wire, a stream of one request is the same as a plain call.
  WHALE_ASSIGN_OR_RETURN(const auto response,
                         impl_->Call<etcdserverpb::LeaseKeepAliveResponse>(
                             "Lease/LeaseKeepAlive", request, timeout));
  return response.ttl();
}

absl::StatusOr<etcdserverpb::MemberListResponse> EtcdClient::MemberList(
    absl::Duration timeout) {
  return impl_->Call<etcdserverpb::MemberListResponse>(
      "Cluster/MemberList", etcdserverpb::MemberListRequest(), timeout);
}

std::vector<EtcdClient::EndpointStatus> EtcdClient::StatusOfEach(
    absl::Duration timeout) {
  return impl_->StatusOfEach(timeout);
}

absl::Status EtcdClient::RevokeLease(int64_t id, absl::Duration timeout) {
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(id);
  return impl_
      ->Call<etcdserverpb::LeaseRevokeResponse>("Lease/LeaseRevoke", request,
                                                timeout, /*writes=*/true)
      .status();
}

}  // namespace whale::control
