// The first steps of Client::Connect: gets the cluster's map and the client's
// ticket, and opens the fabric that the cluster's servers use.
#ifndef WHALE_CLIENT_SDK_SDK_CONNECT_H_
#define WHALE_CLIENT_SDK_SDK_CONNECT_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "control/rpc/cluster_client.h"
#include "control/rpc/security.h"
#include "fabric/fabric.h"
#include "proto/control.pb.h"
#include "whale/client.h"

namespace whale::client {

// Returns the addresses in `lists`, whose elements may have several each.
std::vector<std::string> SplitAtCommas(const std::vector<std::string>& lists);

// The certificates and the token in `options`, but not its token file.
control::ClientSecurity SecurityOf(const ClientOptions& options);

struct Connected {
  proto::ClusterMap map;
  proto::TicketReply ticket;
  std::unique_ptr<fabric::Fabric> fabric;
  // Kept, or all clients would connect to the coordinator during a failover.
  std::unique_ptr<control::ClusterClient> coordinator;
  control::ClientSecurity security;  // of `coordinator`
};

// `token_source`: as in ClientSecurity. Errors: those of Client::Connect.
absl::StatusOr<Connected> ConnectToCluster(
    const ClientOptions& options,
    std::shared_ptr<control::TokenSource> token_source = nullptr);

}  // namespace whale::client

#endif  // WHALE_CLIENT_SDK_SDK_CONNECT_H_
