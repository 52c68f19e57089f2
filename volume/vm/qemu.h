// A QEMU process whose guest can be stopped, saved, loaded and continued.
//
// Thread-safety: none. Ownership: the destructor ends QEMU, which also dies
// with this process. Errors of all calls: kCancelled if somebody has told QEMU
// to quit; kUnavailable if it has ended otherwise.
#ifndef WHALE_VOLUME_VM_QEMU_H_
#define WHALE_VOLUME_VM_QEMU_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "common/child_process.h"
#include "common/file_descriptor.h"
#include "volume/vm/arguments.h"
#include "volume/vm/channel.h"
#include "volume/vm/guest_memory.h"
#include "volume/vm/monitor_log.h"
#include "volume/vm/qmp.h"

namespace whale::vm {

// QEMU's ends of the channels of a HeldOutput.
struct NetworkEnds {
  std::string id;
  FileDescriptor from_guest;
  FileDescriptor to_network;
};

struct QemuOptions {
  QemuArguments arguments;
  const GuestMemory* memory = nullptr;
  std::string preload;   // path of the library; empty: none
  bool resumes = false;  // LoadDevices will follow
  std::string machine;   // replaces that of the arguments, unless it is empty
  FileDescriptor disk;   // of a DiskServer, if there is a disk
  std::vector<NetworkEnds> networks;
};

class Qemu {
 public:
  // The guest is stopped at first.
  static absl::StatusOr<std::unique_ptr<Qemu>> Start(QemuOptions options);
  ~Qemu();

  // Returns when the guest's disk requests are done, too.
  absl::Status Stop() { return Call("stop").status(); }
  // Leaves the guest paused if an operator has asked for that meanwhile.
  absl::Status Continue();
  // "running", "paused", "shutdown" and so on.
  absl::StatusOr<std::string> State();
  // All state but the guest's memory. REQUIRES: the guest is stopped.
  absl::StatusOr<std::string> SaveDevices();
  absl::Status LoadDevices(std::string_view devices);
  // Returns after `time`, or earlier if QEMU has something to say.
  absl::Status Watch(absl::Duration time);

  // As of the last call.
  bool has_powered_off() const { return has_powered_off_; }
  // The guest cannot continue without a reset.
  bool has_crashed() const { return has_crashed_; }
  void ForgetCrash() { has_crashed_ = false; }
  // Counts how often the guest was continued or reset, by anybody.
  uint64_t changes() const { return changes_; }
  pid_t pid() const { return process_.pid(); }

 private:
  Qemu(ChildProcess process, Channel control, FileDescriptor log);

  absl::StatusOr<Qmp::Json> Call(
      const std::string& command,
      const Qmp::Json& arguments = Qmp::Json::object(), int attached_fd = -1);
  absl::Status Explain(const absl::Status& status);
  absl::Status Prepare();
  absl::Status Migrate(const std::string& command, FileDescriptor socket);
  void ReadLog();
  void OnEvent(const std::string& name, const Qmp::Json& data);

  ChildProcess process_;
  Qmp qmp_;
  const FileDescriptor log_pipe_;
  MonitorLog log_;
  std::string migration_status_;
  bool has_powered_off_ = false;
  bool has_crashed_ = false;
  bool has_told_of_error_ = false;
  uint64_t changes_ = 0;
};

}  // namespace whale::vm

#endif  // WHALE_VOLUME_VM_QEMU_H_
