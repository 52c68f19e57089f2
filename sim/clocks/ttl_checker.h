// Checks how long keys live, by the world's time (docs/guarantees.md).
//
// A key must live for 99 % of its TTL from when its put was sent. It must be
// gone after 101 % from the reply, and stay gone. Faults widen these bounds
// only for keys that were alive during them. Slewing clocks do not.
//
// Thread-safety: none.
#ifndef WHALE_SIM_CLOCKS_TTL_CHECKER_H_
#define WHALE_SIM_CLOCKS_TTL_CHECKER_H_

#include <cstdint>
#include <string>
#include <vector>

#include "sim/world.h"

namespace whale::sim::clocks {

// From a request to its reply, or from a fault to its repair.
struct Span {
  int64_t begin_ns = 0;
  int64_t end_ns = INT64_MAX;
};

// By how much a fault may shift the end of a key.
struct Shift {
  static constexpr int64_t kAnyNs = 1'000'000 * kSecond;

  int64_t early_ns = 0;
  int64_t late_ns = 0;
};

// A key that is written once.
struct TtlKey {
  std::string name;
  int64_t ttl_ns = 0;
  Span put;
  int64_t absent_at_ns = INT64_MAX;  // the first reply that said so
};

class TtlChecker {
 public:
  // Without faults.
  static int64_t MinLifeNs(int64_t ttl_ns) { return ttl_ns / 100 * 99; }

  // The fault lasts until the next EndFaults.
  void BeginFault(int64_t now_ns, Shift shift) {
    faults_.push_back({{now_ns}, shift});
  }
  void EndFaults(int64_t now_ns);
  // The sum over all faults since then.
  Shift ShiftSince(int64_t time_ns) const;

  // REQUIRES: the get is linearizable, and began after the put's reply.
  void OnGet(Span get, bool is_found, bool at_primary, TtlKey* key);
  void Complain(const std::string& problem) {
    if (problem_.empty()) problem_ = problem;
  }
  // The first one; empty if there is none.
  const std::string& problem() const { return problem_; }

 private:
  struct Fault {
    Span span;
    Shift shift;
  };

  std::vector<Fault> faults_;
  std::string problem_;
};

}  // namespace whale::sim::clocks

#endif  // WHALE_SIM_CLOCKS_TTL_CHECKER_H_
