// Adds the command line's flags to errors of the libraries.
//
// The libraries name only the cause, because the SDKs share them and have no
// flags. Errors are wrapped and cross gRPC on their way here, so their text
// identifies them.
#ifndef WHALE_DAEMON_BASE_FLAG_ADVICE_H_
#define WHALE_DAEMON_BASE_FLAG_ADVICE_H_

#include <string>
#include <string_view>

namespace whale::daemon {

inline std::string WithFlagAdvice(std::string_view message) {
  struct Advice {
    std::string_view cause;
    std::string_view text;
  };
  static constexpr Advice kAdvice[] = {
      {"a token is needed", "; give --token-file"},
      {"the token is not known here",
       "; check --token-file against the coordinator's --tokens"},
      {"TLS needs all three", "; give --tls-ca, --tls-cert and --tls-key"},
      {"is not of loopback",
       "; give --tls-ca, --tls-cert and --tls-key, or --allow-plaintext"},
      {"it may require TLS", "; give --tls-ca, --tls-cert and --tls-key"},
      // The coordinator of an old cluster refuses our server with these words,
      // even if its release speaks that version.
      {"upgrade the cluster to a release that speaks version",
       "; then run `whale admin raise-version`"},
  };
  std::string text(message);
  for (const Advice& advice : kAdvice) {
    if (text.find(advice.cause) != std::string::npos &&
        text.find(advice.text) == std::string::npos) {
      text += advice.text;
    }
  }
  return text;
}

}  // namespace whale::daemon

#endif  // WHALE_DAEMON_BASE_FLAG_ADVICE_H_
