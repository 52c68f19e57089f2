// An operator who knows only the text of the status, and runs the commands that
// it prints.
//
// Thread-safety: none.
#ifndef WHALE_SIM_RECOVERY_ADVICE_H_
#define WHALE_SIM_RECOVERY_ADVICE_H_

#include <cstdint>
#include <string>
#include <vector>

#include "sim/cluster.h"

namespace whale::sim {

// Returns the printed commands that need no further input, without "whale
// admin".
std::vector<std::string> AdviceIn(const std::string& status);

struct Followed {
  enum class Kind : uint8_t {
    kRefused,
    kHarmless,
    kTrusts,
    kGivesUp,
    kChooses
  };
  Kind kind = Kind::kRefused;
  std::vector<uint32_t> shards;
  uint32_t server = 0;  // whose branch was chosen
};

// Adds the flags for which a dry run asks, and waits as the command would.
Followed Follow(const std::string& command, Cluster* cluster);

}  // namespace whale::sim

#endif  // WHALE_SIM_RECOVERY_ADVICE_H_
