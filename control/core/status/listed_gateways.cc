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

}  // namespace

void FindSilentGateways(const std::vector<const proto::GatewayReport*>& reports,
                        proto::ListedGateways* listed) {
  std::set<std::string> silent(listed->addresses().begin(),
                               listed->addresses().end());
  size_t nameless = 0;
  for (const proto::GatewayReport* report : reports) {
    bool is_listed = false;
    for (const std::string& entry : listed->addresses()) {
      if (!IsGatewayAt(*report, entry)) continue;
      is_listed = true;
      silent.erase(entry);
    }
    if (!is_listed && !report->has_is_ready()) ++nameless;
  }
  listed->clear_silent();
  listed->clear_trouble();
  if (silent.size() > nameless) {
    listed->mutable_silent()->Add(silent.begin(), silent.end());
  }
  if (silent.empty() || nameless == 0) return;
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
  status->add_warnings(
      absl::StrCat("no report from ", SilentGatewaysText(*listed),
                   "; start whale-redis there and read its log, or remove the "
                   "entry from sentinel-peers on all hosts"));
}

}  // namespace whale::control
