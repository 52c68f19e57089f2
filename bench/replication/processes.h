// A case on real processes: one for each host, and one for all
// clients. The calling process starts them, and is their coordinator.
//
// Thread-safety: it forks, so the process must have no other thread.
#ifndef WHALE_BENCH_REPLICATION_PROCESSES_H_
#define WHALE_BENCH_REPLICATION_PROCESSES_H_

#include <csignal>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "bench/replication/case.h"
#include "bench/replication/host_process.h"
#include "bench/replication/result.h"

namespace whale::bench::replication {

// The only argument of a launched process.
inline constexpr char kMemberFlag[] = "--member";

struct ProcessResult {
  Result result;
  std::vector<std::string> hardware;  // of each replica, in words
};

// A launched process gets `settings`, and after them its number. Ends early
// once
// `*stop` is set. No process or file outlives the call.
// REQUIRES: CheckCase(config) is ok. Errors: kAborted (a node failed, with its
// reason), kUnimplemented (the hardware cannot run the method), those of
// Members.
absl::StatusOr<ProcessResult> RunOnProcesses(
    const Case& config, const Site& site,
    const std::vector<std::string>& settings,
    const volatile std::sig_atomic_t* stop);

}  // namespace whale::bench::replication

#endif  // WHALE_BENCH_REPLICATION_PROCESSES_H_
