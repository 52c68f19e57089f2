// Runs the scenario of a seed: a phase with faults, then everything heals and
// must work again, then the checkers judge.
//
// Thread-safety: none. Runs are independent of each other.
#ifndef WHALE_SIM_RUN_H_
#define WHALE_SIM_RUN_H_

#include <array>
#include <cstdint>
#include <cstdio>
#include <optional>
#include <string>

#include "sim/faults.h"
#include "sim/scenario.h"
#include "sim/sim_config_store.h"

namespace whale::sim {

enum class Result : uint8_t { kOk = 0, kSafety = 2, kLiveness = 3 };

struct Report {
  Result result = Result::kOk;
  std::string problem;
  uint64_t trace_hash = 0;
  int64_t virtual_ns = 0;
  uint64_t events = 0;
  uint64_t operations = 0;
  uint64_t answered = 0;
  std::array<uint64_t, kFaultKinds> faults{};
  uint64_t plans = 0;         // of operators, accepted
  uint64_t resizes = 0;       // changes of the number of replicas
  uint64_t given_up = 0;      // values
  uint64_t lists = 0;         // of all keys, to the end
  uint64_t scans = 0;         // calls that succeeded
  uint64_t snapshots = 0;     // by all changes of a shard
  uint64_t updates = 0;       // with an answer
  uint64_t transfers = 0;     // acknowledged
  uint64_t splits = 0;        // finished
  uint64_t power_losses = 0;  // at which shards lost writes
  SimConfigStore::Changes changes;
  // Acknowledged; only of runs in which clients edit hashes and sets.
  std::optional<uint64_t> edits;
  // Only of runs in which gets start together.
  std::optional<uint64_t> bundled_values;
  // Only of runs with long values and the shipped defaults.
  std::optional<CostlyCounts> costly;
};

// `trace`: receives a readable trace, unless it is null.
Report RunScenario(uint64_t seed, const Extras& forced, FILE* trace);

}  // namespace whale::sim

#endif  // WHALE_SIM_RUN_H_
