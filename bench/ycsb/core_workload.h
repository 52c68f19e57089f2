// The properties of YCSB's client and core workload, as options of a run.
//
// Source: the names, defaults and meanings of site.ycsb.Client and
// site.ycsb.workloads.CoreWorkload (github.com/brianfrankcooper/YCSB).
//
// Thread-safety: functions without state.
#ifndef WHALE_BENCH_YCSB_CORE_WORKLOAD_H_
#define WHALE_BENCH_YCSB_CORE_WORKLOAD_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "bench/ycsb/properties.h"
#include "bench/ycsb/runner.h"

namespace whale::bench::ycsb {

// What YCSB runs if no property says otherwise.
inline constexpr Workload kDefaultWorkload = {
    .letter = '?',
    .reads = 0.95,
    .updates = 0.05,
    .distribution = Distribution::kUniform,
    .max_scan_length = 1000};

struct CoreWorkload {
  RunOptions run;
  std::optional<Phase> only_phase;    // by dotransactions
  bool checks_integrity = false;      // by dataintegrity
  std::vector<std::string> warnings;  // one for each property without effect
};

// Returns `base` with what the properties say. The sizes of values come from
// them alone. Errors: kInvalidArgument, with the property's file and line.
absl::StatusOr<CoreWorkload> ReadCoreWorkload(const Properties& properties,
                                              const RunOptions& base);

}  // namespace whale::bench::ycsb

#endif  // WHALE_BENCH_YCSB_CORE_WORKLOAD_H_
