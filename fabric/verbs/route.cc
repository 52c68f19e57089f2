// How a client with several RoCE addresses finds the one that faces its
// servers.
#include <string>
#include <vector>

#include "common/dial_target.h"
#include "common/name_cache.h"
#include "common/socket_address.h"
#include "fabric/verbs/fabric_impl.h"

namespace whale::fabric::verbs {
namespace {

bool ChoosesOther(const std::vector<Port>& ports, const VerbsOptions& options,
                  const PortChoice& now) {
  const auto choice = ChoosePort(ports, options);
  return choice.ok() && choice->gid.raw != now.gid.raw;
}

bool DependsOnRoute(const std::vector<Port>& ports, VerbsOptions options,
                    const PortChoice& now) {
  for (const Port& port : ports) {
    for (const Gid& gid : port.gids) {
      options.preferred_ip = GidText(gid.raw);
      if (ChoosesOther(ports, options, now)) return true;
    }
  }
  return false;
}

// Empty if there is no route. Errors: kUnavailable, while the name has no
// address.
absl::StatusOr<std::string> OwnIpTowards(const std::string& address) {
  const size_t at = address.find(kAtIp);
  auto peer = ParseHostPort(address.substr(0, at));
  if (!peer.ok()) return "";
  if (at != std::string::npos) peer->host = address.substr(at + 1);
  const KnownName known = NameCache::Shared().Ask(*peer);
  if (known.addresses.empty()) return absl::UnavailableError(known.why_none);
  for (const SocketAddress& ip : known.addresses) {
    const auto own = LocalAddressTowards(ip.Numeric());
    if (own.ok()) return own->Numeric().host;
  }
  return "";
}

}  // namespace

absl::Status VerbsFabricImpl::FollowRoute(const std::string& address) {
  is_port_fixed_ = true;
  if (options_.on_failure || !exchange_->address().empty()) {
    return absl::OkStatus();
  }
  const auto ports = ListPorts();
  if (!ports.ok() || !DependsOnRoute(*ports, options_, adapter_->choice())) {
    return absl::OkStatus();
  }
  const absl::StatusOr<std::string> own = OwnIpTowards(address);
  is_port_fixed_ = own.ok();
  if (!own.ok()) return own.status();
  options_.preferred_ip = *own;
  if (ChoosesOther(*ports, options_, adapter_->choice())) {
    // The connection that follows opens the other port.
    Fail(absl::UnavailableError("verbs: another port faces the servers"));
  }
  return absl::OkStatus();
}

}  // namespace whale::fabric::verbs
