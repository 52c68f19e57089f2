// Warnings of certificates that expire or differ, for the status and for logs.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_RPC_CERTIFICATE_WARNINGS_H_
#define WHALE_CONTROL_RPC_CERTIFICATE_WARNINGS_H_

#include <string>
#include <vector>

#include "absl/time/time.h"
#include "control/rpc/tls_files.h"
#include "proto/control.pb.h"

namespace whale::control {

// Warnings begin this long before the expiry, as does the alert of Prometheus.
inline constexpr absl::Duration kWarnBeforeExpiry = absl::Hours(14 * 24);

// Returns the warnings for the certificates of `owner`, such as "server 1".
std::vector<std::string> ExpiryWarnings(const std::string& owner,
                                        const Certificates& certificates,
                                        absl::Time now);

// Adds the warnings for the servers in `status`, and for the coordinator's
// certificates, which may be null.
void AddExpiryWarnings(const Certificates* coordinator, absl::Time now,
                       proto::ClusterStatus* status);

// Names the gateways that have refused to load their renewed files.
void WarnOfGatewaysFiles(proto::ClusterStatus* status);

// Names the running servers and gateways that are at another step of a change
// of the CA than the coordinator. Their open connections hide that.
void WarnOfOtherCas(const Certificates& coordinator,
                    proto::ClusterStatus* status);
// Returns that warning, or an empty string if the status does not have it.
std::string WarningOfOtherCas(const proto::ClusterStatus& status);

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_CERTIFICATE_WARNINGS_H_
