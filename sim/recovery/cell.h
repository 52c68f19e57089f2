// One cell of the recovery table: what has become of four pools and of the
// store.
//
// Thread-safety: plain values.
#ifndef WHALE_SIM_RECOVERY_CELL_H_
#define WHALE_SIM_RECOVERY_CELL_H_

#include <array>
#include <cstdint>
#include <string>
#include <vector>

namespace whale::sim {

enum class PoolFate : uint8_t {
  kCurrent,
  kAbsent,
  kWiped,
  kOldCopy,
  kHalfRefilled,
  kCorrupt
};
enum class StoreFate : uint8_t { kCurrent, kOld, kEmpty };
// What happens between the old copies and the newest writes.
enum class Interlude : uint8_t { kNothing, kFailover, kRefill };

struct Cell {
  static constexpr uint64_t kCount = 6 * 6 * 6 * 6 * 3;

  // Each kCount numbers are the whole table, with other draws.
  explicit Cell(uint64_t number);

  PoolFate FateOf(uint32_t server) const { return pools[server - 1]; }
  int64_t Count(PoolFate fate) const;
  std::string Text() const;

  uint64_t number;
  std::array<PoolFate, 4> pools{};
  StoreFate store{};

  // Drawn. Shard 0 begins on servers 1, 2 and 3.
  std::vector<uint32_t> order = {1, 2, 3, 4};  // of the starts
  std::vector<uint32_t> second_shard = {1, 2, 3, 4};
  Interlude interlude{};
  bool is_marked = false;      // an old store was put back by the command
  bool keeps_running = false;  // what is current, and is not excluded
  bool is_impatient = false;   // the operator acts before all have started
};

}  // namespace whale::sim

#endif  // WHALE_SIM_RECOVERY_CELL_H_
