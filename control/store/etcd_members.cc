#include "control/store/etcd_members.h"

#include <algorithm>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "absl/time/clock.h"
#include "common/address.h"
#include "common/status_macros.h"
#include "common/unit_text.h"

namespace whale::control {
namespace {

constexpr absl::Duration kProbeTimeout = absl::Milliseconds(2500);
constexpr absl::Duration kQuotaAge = absl::Minutes(1);

std::string HostOfUrl(const std::string& url) {
  const auto address = ParseEtcdAddress(url);
  return address.ok() ? ParseHostPort(address->endpoints[0])->host : url;
}

bool MemberRuns(const etcdserverpb::Member& member, const TlsFiles& tls,
                HttpClient* http) {
  std::vector<std::string> urls;
  for (const std::string& url : member.clienturls()) {
    // These would lead to the member on this host.
    const std::string host = HostOfUrl(url);
    if (!IsLoopbackHost(host) && host != "0.0.0.0" && host != "::") {
      urls.push_back(url);
    }
  }
  urls.insert(urls.end(), member.peerurls().begin(), member.peerurls().end());
  return !member.name().empty() &&
         std::ranges::any_of(urls, [&](const std::string& url) {
           const auto answer = http->Call(
               {.url = url + "/version", .tls = tls, .timeout = kProbeTimeout});
           // Peers may have a CA of their own.
           return answer.ok() || absl::IsUnauthenticated(answer.status());
         });
}

}  // namespace

int64_t EtcdMembers::QuotaBytes(const std::string& url) {
  const std::lock_guard lock(mutex_);
  Quota& quota = quotas_[url];
  if (absl::Now() - quota.read_at < kQuotaAge) return quota.bytes;
  quota.read_at = absl::Now();
  const auto metrics = http_.Call(
      {.url = url + "/metrics", .tls = tls_, .timeout = kProbeTimeout});
  if (!metrics.ok()) return quota.bytes;
  for (absl::string_view line : absl::StrSplit(metrics->body, '\n')) {
    double bytes = 0;
    if (absl::ConsumePrefix(&line, "etcd_server_quota_backend_bytes ") &&
        absl::SimpleAtod(line, &bytes) && bytes > 0 && bytes < 1e18) {
      quota.bytes = static_cast<int64_t>(bytes);
    }
  }
  return quota.bytes;
}

std::string EtcdMembers::TroubleOf(const std::string& url,
                                   const etcdserverpb::StatusResponse& status) {
  const std::string errors = absl::StrJoin(status.errors(), "; ");
  const int64_t quota =
      status.dbsizequota() != 0 ? status.dbsizequota() : QuotaBytes(url);
  // etcd raises its alarm only when it refuses the first write.
  if (absl::StrContains(errors, "NOSPACE") ||
      (quota > 0 && status.dbsize() >= quota - quota / 100)) {
    return absl::StrCat("etcd is out of space at ", HumanBytes(status.dbsize()),
                        "; ", kFullEtcdFix);
  }
  // One member without a leader says nothing about the others.
  if (!absl::StrContains(errors, "alarm")) return "";
  return absl::StrCat("etcd refuses writes (",
                      absl::StripAsciiWhitespace(errors),
                      "); see `etcdctl alarm list`");
}

absl::StatusOr<std::vector<proto::StoreMember>> EtcdMembers::Probe() {
  WHALE_ASSIGN_OR_RETURN(const auto list, client_->MemberList(kProbeTimeout));
  const auto endpoints = client_->StatusOfEach(kProbeTimeout);
  std::vector<proto::StoreMember> members;
  for (const etcdserverpb::Member& listed : list.members()) {
    proto::StoreMember& member = members.emplace_back();
    if (!listed.peerurls().empty())
      member.set_host(HostOfUrl(listed.peerurls(0)));
    member.set_name(listed.name().empty() ? member.host() : listed.name());
    member.set_votes(!listed.islearner());
    member.set_id(listed.id());
    bool replies = listed.id() == list.header().member_id();
    bool is_cut_off = false;
    for (const auto& [url, status] : endpoints) {
      if (!status.ok() || status->header().member_id() != listed.id()) continue;
      replies = true;
      member.set_trouble(TroubleOf(url, *status));
      is_cut_off = member.trouble().empty() && !status->errors().empty();
      member.set_is_reached(true);
      if (IsLoopbackHost(HostOfUrl(url))) member.set_is_local(true);
    }
    member.set_alive(!is_cut_off &&
                     (replies || MemberRuns(listed, tls_, &http_)));
  }
  std::ranges::sort(members, {}, &proto::StoreMember::name);
  return members;
}

std::string OnlyStoreHost(const EtcdAddress& address) {
  std::set<std::string> hosts;
  for (const std::string& endpoint : address.endpoints) {
    hosts.insert(ParseHostPort(endpoint)->host);
  }
  return hosts.size() == 1 && !IsLoopbackHost(*hosts.begin()) ? *hosts.begin()
                                                              : "";
}

}  // namespace whale::control
