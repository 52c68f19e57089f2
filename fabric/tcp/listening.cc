// The sockets at which a tcp fabric listens.
#include <sys/epoll.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/check.h"
#include "common/status_macros.h"
#include "fabric/tcp/fabric_impl.h"

namespace whale::fabric::tcp {

absl::StatusOr<FileDescriptor> TcpFabric::NewListener(const HostPort& address) {
  WHALE_ASSIGN_OR_RETURN(FileDescriptor listener, ListenOn(address));
  if (!MayReach(LocalAddressOf(listener.get()))) {
    return absl::InvalidArgumentError(absl::StrCat(
        "tcp: ", address.Text(),
        " is not of loopback: use TLS, or allow plaintext in a network where "
        "everybody is trusted"));
  }
  // Told once of each caller, so that callers who have to wait do not keep the
  // worker awake.
  epoll_event event{.events = EPOLLIN | EPOLLET, .data = {.u64 = kListenerTag}};
  epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, listener.get(), &event);
  return listener;
}

absl::Status TcpFabric::ListenAt(const std::vector<std::string>& ips) {
  WHALE_CHECK(!listeners_.empty() && !ips.empty());
  const auto ip_of = [](const FileDescriptor& listener) {
    return LocalAddressOf(listener.get()).Numeric().host;
  };
  const uint16_t port = LocalAddressOf(listeners_[0].get()).Numeric().port;
  std::vector<FileDescriptor> next;
  for (const std::string& ip : ips) {
    if (std::ranges::count(listeners_, ip, ip_of) != 0) continue;
    WHALE_ASSIGN_OR_RETURN(FileDescriptor listener, NewListener({ip, port}));
    next.push_back(std::move(listener));
  }
  for (FileDescriptor& listener : listeners_) {
    if (std::ranges::count(ips, ip_of(listener)) != 0) {
      next.push_back(std::move(listener));
    }
  }
  listeners_ = std::move(next);
  return absl::OkStatus();
}

void TcpFabric::Advertise(const std::string& host) {
  const absl::StatusOr<HostPort> before = ParseHostPort(address_);
  WHALE_CHECK(before.ok());
  address_ = HostPort{host, before->port}.Text();
}

}  // namespace whale::fabric::tcp
