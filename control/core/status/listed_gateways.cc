#include "control/core/status/listed_gateways.h"

#include <algorithm>
#include <set>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/address.h"
#include "common/check.h"

namespace whale::control {
namespace {

bool IsGatewayAt(const proto::GatewayReport& report, const std::string& entry) {
  const auto is_entry = [&entry](const std::string& name) {
    return absl::EqualsIgnoreCase(name, entry);
  };
  if (std::ranges::any_of(report.names(), is_entry) ||
      is_entry(report.address())) {
    return true;
  }
  // One that listens on all addresses is usually listed by its host's name.
  const auto own = ParseHostPort(report.address());
  return own.ok() && is_entry(HostPort{report.host(), own->port}.Text());
}

// A sidecar on loopback, or a gateway on another port, is not the listed one.
bool MayBeGatewayAt(const proto::GatewayReport& report,
                    const std::string& entry) {
  const auto own = ParseHostPort(report.address());
  const auto listed = ParseHostPort(entry);
  return own.ok() && listed.ok() && own->port == listed->port &&
         (!IsLoopbackHost(own->host) || IsLoopbackHost(listed->host));
}

}  // namespace

void FindSilentGateways(const std::vector<const proto::GatewayReport*>& reports,
                        proto::ListedGateways* listed) {
  std::set<std::string> silent(listed->addresses().begin(),
                               listed->addresses().end());
  std::vector<const proto::GatewayReport*> nameless;
  for (const proto::GatewayReport* report : reports) {
    bool is_listed = false;
    for (const std::string& entry : listed->addresses()) {
      if (!IsGatewayAt(*report, entry)) continue;
      is_listed = true;
      silent.erase(entry);
    }
    if (!is_listed && !report->has_is_ready()) nameless.push_back(report);
  }
  // Each of them stands for at most one entry.
  std::set<std::string> uncovered = silent;
  for (const proto::GatewayReport* report : nameless) {
    const auto entry =
        std::ranges::find_if(uncovered, [report](const std::string& one) {
          return MayBeGatewayAt(*report, one);
        });
    if (entry != uncovered.end()) uncovered.erase(entry);
  }
  listed->clear_silent();
  listed->clear_trouble();
  if (!uncovered.empty()) {
    listed->mutable_silent()->Add(silent.begin(), silent.end());
  }
  if (uncovered == silent) return;
  listed->set_trouble(absl::StrCat(
      "the gateways at ", absl::StrJoin(silent, ", "),
      " are only counted, because those of an older release give no names"));
}

std::string SilentGatewaysText(const proto::ListedGateways& listed) {
  WHALE_CHECK(!listed.silent().empty());
  return absl::StrCat(
      listed.trouble().empty() ? "" : "some of ",
      listed.silent_size() == 1 ? "the gateway at " : "the gateways at ",
      absl::StrJoin(listed.silent(), ", "));
}

void AddListedGateways(const std::vector<std::string>& addresses,
                       proto::ClusterStatus* status) {
  std::vector<const proto::GatewayReport*> reports;
  reports.reserve(status->gateways_size());
  for (const proto::GatewayStatus& gateway : status->gateways()) {
    reports.push_back(&gateway.report());
  }
  proto::ListedGateways* const listed = status->mutable_listed_gateways();
  listed->mutable_addresses()->Add(addresses.begin(), addresses.end());
  FindSilentGateways(reports, listed);
  if (listed->silent().empty()) return;
  status->add_warnings(absl::StrCat(
      "no report from ", SilentGatewaysText(*listed),
      "; start whale-redis there, give it a --token-file if the cluster has "
      "tokens, or remove the entry from sentinel-peers on all hosts"));
}

}  // namespace whale::control
