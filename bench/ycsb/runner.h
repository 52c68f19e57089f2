// The two phases of a YCSB run: loading the records and running operations on
// them, with any number of threads and of operations in flight per thread.
//
// Latency is counted from handing an operation to the store until its callback
// runs; with a rate, from the time at which the operation was due, so that a
// store that stalls is charged for all that had to wait (no coordinated
// omission). A read-modify-write counts as one, and its read and its update as
// well, as in YCSB.
#ifndef WHALE_BENCH_YCSB_RUNNER_H_
#define WHALE_BENCH_YCSB_RUNNER_H_

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "bench/histogram.h"
#include "bench/monotonic.h"
#include "bench/ycsb/store.h"
#include "bench/ycsb/values.h"
#include "bench/ycsb/workload.h"

namespace whale::bench::ycsb {

enum class Phase : uint8_t { kLoad, kRun };

struct RunOptions {
  Workload workload;
  uint64_t records = 0;
  uint64_t operations = 0;  // of the run phase
  uint32_t threads = 1;
  uint32_t pipeline = 1;  // operations in flight per thread
  uint64_t value_bytes = 1000;
  uint64_t seed = 1;
  // Operations per second of the run phase, over all threads and processes;
  // 0: a closed loop, as fast as it goes.
  double rate = 0;
  // The run phase begins with this much unmeasured time.
  int64_t warmup_ns = 0;
  int64_t interval_ns = 1'000'000'000;  // of the time series
  // This process of so many: it does its share of the operations.
  uint32_t process = 0;
  uint32_t processes = 1;
  std::vector<int> pin_cpus;  // thread i of all runs on pin_cpus[i % size]
  // A process gives the phase up when no operation has succeeded for so long;
  // INT64_MAX: never.
  int64_t give_up_ns = 30'000'000'000;
  // No operation starts after so much measured time; 0: no limit.
  int64_t max_time_ns = 0;
  bool limits_load = false;  // `rate` and `max_time_ns` apply to the load, too
  RecordRange range = {};
  KeyFormat keys = {};
  std::optional<Fields> fields = std::nullopt;  // as in Values
  std::string workload_files = {};              // for the report

  uint64_t OperationsOf(Phase phase) const {
    return phase == Phase::kLoad ? range.CountAmong(records) : operations;
  }
};

enum class Miss : uint8_t { kNotFound, kFailed };

struct OperationStats {
  Histogram latency_ns;  // of those that succeeded
  // Of the others. A histogram is large, and mostly there is none.
  std::map<Miss, Histogram> missed_latency_ns;
  uint64_t ok = 0;
  uint64_t not_found = 0;
  uint64_t failed = 0;
  uint64_t wrong_value = 0;  // reads whose bytes are no value of that record

  void Merge(const OperationStats& other);
  // Adds the latencies of such operations to `histogram`.
  void AddMissed(Miss miss, Histogram* histogram) const;
};

// Operations of one kind. A read-modify-write counts once, with both its
// values.
struct Traffic {
  Histogram latency_ns;  // of those that did not fail
  uint64_t failed = 0;   // also by a wrong value
  // Of the values of those that did not fail.
  uint64_t read_bytes = 0;
  uint64_t written_bytes = 0;

  void Merge(const Traffic& other);
};

// As the servers have counted it, for all shards together.
struct PrimaryTraffic {
  uint64_t written_bytes = 0;  // the values that clients have written
  uint64_t sent_bytes = 0;     // the records and metadata sent to backups
};

struct PhaseResult {
  Phase phase = Phase::kRun;
  int64_t elapsed_ns = 0;
  uint64_t operations = 0;    // failed ones too
  uint64_t failed = 0;        // of `operations`
  int64_t start_unix_ms = 0;  // of the measured time; 0: not known
  std::array<OperationStats, kOperationKinds> kinds;
  // Failures by status code and what the first of each said.
  std::map<std::string, std::string> errors;
  bool gave_up = false;
  // The number of writes, by the copies that they had at their replies.
  std::map<uint32_t, uint64_t> copies;
  std::optional<PrimaryTraffic> primaries;  // RunPhase does not measure it
  // All operations, by the number of the interval in which they ended. An
  // interval without operations has no entry: entries are large, and making
  // many of them would slow the run down.
  std::map<uint64_t, std::map<OperationKind, Traffic>> series;

  // Adds what another thread or process did at the same time.
  void Merge(const PhaseResult& other);
  const OperationStats& of(OperationKind kind) const {
    return kinds[static_cast<int>(kind)];
  }
  uint64_t failures() const;
  // Reads and scans whose record was absent.
  uint64_t not_found() const {
    return of(OperationKind::kRead).not_found +
           of(OperationKind::kScan).not_found;
  }
  // Operations per second, without the failed ones.
  double throughput() const;
};

struct Progress {
  Phase phase;
  int64_t elapsed_ns;
  uint64_t operations;         // so far, failed ones too
  uint64_t recent_operations;  // since the last report, without failed ones
  int64_t recent_ns;
  uint64_t total;
  uint64_t failed = 0;  // of `operations`
  std::string error;    // what the newest failure said
};

// Runs one phase. `report` is called once a second, from this thread; false
// ends the phase early.
// `sequence` says which records there are (kRun) and is advanced by inserts.
// `start` is called when all stores are open; it says when, on MonotonicNs, to
// begin, and may wait for others to be ready. It is called again before the
// stores close, to wait until the others have finished.
// Errors: what opening a store said; kCancelled (by `report`). Failures of
// single operations are counted instead.
absl::StatusOr<PhaseResult> RunPhase(
    Phase phase, const RunOptions& options, const StoreFactory& open,
    InsertSequence* sequence,
    const std::function<bool(const Progress&)>& report,
    const std::function<int64_t()>& start = MonotonicNs);

}  // namespace whale::bench::ycsb

#endif  // WHALE_BENCH_YCSB_RUNNER_H_
