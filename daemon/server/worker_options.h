// The servers that `whale serve --workers N` runs on one host, one for each
// processor.
//
// Thread-safety: pure functions, and four that use the file DIR/workers. That
// file counts only once a worker has a pool.
#ifndef WHALE_DAEMON_SERVER_WORKER_OPTIONS_H_
#define WHALE_DAEMON_SERVER_WORKER_OPTIONS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "daemon/server/server_options.h"

namespace whale::daemon {

// Returns the directory of a worker's server in the host's.
std::string WorkerDirectory(const std::string& dir, uint32_t server);

// Returns the number of workers that `dir` was made for; if it is new, one for
// each processor. Errors: kDataLoss.
absl::StatusOr<uint32_t> ChooseWorkers(const std::string& dir);

// Returns `wanted`, unless `dir` has only pools for another number of workers.
// Errors: kDataLoss, kFailedPrecondition (one blank device for several).
absl::StatusOr<uint32_t> WorkersToRun(const std::string& dir, uint32_t wanted);

// Makes a new `dir` one for so many workers. Errors: kFailedPrecondition (it
// was made for another number), kDataLoss, those of ReplaceFile.
absl::Status KeepWorkers(const std::string& dir, uint32_t workers);

// Returns the options of worker `worker` (from 1) of `workers`, made from those
// of its host: it has its own id, directory, processor and port, and serves
// HTTP on a socket in its directory. `processors`: that the host's servers may
// use. Errors: kInvalidArgument (the host's id, a port above 65535).
absl::StatusOr<ServerOptions> OptionsOfWorker(
    const ServerOptions& host, uint32_t workers, uint32_t worker,
    const std::vector<int>& processors);

}  // namespace whale::daemon

#endif  // WHALE_DAEMON_SERVER_WORKER_OPTIONS_H_
