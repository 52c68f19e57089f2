#include "sim/checkers/transfers.h"

#include <numeric>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace whale::checkers {

Verdict CheckTransfers(const Transfers& transfers, bool lost_writes) {
  for (const auto& [from_changes, accounts] : transfers.snapshots) {
    if (from_changes && lost_writes) continue;
    if (std::accumulate(accounts.begin(), accounts.end(), int64_t{0}) != 0) {
      return {absl::StrCat(from_changes ? "the changes" : "confirmed reads",
                           " show a part of a transfer: the balances are ",
                           absl::StrJoin(accounts, ", "))};
    }
  }
  // An account of 0 is deleted, and a single other one cannot add up to 0.
  for (const auto& [accounts, tellers, min_tellers] : transfers.names) {
    if (accounts == 1 || (tellers < min_tellers && !lost_writes)) {
      return {absl::StrCat("a snapshot has the names of ", accounts,
                           " accounts, and of ", tellers, " tellers although ",
                           min_tellers, " had made a transfer")};
    }
  }
  for (const auto& [sums, before] : transfers.sums) {
    if (sums.size() != 2 || sums[0] != sums[1] + 1 ||
        sums[1] > before.acknowledged + before.unknown + 1 ||
        (sums[1] <= before.acknowledged && !lost_writes)) {
      return {absl::StrCat("a sequence has the sums ",
                           absl::StrJoin(sums, ", "), " after ",
                           before.acknowledged, " acknowledged ones and ",
                           before.unknown, " with an unknown outcome")};
    }
  }
  for (const Transfers::Teller& teller : transfers.tellers) {
    if (!teller.final_count) continue;
    const int64_t count = *teller.final_count;
    if (count > teller.acknowledged + teller.unknown ||
        (count < teller.acknowledged && !lost_writes)) {
      return {absl::StrCat(count, " transfers of a teller took effect, but ",
                           teller.acknowledged, " were acknowledged and ",
                           teller.unknown, " have an unknown outcome")};
    }
  }
  return {};
}

}  // namespace whale::checkers
