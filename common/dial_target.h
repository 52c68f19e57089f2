// Where to connect to a server process. Caches of DNS keep the old IP of a name
// for a while, so the IP that the process has reported is tried first. That IP
// may be of no use from here, so a failed attempt is followed by one in the
// other way.
//
// Thread-safety: none; a plain value.
#ifndef WHALE_COMMON_DIAL_TARGET_H_
#define WHALE_COMMON_DIAL_TARGET_H_

#include <string>
#include <string_view>

namespace whale {

// The fabric tcp takes "NAME:PORT@IP": it connects to IP, and expects a
// certificate for NAME.
inline constexpr char kAtIp = '@';
// In the error of a connection, before the reason that the other end has given.
inline constexpr char kRefusedBecause[] = " refused: ";
// Begins the reason of a server that is not the one which the caller wants.
inline constexpr char kMeantForAnother[] = "meant for another ";

struct DialTarget {
  std::string ip;  // empty: there is only the name
  bool by_name = false;

  // What Fabric::Connect gets for the server's `address`.
  std::string For(const std::string& address) const {
    return ip.empty() || by_name ? address : address + kAtIp + ip;
  }
  // `was_by_name`: `by_name` when the attempt began.
  void OnFailed(bool was_by_name, std::string_view error) {
    const bool has_arrived =
        error.find(kRefusedBecause) != std::string_view::npos &&
        error.find(kMeantForAnother) == std::string_view::npos;
    by_name = has_arrived ? was_by_name : !was_by_name;
  }
};

}  // namespace whale

#endif  // WHALE_COMMON_DIAL_TARGET_H_
