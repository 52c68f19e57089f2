#include "common/address.h"

#include <arpa/inet.h>

#include <algorithm>
#include <optional>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace whale {
namespace {

constexpr size_t kMostHostBytes = 255;

std::optional<in6_addr> Ipv6Of(std::string_view text) {
  // The zone of a link-local address: "fe80::1%eth0".
  const std::string address(text.substr(0, text.find('%')));
  in6_addr parsed;
  if (inet_pton(AF_INET6, address.c_str(), &parsed) != 1) return std::nullopt;
  return parsed;
}

bool IsName(std::string_view text) {
  return !text.empty() && text.size() <= kMostHostBytes &&
         std::all_of(text.begin(), text.end(), [](char c) {
           return absl::ascii_isalnum(c) || c == '.' || c == '-' || c == '_';
         });
}

std::optional<uint16_t> PortOf(std::string_view text, uint16_t least) {
  const bool digits =
      !text.empty() && text.size() <= 5 &&
      std::all_of(text.begin(), text.end(), absl::ascii_isdigit);
  uint32_t port = 0;
  if (!digits || !absl::SimpleAtoi(std::string(text), &port) || port < least ||
      port > UINT16_MAX) {
    return std::nullopt;
  }
  return static_cast<uint16_t>(port);
}

absl::Status NoAddress(std::string_view text, const std::string& cure) {
  return absl::InvalidArgumentError(
      absl::StrCat("\"", WithoutPassword(text), "\" is not HOST:PORT; ", cure));
}

// The two parts, before they are checked. IPv6 addresses need brackets: the
// last part of "::1:7400" may be a port or belong to the address.
absl::StatusOr<std::pair<std::string_view, std::string_view>> Split(
    std::string_view text) {
  if (Ipv6Of(text)) {
    return NoAddress(text, "write an IPv6 address in brackets: [::1]:7400");
  }
  const size_t colon = text.rfind(':');
  if (colon == std::string_view::npos || text.ends_with(']')) {
    return NoAddress(
        text, absl::StrCat("the port is missing, as in ",
                           text.empty() ? "127.0.0.1" : WithoutPassword(text),
                           ":7400"));
  }
  return std::pair(text.substr(0, colon), text.substr(colon + 1));
}

}  // namespace

std::string HostPort::Text() const {
  const bool v6 = host.find(':') != std::string::npos;
  return absl::StrCat(v6 ? "[" : "", host, v6 ? "]:" : ":", port);
}

absl::StatusOr<HostPort> ParseHostPort(std::string_view text,
                                       uint16_t least_port) {
  const auto parts = Split(text);
  if (!parts.ok()) return parts.status();
  const auto [host_text, port_text] = *parts;
  const auto host = ParseHost(host_text);
  if (!host.ok()) {
    return NoAddress(text, "write for example 127.0.0.1:7400 or [::1]:7400");
  }
  const auto port = PortOf(port_text, least_port);
  if (!port) {
    return NoAddress(text, absl::StrCat("a port is a number from ", least_port,
                                        " to ", UINT16_MAX));
  }
  return HostPort{*host, *port};
}

absl::StatusOr<std::string> ParseHost(std::string_view text) {
  const bool brackets = text.starts_with('[') && text.ends_with(']');
  const std::string_view host =
      brackets ? text.substr(1, text.size() - 2) : text;
  if (Ipv6Of(host) || (!brackets && IsName(host))) return std::string(host);
  return absl::InvalidArgumentError(absl::StrCat(
      "\"", WithoutPassword(text),
      "\" is not a host; write a name or an IP address, without a port"));
}

std::string WithoutPassword(std::string_view address) {
  std::string text(address);
  if (const size_t at = text.rfind('@'); at != std::string::npos) {
    // The first colon tells a scheme from a user, whose password may contain
    // "://" too. The URLs in --store have a prefix.
    const size_t prefix = text.starts_with("etcd:") ? 5 : 0;
    const size_t colon = text.find(':', prefix);
    const bool has_scheme = colon < at && text.compare(colon, 3, "://") == 0;
    const size_t begin = has_scheme ? colon + 3 : prefix;
    // In "a:b?c@d", either the password has a '?', or the query has an '@'.
    // The secret may then be on either side of the '@'.
    const size_t end = text.find_first_of("?=") < at ? text.size() : at;
    text.replace(begin, end - begin, "***");
  }
  // StackExchange.Redis has the form HOST:PORT,password=SECRET.
  const size_t query = text.find_first_of("?=");
  if (query != std::string::npos && query + 1 < text.size()) {
    text.replace(query + 1, std::string::npos, "***");
  }
  return text;
}

bool MayHavePassword(std::string_view text) {
  const size_t last = text.find_last_of("@?=");
  return last != std::string_view::npos && text.find(':') < last;
}

bool IsLoopbackHost(std::string_view host) {
  const std::string text(host);
  if (absl::EqualsIgnoreCase(text, "localhost")) return true;
  in_addr v4;
  if (inet_pton(AF_INET, text.c_str(), &v4) == 1) {
    return ntohl(v4.s_addr) >> 24 == IN_LOOPBACKNET;
  }
  const auto v6 = Ipv6Of(host);
  if (!v6) return false;
  return IN6_IS_ADDR_LOOPBACK(&*v6) ||
         (IN6_IS_ADDR_V4MAPPED(&*v6) && v6->s6_addr[12] == IN_LOOPBACKNET);
}

}  // namespace whale
