#include "control/store/etcd_members.h"

#include <algorithm>
#include <set>

#include "common/address.h"

namespace whale::control {
namespace {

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
           const auto answer =
               http->Call({.url = url + "/version",
                           .tls = tls,
                           .timeout = absl::Milliseconds(1500)});
           // Peers may have a CA of their own.
           return answer.ok() || absl::IsUnauthenticated(answer.status());
         });
}

}  // namespace

std::vector<proto::StoreMember> ProbeMembers(
    const etcdserverpb::MemberListResponse& list, const TlsFiles& tls,
    HttpClient* http) {
  std::vector<proto::StoreMember> members;
  for (const etcdserverpb::Member& listed : list.members()) {
    proto::StoreMember& member = members.emplace_back();
    if (!listed.peerurls().empty())
      member.set_host(HostOfUrl(listed.peerurls(0)));
    member.set_name(listed.name().empty() ? member.host() : listed.name());
    member.set_votes(!listed.islearner());
    member.set_alive(listed.id() == list.header().member_id() ||
                     MemberRuns(listed, tls, http));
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
