// The disk under a simulated memory: groups of blocks are written one after the
// other, and each takes some time.
//
// The code that decides what is written together is that of the real domain
// (pmem/unwritten_blocks.h, pmem/slicer.h).
//
// Thread-safety: none. Ownership: world, memory and image outlive it.
#ifndef WHALE_SIM_SIM_DISK_H_
#define WHALE_SIM_SIM_DISK_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "pmem/domain.h"
#include "pmem/slicer.h"
#include "pmem/unwritten_blocks.h"
#include "sim/world.h"

namespace whale::sim {

class SimDisk {
 public:
  // After the beginning of a group, the disk rests for `rest_ns`, unless a
  // fence closes the next one. `on_durable` runs whenever more is durable.
  SimDisk(World* world, std::span<const std::byte> memory,
          std::span<std::byte> image, int64_t max_write_ns, int64_t rest_ns,
          std::function<void()> on_durable);
  SimDisk(const SimDisk&) = delete;
  SimDisk& operator=(const SimDisk&) = delete;

  void WriteBack(const void* data, size_t length_bytes) {
    blocks_.Mark(data, length_bytes);
  }
  pmem::Ticket Fence();
  pmem::Ticket Start();
  pmem::Ticket durable() const { return blocks_.written(); }
  pmem::Ticket closed() const { return blocks_.last_closed(); }
  bool is_behind() const { return blocks_.has_too_many(); }
  void CountBackground(pmem::Background kind, uint64_t bytes) {
    blocks_.CountBackground(kind, bytes);
  }
  uint64_t BacklogBytes(pmem::Background kind) const {
    return blocks_.BacklogBytes(kind);
  }
  uint64_t unwritten_bytes() const { return blocks_.unwritten_bytes(); }
  size_t waiting_groups() const { return blocks_.closed_groups(); }
  // Returns for how long the oldest write that it was given has been waiting.
  int64_t backlog_ns() const {
    return given_at_ns_.empty()
               ? 0
               : world_->now_ns() - given_at_ns_.begin()->second;
  }
  pmem::PersistenceDomain::Syncs syncs() const;
  void SliceLargeGroups() {
    if (!slicer_) slicer_.emplace();
  }
  // The groups of most simulated pools are below the real limits. Does nothing
  // unless the disk slices, or while it writes.
  void ScaleSlices(const pmem::SliceLimits& limits) {
    if (slicer_ && writing_ == nullptr) slicer_.emplace(limits);
  }
  // Each further write takes so much longer.
  void set_delay_ns(int64_t delay_ns) { delay_ns_ = delay_ns; }
  // And so much longer for each of its bytes.
  void set_ns_per_byte(int64_t ns_per_byte) { ns_per_byte_ = ns_per_byte; }
  // A crash leaves noise in all blocks that are being written.
  void GarbleAtCrash() { garbles_ = true; }
  // No write finishes before this time.
  void HangUntil(int64_t time_ns) { hangs_until_ns_ = time_ns; }
  // Writes everything now: the simulator has no time in which to wait.
  void WriteAll();
  // Calls `done(true)` once the ticket is durable, or `done(false)` in Crash.
  void WhenDurable(pmem::Ticket ticket, std::function<void(bool)> done);

  // The process dies. Any of the blocks that are being written may be in the
  // image. All others are lost.
  void Crash(Prng& random);

 private:
  pmem::Ticket Give(pmem::Ticket ticket);
  void Turn();
  void BeginSlice();
  void FinishAfter(int64_t delay_ns);
  // Returns true if the group has no further slice.
  bool FinishSlice();
  void Finish();
  void Store(const pmem::BlockGroup& group, Prng* some);

  World* const world_;
  const std::span<std::byte> image_;
  const int64_t max_write_ns_;
  const int64_t rest_ns_;
  const std::function<void()> on_durable_;
  pmem::UnwrittenBlocks blocks_;
  const pmem::BlockGroup* writing_ = nullptr;
  std::optional<pmem::Slicer> slicer_;
  const pmem::BlockGroup* slice_ = nullptr;  // a part of `writing_`, or all
  uint64_t done_bytes_ = 0;                  // of `writing_`, before `slice_`
  std::map<pmem::Ticket, int64_t> given_at_ns_;  // of unwritten groups
  int64_t rests_until_ns_ = 0;
  int64_t delay_ns_ = 0;
  int64_t ns_per_byte_ = 0;
  bool garbles_ = false;
  int64_t hangs_until_ns_ = 0;
  int64_t started_at_ns_ = 0;             // of `slice_`
  pmem::PersistenceDomain::Syncs syncs_;  // without `running_ns`
  std::vector<std::pair<pmem::Ticket, std::function<void(bool)>>> waiting_;
  // Writes that were under way in a crash find that it is gone.
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace whale::sim

#endif  // WHALE_SIM_SIM_DISK_H_
