// What the history of `whale bench verify` shows.
//
// Thread-safety: pure functions.
#ifndef WHALE_BENCH_VERIFY_FINDINGS_H_
#define WHALE_BENCH_VERIFY_FINDINGS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "sim/checkers/history.h"

namespace whale::bench::verify {

inline constexpr int64_t kMinPauseUs = 100'000;
inline constexpr size_t kMaxProblems = 5;

enum class Outcome : uint8_t { kPassed, kFailed, kUndecided };

// A time in which some client waited for a write to succeed.
struct Pause {
  int64_t from_us = 0;
  int64_t until_us = 0;
  auto operator<=>(const Pause&) const = default;
};

struct Counts {
  uint64_t writes = 0;  // acknowledged
  uint64_t reads = 0;
  uint64_t errors = 0;
};

struct Findings {
  // A violation counts whatever else is unknown.
  Outcome outcome() const;

  uint64_t keys = 0;
  uint64_t keys_with_lost_writes = 0;
  uint64_t keys_not_linearizable = 0;  // others
  std::vector<std::string> problems;   // the first of these
  std::vector<std::string> doubts;     // why it cannot pass
  Counts total;
  std::vector<Counts> by_second;
  uint64_t final_reads = 0;
  std::vector<Pause> pauses;
};

// Times are microseconds from the start. Each client's operations are in their
// order. `end_us`: when the load ended.
Findings Examine(const checkers::History& history, int64_t end_us);

}  // namespace whale::bench::verify

#endif  // WHALE_BENCH_VERIFY_FINDINGS_H_
