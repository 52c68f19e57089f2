// One server as a process: pool, fabric, link to the coordinator, worker
// thread, HTTP port, and their orderly end.
//
// The main thread only waits; everything of the data path belongs to the
// worker; gRPC and HTTP have threads of their own and talk to the worker by
// queue and snapshot.
#ifndef WHALE_DAEMON_SERVER_SERVER_PROCESS_H_
#define WHALE_DAEMON_SERVER_SERVER_PROCESS_H_

#include "absl/status/status.h"
#include "daemon/server/server_options.h"

namespace whale::daemon {

// Runs a server until a signal asks it to stop or the coordinator refuses it.
// Call it from the main thread, before there are others. Errors: anything that
// prevents the start, with cause and cure; why the coordinator refused it; what
// went wrong in closing the pool.
//
// Unless --shards is given, an empty pool gets the shards of the cluster, and
// options.pool.shards only if there is no cluster yet.
absl::Status RunServer(const ServerOptions& options);

}  // namespace whale::daemon

#endif  // WHALE_DAEMON_SERVER_SERVER_PROCESS_H_
