// Writes groups of blocks to a file on disk, on a thread of its own.
//
// Thread-safety: one caller. Durability: a group is on the medium once Finish()
// has returned it. Failure: the writer stops for good at the first error,
// because after a failed fsync nobody knows what the file has (the kernel may
// have dropped the bytes and call the next fsync good; Rebello et al., ATC
// 2020).
#ifndef WHALE_PMEM_DISK_WRITER_H_
#define WHALE_PMEM_DISK_WRITER_H_

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "absl/status/status.h"
#include "pmem/direct_writer.h"
#include "pmem/domain.h"
#include "pmem/slicer.h"
#include "pmem/unwritten_blocks.h"

namespace whale::pmem {

class DiskWriter {
 public:
  // The memory's byte 0 is at `offset_bytes` of the file, whose `path` errors
  // name. After the beginning of each group, the writer rests for `rest`. If
  // that is 0, it rests only if asked to, and only after a fast group
  // (disk_rest.h). `on_finished` runs on the writer's thread after each group,
  // after each rest and after an error.
  // Without `direct`, the page cache writes. The descriptor outlives this.
  DiskWriter(int fd, std::unique_ptr<DirectWriter> direct,
             uint64_t offset_bytes, std::string path,
             std::chrono::nanoseconds rest, std::function<void()> on_finished);
  // Waits for the group that is being written.
  ~DiskWriter();
  DiskWriter(const DiskWriter&) = delete;
  DiskWriter& operator=(const DiskWriter&) = delete;

  // Starts writing. REQUIRES: the group before has finished. The group must
  // stay as it is until then.
  void Start(const BlockGroup* group);
  // Asks for a rest after the group that is being written, or else the next.
  // The end of a rest wakes two threads, so a lone write asks for none.
  void AskForRest() { wants_rest_.store(true, std::memory_order_relaxed); }
  // From the next group on, one that would take long is written in slices. Each
  // counts as a sync. The group is still finished only as a whole.
  void SliceLargeGroups() { slices_.store(true, std::memory_order_relaxed); }
  // Returns true once for each group that has been written. Takes no lock.
  bool Finish();
  // Returns true while nothing is urgent. A group can be started all the same.
  bool is_resting() const {
    return is_resting_.load(std::memory_order_relaxed);
  }
  // Waits until the group has been written, or writing has failed.
  void Wait();
  // The error that has stopped the writer.
  absl::Status status() const;
  PersistenceDomain::Syncs syncs() const;

 private:
  using Clock = std::chrono::steady_clock;
  enum class State : uint8_t { kIdle, kWriting, kFinished, kFailed, kStopped };

  void Run();
  absl::Status WriteInSlices(const BlockGroup& group);
  absl::Status Write(const BlockGroup& group);

  const int fd_;
  const std::unique_ptr<DirectWriter> direct_;  // null: the page cache writes
  const uint64_t offset_bytes_;
  const std::string path_;
  const std::chrono::nanoseconds rest_;
  const std::function<void()> on_finished_;
  uint64_t cached_bytes_ = 0;  // the page cache may have so many
  Slicer slicer_;
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  // The thread reads them under the lock. Its one caller takes none to read.
  std::atomic<State> state_ = State::kIdle;
  std::atomic<bool> is_resting_ = false;
  std::atomic<bool> wants_rest_ = false;
  std::atomic<bool> slices_ = false;
  Clock::time_point rest_until_;
  Clock::time_point started_at_;    // of the newest group or slice
  PersistenceDomain::Syncs syncs_;  // without `running_ns`
  const BlockGroup* group_ = nullptr;
  absl::Status status_;
  std::thread thread_;  // the last member: it uses the others
};

}  // namespace whale::pmem

#endif  // WHALE_PMEM_DISK_WRITER_H_
