// Makes a cluster old while the rows (row.h) work on it: its pools end 70 %
// full and overwritten several times, after a split, a failover and a move.
//
// It is itself the row that writes the bulk of the data. It waits for the rows
// that watch after each segment, so they never have a reason to end.
//
// Thread-safety: none. Ownership: stage, admin and watchers outlive it.
#ifndef WHALE_SIM_CROSSING_AGED_H_
#define WHALE_SIM_CROSSING_AGED_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "sim/crossing/admin.h"
#include "sim/crossing/row.h"

namespace whale::sim::crossing {

inline constexpr size_t kAgedValueBytes = 8000;

class Aging final : public Row {
 public:
  static void Adjust(ClusterSetup* setup);

  Aging(Stage* stage, Admin* admin, std::vector<const Row*> watchers);

  // Fails the run unless the cluster has become old. Overwriting continues.
  void Run();

  bool writes() const override { return true; }

 private:
  struct Key {
    uint64_t writes = 0;
    bool is_known = false;  // the last write was acknowledged
  };

  void Step() override;
  void Write(int left);
  void CheckOneKey();
  size_t NextKey();

  // Those of all members, as the coordinator has them.
  std::vector<proto::ShardReport> Reports() const;
  void FillTo(uint32_t fullness);
  void OverwritePools();
  void FailOver();
  void Move();
  void CheckAge();
  void Expect(bool holds, const std::string& what);

  Admin* const admin_;
  const std::vector<const Row*> watchers_;
  std::vector<Key> keys_;
  size_t wanted_keys_ = 1;
  uint64_t written_bytes_ = 0;
  int64_t written_at_ns_ = 0;
};

}  // namespace whale::sim::crossing

#endif  // WHALE_SIM_CROSSING_AGED_H_
