#include "control/coordinator/refused_servers.h"

#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "common/address.h"

namespace whale::control {
namespace {

// A refused server asks its coordinators in turn, about one each second.
constexpr std::chrono::seconds kRefusalShown{10};
// Anybody who reaches the port can be refused.
constexpr size_t kMaxRefusedHosts = 32;

// "::1" for "external:ipv6:%5B::1%5D:4711".
std::string HostOfPeer(const std::string& peer) {
  const auto address =
      ParseHostPort(absl::StrReplaceAll(peer, {{"external:", ""},
                                               {"ipv4:", ""},
                                               {"ipv6:", ""},
                                               {"%5B", "["},
                                               {"%5D", "]"}}));
  return address.ok() ? address->host : "an unknown address";
}

}  // namespace

void RefusedServers::OnRefused(const std::string& peer, std::string why) {
  const auto now = std::chrono::steady_clock::now();
  const std::string host = HostOfPeer(peer);
  const std::lock_guard lock(mutex_);
  std::erase_if(by_host_, [&](const auto& entry) {
    return entry.first == host || entry.second.shown_until <= now;
  });
  if (by_host_.size() >= kMaxRefusedHosts) return;
  by_host_[host] = {std::move(why), now + kRefusalShown};
}

void RefusedServers::OnAdmitted(const std::string& peer) {
  const std::lock_guard lock(mutex_);
  by_host_.erase(HostOfPeer(peer));
}

void RefusedServers::AddTo(proto::ClusterStatus* status) const {
  const auto now = std::chrono::steady_clock::now();
  std::map<std::string, std::vector<std::string>> hosts_by_cause;
  const std::lock_guard lock(mutex_);
  for (const auto& [host, refusal] : by_host_) {
    if (refusal.shown_until <= now) continue;
    status->add_refused_server_hosts(host);
    hosts_by_cause[refusal.why].push_back(host);
  }
  for (const auto& [why, hosts] : hosts_by_cause) {
    status->add_warnings(
        absl::StrCat("the coordinator refuses servers at ",
                     absl::StrJoin(hosts, ", "), ": ", why,
                     absl::StrContains(why, "token")
                         ? "; check their --token-file against --tokens"
                         : ""));
  }
}

}  // namespace whale::control
