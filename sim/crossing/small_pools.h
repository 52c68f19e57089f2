// An operator who splits shards as far as small pools of different sizes allow,
// and adds, drains and restarts servers in between. Whatever the coordinator
// accepts must finish.
//
// Thread-safety: none. Ownership: stage and admin outlive it.
#ifndef WHALE_SIM_CROSSING_SMALL_POOLS_H_
#define WHALE_SIM_CROSSING_SMALL_POOLS_H_

#include <cstdint>
#include <map>

#include "sim/crossing/admin.h"
#include "sim/crossing/stage.h"

namespace whale::sim::crossing {

class SmallPools {
 public:
  static void Adjust(ClusterSetup* setup);

  // Formats the pools. REQUIRES: no server has run.
  SmallPools(Stage* stage, Admin* admin);

  void Run();

 private:
  void TakeStep();
  void GrowSmallest();
  uint32_t AnyServer();

  Stage* const stage_;
  Admin* const admin_;
  std::map<uint32_t, uint32_t> slots_;  // by server
};

}  // namespace whale::sim::crossing

#endif  // WHALE_SIM_CROSSING_SMALL_POOLS_H_
