// `whale bench verify`: a recorded load on a running cluster, a read of every
// key at every replica, and the check.
//
// Writers and readers contend for a few keys. An overwrite could hide a lost
// write there, so writers also add keys that are written only once. All clients
// are in this process, and so have one clock.
//
// Thread-safety: the hooks are called on the calling thread.
#ifndef WHALE_BENCH_VERIFY_RUN_H_
#define WHALE_BENCH_VERIFY_RUN_H_

#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "bench/verify/findings.h"
#include "control/rpc/cluster_client.h"
#include "whale/client.h"

namespace whale::bench::verify {

struct Settings {
  ClientOptions client;
  WriteOptions write;
  bool reads_stale = false;
  std::string prefix;  // of all keys; no key has it yet
  uint64_t seconds = 60;
  uint64_t rate = 2000;         // max operations per second, of all clients
  uint32_t writers = 4;         // and as many readers
  uint32_t keys = 64;           // that they contend for
  uint32_t gets_in_flight = 1;  // that a reader starts together
  uint64_t max_value_bytes = 1 << 20;
  // For which the final reads may make no progress.
  absl::Duration recovery_timeout = absl::Seconds(120);
};

struct Hooks {
  std::function<void(const std::string&)> progress;
  // True ends the current phase: the load, the final reads, or the deletes.
  std::function<bool()> is_interrupted;
};

struct Report {
  Findings findings;
  int64_t elapsed_us = 0;
  std::string last_error;
  std::string not_whole;  // as the status said at the end
  // Not deleted: the cluster was unavailable, or they are evidence.
  uint64_t keys_left = 0;
};

// Errors, all before the first write: those of connecting; kFailedPrecondition
// (the cluster evicts keys).
absl::StatusOr<Report> Run(const Settings& settings,
                           control::ClusterClient* coordinators,
                           const Hooks& hooks);

}  // namespace whale::bench::verify

#endif  // WHALE_BENCH_VERIFY_RUN_H_
