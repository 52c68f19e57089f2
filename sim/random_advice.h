// A fault: the pacer gives random advice.
//
// The real pacer advises only a few values, and most of them only on one kind
// of hardware. Safety must hold for every value on every kind, so that tuning
// the pacer cannot break the protocol.
#ifndef WHALE_SIM_RANDOM_ADVICE_H_
#define WHALE_SIM_RANDOM_ADVICE_H_

#include <cstdint>
#include <utility>

#include "common/prng.h"
#include "primary/advice.h"

namespace whale::sim {

class RandomAdvice {
 public:
  // `puts`: all that the server has had.
  void Draw(Prng& random, uint64_t puts, primary::Advice* advice) {
    advice->round_bytes = RandomBytes(random);
    advice->ahead_bytes = RandomBytes(random);
    advice->early_backups = random.Chance(0.1) ? SIZE_MAX : random.Below(4);
    advice->relayed_batch_bytes = RandomBytes(random);
    for (primary::Advice::Backup& backup : advice->backups) {
      backup = {.batch_bytes = RandomBytes(random),
                .piece_bytes = RandomBytes(random),
                .gathers_relayed = random.Chance(0.2),
                .is_far = random.Chance(0.5)};
    }
    advice->relays = random.Chance(0.5);
    // Each change of the limit appends a mark. Without clients, the logs must
    // come to rest, so that the checkers can compare them.
    if (std::exchange(puts_, puts) != puts && random.Chance(0.1))
      raises_limit_ = !raises_limit_;
    advice->raises_limit = raises_limit_;
  }

 private:
  // Returns 0, no limit, or a size of any magnitude up to 128 KiB.
  static uint64_t RandomBytes(Prng& random) {
    if (random.Chance(0.1)) return 0;
    if (random.Chance(0.2)) return UINT64_MAX;
    return 1 + random.Below(uint64_t{2} << random.Below(17));
  }

  uint64_t puts_ = 0;
  bool raises_limit_ = false;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_RANDOM_ADVICE_H_
