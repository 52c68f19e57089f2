// Finds out whether a cluster checks tokens.
//
// A cluster without tokens accepts any text as one, and goes by the Unix user
// of the gateway. A gateway that took such a login for a success would admit
// everybody.
#ifndef WHALE_GATEWAY_SERVER_TOKEN_CHECK_H_
#define WHALE_GATEWAY_SERVER_TOKEN_CHECK_H_

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "client/sdk/sdk_connect.h"
#include "control/rpc/cluster_client.h"
#include "whale/client.h"

namespace whale::gateway {

// May wait for the coordinator. Errors: kFailedPrecondition: the cluster has no
// tokens; kUnavailable: no coordinator has told.
inline absl::Status CheckClusterHasTokens(const ClientOptions& options) {
  // A coordinator with TLS does not start without tokens.
  if (!options.tls_ca_file.empty()) return absl::OkStatus();
  control::ClientSecurity security = client::SecurityOf(options);
  security.token.clear();
  const absl::Status status =
      control::ClusterClient(client::SplitAtCommas(options.coordinators),
                             security)
          .GetMap(/*known_version=*/0, absl::ZeroDuration(), options.timeout)
          .status();
  if (absl::IsUnauthenticated(status)) return absl::OkStatus();
  if (!status.ok()) return absl::UnavailableError(status.message());
  return absl::FailedPreconditionError(
      "the cluster has no tokens, so any password would be accepted; start its "
      "coordinators with --tokens, or start the gateway without --token-file");
}

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_SERVER_TOKEN_CHECK_H_
