// Checks transfers between the accounts of one group: each moves an amount in
// one batch, which also counts it in a key of its teller.
//
// Thread-safety: pure function.
#ifndef WHALE_SIM_CHECKERS_TRANSFERS_H_
#define WHALE_SIM_CHECKERS_TRANSFERS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sim/checkers/history.h"

namespace whale::checkers {

struct Transfers {
  // All accounts at one moment. They begin at 0, and may be negative.
  struct Balances {
    bool from_changes = false;  // else of a snapshot, or confirmed by a batch
    std::vector<int64_t> accounts;
  };
  struct Teller {
    int64_t acknowledged = 0;
    int64_t unknown = 0;
    std::optional<int64_t> final_count;
  };
  // A snapshot of the names of the bank's keys.
  struct Names {
    int64_t accounts = 0;
    int64_t tellers = 0;
    int64_t min_tellers = 0;  // so many had made a transfer before
  };
  // The reply to a sequence that adds 2 to a teller's count, and then -1.
  struct Sums {
    std::vector<int64_t> sums;
    Teller before;
  };
  std::vector<Balances> snapshots;
  std::vector<Names> names;
  std::vector<Sums> sums;
  std::vector<Teller> tellers;
};

// Each snapshot has the sum 0, and each transfer or sequence counts once.
// `lost_writes`: a power loss has taken the end of a log. Then counts may be
// too low, and changes may be of a history that is gone.
Verdict CheckTransfers(const Transfers& transfers, bool lost_writes);

}  // namespace whale::checkers

#endif  // WHALE_SIM_CHECKERS_TRANSFERS_H_
