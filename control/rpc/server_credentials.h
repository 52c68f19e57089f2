// gRPC's credentials for a server whose certificates follow their files.
//
// Thread-safety: any thread. Ownership: the credentials serve one port of one
// server, which they must outlive.
#ifndef WHALE_CONTROL_RPC_SERVER_CREDENTIALS_H_
#define WHALE_CONTROL_RPC_SERVER_CREDENTIALS_H_

#include <grpcpp/security/server_credentials.h>

#include <memory>

#include "control/rpc/tls_source.h"

namespace whale::control {

// Each handshake uses the source's current certificates. Every peer needs a
// certificate of one of its CAs.
std::shared_ptr<grpc::ServerCredentials> TlsServerCredentials(
    std::shared_ptr<TlsSource> source);

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_SERVER_CREDENTIALS_H_
