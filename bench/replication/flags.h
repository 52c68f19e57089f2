// The command line of whale_replication.
#ifndef WHALE_BENCH_REPLICATION_FLAGS_H_
#define WHALE_BENCH_REPLICATION_FLAGS_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "bench/replication/case.h"
#include "bench/replication/host_process.h"

namespace whale::bench::replication {

struct Plan {
  std::vector<Case> cases;
  Site site;
  std::string json_path;
  // A method that the hardware cannot run is no error, since nobody named it.
  bool may_skip = false;
  // Instead of cases.
  std::string help;
  std::string device_to_lend;
};

// `arguments`: without the program's name. Errors: those of the usage.
absl::StatusOr<Plan> PlanOf(const std::vector<std::string>& arguments);

}  // namespace whale::bench::replication

#endif  // WHALE_BENCH_REPLICATION_FLAGS_H_
