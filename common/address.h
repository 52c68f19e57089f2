// TCP addresses as people write them: HOST:PORT, where HOST is a name, an IPv4
// address or an IPv6 address in brackets.
//
// Thread-safety: pure functions; no name is resolved. Errors: kInvalidArgument,
// which quotes the text and says how to write it.
#ifndef WHALE_COMMON_ADDRESS_H_
#define WHALE_COMMON_ADDRESS_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace whale {

struct HostPort {
  std::string host;  // without brackets
  uint16_t port = 0;

  // "host:7400", "[::1]:7400".
  std::string Text() const;
};

// "host:7400", "127.0.0.1:7400", "[::1]:7400". `least_port`: 0 where port 0
// stands for any free port.
absl::StatusOr<HostPort> ParseHostPort(std::string_view text,
                                       uint16_t least_port = 1);

// A host without a port: "host", "127.0.0.1", "::1" or "[::1]". The result has
// no brackets.
absl::StatusOr<std::string> ParseHost(std::string_view text);

// Returns true if `host` (without brackets) is an address of this machine's
// loopback interface, or "localhost".
bool IsLoopbackHost(std::string_view host);

// An address or URL as a message may show it: "***" replaces all between the
// scheme and the last '@', and all after a '?' or a '='. Split a list only
// afterwards, since a password may contain commas.
std::string WithoutPassword(std::string_view address);
// Whether a text of unknown meaning may be an address with a password, as in
// "USER:PASSWORD@HOST" or "SCHEME://HOST?password=PASSWORD".
bool MayHavePassword(std::string_view text);

}  // namespace whale

#endif  // WHALE_COMMON_ADDRESS_H_
