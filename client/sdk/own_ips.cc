#include "client/sdk/own_ips.h"

#include <ifaddrs.h>
#include <netinet/in.h>

#include <cstring>

#include "common/socket_address.h"

namespace whale::client {

std::vector<std::string> OwnIps() {
  std::vector<std::string> ips;
  ifaddrs* list = nullptr;
  if (getifaddrs(&list) != 0) return ips;
  for (const ifaddrs* entry = list; entry != nullptr; entry = entry->ifa_next) {
    const sockaddr* const own = entry->ifa_addr;
    if (own == nullptr ||
        (own->sa_family != AF_INET && own->sa_family != AF_INET6)) {
      continue;
    }
    SocketAddress address;
    address.length_bytes =
        own->sa_family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
    std::memcpy(&address.storage, own, address.length_bytes);
    ips.push_back(address.Numeric().host);
  }
  freeifaddrs(list);
  return ips;
}

}  // namespace whale::client
