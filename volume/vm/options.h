// What `whale vm run` is told, and what it reports.
#ifndef WHALE_VOLUME_VM_OPTIONS_H_
#define WHALE_VOLUME_VM_OPTIONS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "volume/vm/arguments.h"
#include "whale/client.h"

namespace whale::vm {

enum class CheckpointMode {
  kCopy,      // the guest continues once its dirty pages are copied
  kZeroCopy,  // the servers read them from the guest, which waits
};
enum class DirtyPagesMode { kAuto, kScan, kHash };

struct RunOptions {
  ClientOptions client;
  std::string volume;
  uint64_t owner = 0;  // these two as in VolumeOptions
  std::optional<uint64_t> replaces;
  QemuArguments qemu;
  std::string preload;           // path of the library for QEMU
  std::string disk_image;        // read only when the volume is created
  bool takes_any_image = false;  // even one that does not look raw
  // How long the guest runs between checkpoints, at least.
  absl::Duration interval = absl::Milliseconds(50);
  CheckpointMode checkpoint = CheckpointMode::kCopy;
  DirtyPagesMode dirty_pages = DirtyPagesMode::kAuto;
  bool boots = false;       // from the disk, even if there is a checkpoint
  bool tries_first = true;  // see trial.h
  bool holds_output = true;
  bool verifies_memory = false;
  // Emulates memory with slow writes: the copy takes this many times as long.
  uint32_t copy_slowdown = 1;
};

struct StartReport {
  bool is_resumed = false;
  uint64_t checkpoint = 0;
  uint64_t memory_bytes = 0;
  uint64_t disk_bytes = 0;
  bool is_memory_verified = false;
  bool scans_pages = false;
  int qemu_pid = 0;
};

struct CheckpointReport {
  uint64_t number = 0;
  uint64_t bytes = 0;
  absl::Duration pause;
  absl::Duration copy_time;  // part of the pause
};

enum class Ending { kStopped, kPoweredOff, kCrashed };

class Observer {
 public:
  virtual ~Observer() = default;
  // These three are called from any thread. ShouldStop stays true once it is.
  virtual bool ShouldStop() = 0;
  // kAborted if another host is taking the guest over.
  virtual absl::Status CheckTurn() = 0;
  virtual void OnRetry(const absl::Status& cause) = 0;

  virtual void OnWarning(const std::string& text) = 0;
  // `what`: "creating", "reading" or "loading".
  virtual void OnProgress(const char* what, uint64_t done_bytes,
                          uint64_t total_bytes) = 0;
  virtual void OnStart(const StartReport& report) = 0;
  // The checkpoint is durable.
  virtual void OnCheckpoint(const CheckpointReport& report) = 0;

  // For long operations: reports, and returns kCancelled if they should stop.
  absl::Status Progress(const char* what, uint64_t done, uint64_t total) {
    OnProgress(what, done, total);
    return ShouldStop() ? absl::CancelledError("stopped") : CheckTurn();
  }
};

}  // namespace whale::vm

#endif  // WHALE_VOLUME_VM_OPTIONS_H_
