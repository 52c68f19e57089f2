#include "sim/recovery/cell.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/prng.h"

namespace whale::sim {

Cell::Cell(uint64_t number) : number(number) {
  uint64_t rest = number;
  for (PoolFate& pool : pools) {
    pool = static_cast<PoolFate>(rest % 6);
    rest /= 6;
  }
  store = static_cast<StoreFate>(rest % 3);
  Prng random(number);
  for (size_t i = 1; i < order.size(); ++i) {
    std::swap(order[i], order[random.Below(i + 1)]);
  }
  std::erase(second_shard, 1 + random.Below(3));
  interlude = static_cast<Interlude>(random.Below(3));
  is_marked = random.Chance(0.4) && store == StoreFate::kOld;
  keeps_running = random.Chance(0.4);
  is_impatient = random.Chance(0.3);
}

int64_t Cell::Count(PoolFate fate) const {
  return std::ranges::count(pools, fate);
}

std::string Cell::Text() const {
  constexpr std::array kPools = {"current", "absent", "wiped",
                                 "old",     "half",   "corrupt"};
  constexpr std::array kStores = {"current", "old", "empty"};
  constexpr std::array kInterludes = {"", " failover", " refill"};
  std::string text = absl::StrCat("WHALE_CELLS=", number, ": pools");
  for (const PoolFate pool : pools) {
    absl::StrAppend(&text, " ", kPools[static_cast<size_t>(pool)]);
  }
  return absl::StrCat(
      text, ", store ", kStores[static_cast<size_t>(store)], ", order ",
      absl::StrJoin(order, ""), ", shard 1 on ",
      absl::StrJoin(second_shard, ""),
      kInterludes[static_cast<size_t>(interlude)], is_marked ? " marked" : "",
      keeps_running ? " running" : "", is_impatient ? " impatient" : "");
}

}  // namespace whale::sim
