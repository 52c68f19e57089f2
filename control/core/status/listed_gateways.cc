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

void WarnOfLostGateways(proto::ClusterStatus* status) {
  const auto is_listed = [status](const proto::GatewayStatus& gateway) {
    return std::ranges::any_of(status->listed_gateways().addresses(),
                               [&](const auto& entry) {
                                 return IsGatewayAt(gateway.report(), entry);
                               });
  };
  auto& lost = *status->mutable_lost_gateways();
  lost.erase(std::remove_if(lost.begin(), lost.end(), is_listed), lost.end());
  for (const proto::GatewayStatus& gateway : lost) {
    status->add_warnings(absl::StrCat(
        "no report from the gateway ", gateway.report().address(), " on ",
        gateway.report().host(), " for ", gateway.report_age_us() / 1'000'000,
        " s, and it did not shut down; read its log, and start it again"));
  }
}

}  // namespace

void FindSilentGateways(const std::vector<const proto::GatewayReport*>& reports,
                        proto::ListedGateways* listed) {
  std::set<std::string> silent(listed->addresses().begin(),
                               listed->addresses().end());
  for (const proto::GatewayReport* report : reports) {
    std::erase_if(silent, [report](const std::string& entry) {
      return IsGatewayAt(*report, entry);
    });
  }
  listed->mutable_silent()->Assign(silent.begin(), silent.end());
}

std::string SilentGatewaysText(const proto::ListedGateways& listed) {
  WHALE_CHECK(!listed.silent().empty());
  return absl::StrCat(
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
  WarnOfLostGateways(status);
  if (listed->silent().empty()) return;
  status->add_warnings(absl::StrCat(
      "no report from ", SilentGatewaysText(*listed),
      "; start whale-redis there, give it a --token-file if the cluster has "
      "tokens, or remove the entry from sentinel-peers on all hosts"));
}

}  // namespace whale::control
