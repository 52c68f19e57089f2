// A server's memory as it is (what processors see) and as it would be found
// after the loss of power.
//
// In domain `power` a word is durable once a WriteBack that covered it was
// fenced, or a remote flush covered it; a power failure leaves of everything
// else an arbitrary subset of the aligned 8-byte words that differ. In domain
// `process` nothing but the process can be lost, so memory stays as it is.
//
// With a disk, the memory ends with the process, and the next one finds what
// the disk has. If the disk may lag, only a loss of power ends the memory.
//
// Thread-safety: none. Ownership: outlives the servers that use it, one after
// another.
#ifndef WHALE_SIM_SIM_MEMORY_H_
#define WHALE_SIM_SIM_MEMORY_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "common/prng.h"
#include "pmem/domain.h"
#include "pmem/media_model.h"
#include "sim/costs.h"
#include "sim/sim_disk.h"

namespace whale::sim {

class SimMemory final : public pmem::PersistenceDomain {
 public:
  // `length_bytes`: a multiple of 4096. All zeros at first, durably.
  SimMemory(size_t length_bytes, pmem::Survives survives);

  // Puts a disk under the memory. Each write to it takes up to `max_write_ns`.
  // With an interval, the disk may lag, and the memory stays when only the
  // process ends. `on_durable` runs when more is durable. REQUIRES: survives()
  // is kPower.
  void UseDisk(World* world, int64_t max_write_ns, int64_t interval_ns,
               const std::function<void()>& on_durable);
  // Returns true until MarkKept if the memory came from a disk that lags.
  bool is_restored() const { return is_restored_; }
  void MarkKept() { is_restored_ = false; }

  std::byte* base() { return live_; }
  size_t length_bytes() const { return length_bytes_; }
  bool Contains(const void* address) const {
    return address >= live_ && address < live_ + length_bytes_;
  }

  std::string_view name() const override { return make_disk_ ? "disk" : "sim"; }
  pmem::Survives survives() const override {
    return lags() ? pmem::Survives::kInterval : survives_;
  }
  std::chrono::nanoseconds interval() const override { return interval_; }
  bool persist_is_free() const override {
    return survives_ == pmem::Survives::kProcess;
  }
  bool fence_waits() const override {
    return !persist_is_free() && !make_disk_;
  }
  // Takes what the words hold now; a store between WriteBack and Fence is not
  // covered. Ranges outside this memory (DRAM) are ignored.
  void WriteBack(const void* data, size_t length_bytes) override;
  pmem::Ticket Fence() override;
  pmem::Ticket Start() override;
  pmem::Ticket newest() override;
  pmem::Ticket closed() const override { return disk_ ? disk_->closed() : 0; }
  pmem::Ticket durable() override;
  bool is_behind() const override;
  void CountBackground(pmem::Background kind, uint64_t bytes) override;
  uint64_t BacklogBytes(pmem::Background kind) override;
  Syncs syncs() const override { return disk_ ? disk_->syncs() : Syncs(); }
  void SliceLargeGroups() override {
    if (disk_) disk_->SliceLargeGroups();
  }
  absl::Status Await(pmem::Ticket ticket) override;

  // Null: there is none, or the process is down. Each process has another.
  SimDisk* disk() { return disk_.get(); }

  // Called before every WriteBack and Fence: where a crash makes a difference.
  void set_crash_point(std::function<void()> crash_point) {
    crash_point_ = std::move(crash_point);
  }

  // Called when bytes of a peer's WRITE land, with the address of the first.
  void set_on_landing(std::function<void(const std::byte*)> on_landing) {
    on_landing_ = std::move(on_landing);
  }
  void OnLanding(const std::byte* address) {
    if (on_landing_) on_landing_(address);
  }

  // From now on, `media` gets write-backs, and the bytes of peers as they land.
  // This memory begins at `host_offset` there, so the servers of a host can
  // share one model. `media` outlives the use of this memory.
  void FeedMedia(pmem::MediaModel* media, uint64_t host_offset);
  // From now on, `cpu` pays for write-backs and fences.
  void set_cpu(Cpu* cpu) { cpu_ = cpu; }
  // Bytes of a peer's WRITE have been stored.
  void OnLanded(const std::byte* address, size_t length_bytes) {
    if (media_ != nullptr) WriteToMedia(address - live_, length_bytes);
  }

  // Carries out a remote flush. Calls `done(true)` when the range is durable,
  // or `done(false)` if the process dies before.
  void Flush(const void* data, size_t length_bytes,
             std::function<void(bool)> done);

  // The machine loses power here and now (`power`), or only the process dies:
  // decides what of the memory stays. With power lost that is, of each word,
  // its durable or its newest value; else everything. Whatever is stored or
  // persisted between Crash and Restart is without effect, so that a turn under
  // way, and destructors, may run to their end.
  // REQUIRES: survives() is kPower if `power`; not crashed already.
  void Crash(bool power, Prng& random);
  void Restart();
  // Other memory takes the place of this: zeros, durably. REQUIRES: nobody uses
  // it.
  void Blank();
  // A copy takes the place of this memory, durably. REQUIRES: nobody uses it.
  void Replace(const std::vector<std::byte>& copy);
  // Flips one bit in [begin, end) of the live and the durable image.
  void Rot(size_t begin, size_t end, Prng& random);

 private:
  struct Pending {
    size_t offset;
    size_t length;
    size_t data;  // in pending_bytes_
  };
  void LosePower(Prng& random);
  void WriteToMedia(size_t offset, size_t length_bytes);
  void MakeDurable(const void* data, size_t length_bytes);
  // The aligned words that cover a range; false if it lies elsewhere.
  bool Cover(const void* data, size_t length_bytes, size_t* begin,
             size_t* end) const;

  const size_t length_bytes_;
  const pmem::Survives survives_;
  std::unique_ptr<std::byte[]> memory_;
  std::byte* live_;
  std::vector<std::byte> durable_;  // empty in domain `process`
  std::vector<std::byte> kept_;     // what Restart will find; empty: no crash
  std::vector<Pending> pending_;
  std::vector<std::byte> pending_bytes_;
  std::function<void()> crash_point_;
  std::function<void(const std::byte*)> on_landing_;
  // Makes the disk for the next process; none: there is no disk.
  std::function<std::unique_ptr<SimDisk>()> make_disk_;
  std::unique_ptr<SimDisk> disk_;  // null after a crash
  std::chrono::nanoseconds interval_{};
  bool is_restored_ = false;
  Cpu* cpu_ = nullptr;
  pmem::MediaModel* media_ = nullptr;
  uint64_t host_offset_ = 0;
  std::vector<std::byte> on_media_;  // the bytes that `media_` has been given
};

}  // namespace whale::sim

#endif  // WHALE_SIM_SIM_MEMORY_H_
