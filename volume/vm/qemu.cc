#include "volume/vm/qemu.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/status_macros.h"
#include "common/write_all.h"
#include "volume/vm/write_watch.h"

namespace whale::vm {
namespace {

constexpr absl::Duration kExitTime = absl::Seconds(5);

// Adds our options to those of the user, and notes the descriptors they name.
class CommandLine {
 public:
  explicit CommandLine(ChildOptions* child) : child_(child) {}

  template <typename... Parts>
  void Add(const char* option, const Parts&... parts) {
    child_->arguments.emplace_back(option);
    if (sizeof...(parts) > 0) {
      child_->arguments.push_back(absl::StrCat(parts...));
    }
  }
  int Pass(int fd) {
    child_->descriptors.push_back(fd);
    return fd;
  }
  void AddSocket(const std::string& id, const FileDescriptor& socket) {
    Add("-chardev", "socket,id=", id, ",fd=", Pass(socket.get()));
  }

 private:
  ChildOptions* const child_;
};

ChildOptions ChildOf(const QemuOptions& options, const FileDescriptor& control,
                     const FileDescriptor& log) {
  ChildOptions child{.arguments = options.arguments.words,
                     .environment = OwnEnvironment(),
                     .in_foreground = options.arguments.uses_terminal,
                     .has_guardian = true};
  CommandLine line(&child);
  const uint64_t bytes = options.memory->bytes();
  line.Add("-m", bytes / kMiB);
  line.Add("-object",
           "memory-backend-file,id=whale-memory,share=on,size=", bytes,
           ",mem-path=/proc/self/fd/", line.Pass(options.memory->fd()));
  // The description of the stream is for tools, and slow to make.
  line.Add("-machine", "memory-backend=whale-memory,suppress-vmdesc=on");
  if (!options.machine.empty()) line.Add("-machine", "type=", options.machine);
  if (!options.arguments.has_own_log) {
    line.Add("-D", "/proc/self/fd/", line.Pass(log.get()));
    for (const char* event : MonitorLog::kTraceEvents)
      line.Add("-trace", event);
  }
  line.AddSocket("whale-control", control);
  line.Add("-mon", "chardev=whale-control,mode=control");
  line.Add("-S");
  line.Add("-no-shutdown");  // the disk's last writes need a checkpoint
  if (options.resumes) line.Add("-incoming", "defer");
  if (options.disk.valid()) {
    const std::string node(kDiskNode);
    line.Add("-blockdev", "driver=nbd,discard=unmap,node-name=", node,
             ",server.type=fd,server.str=", line.Pass(options.disk.get()));
    if (!options.arguments.attaches_disk) {
      line.Add("-device", "virtio-blk-pci,drive=", node);
    }
  }
  for (const NetworkEnds& network : options.networks) {
    const std::string id = "whale-hold-" + network.id;
    line.AddSocket(id + "-out", network.from_guest);
    line.AddSocket(id + "-in", network.to_network);
    // "rx" is what the backend receives from the guest.
    line.Add("-object", "filter-redirector,queue=rx,id=", id,
             ",netdev=", network.id, ",outdev=", id, "-out,indev=", id, "-in");
  }
  return child;
}

std::string ReceiveAll(const Channel& channel) {
  constexpr size_t kPieceBytes = 256 * kKiB;
  std::string bytes;
  for (size_t size = 0;;) {
    if (bytes.size() - size < kPieceBytes) bytes.resize(2 * size + kPieceBytes);
    const ssize_t got = read(channel.fd(), &bytes[size], bytes.size() - size);
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) {
      bytes.resize(size);
      return bytes;
    }
    size += got;
  }
}

}  // namespace

Qemu::Qemu(ChildProcess process, Channel control, FileDescriptor log)
    : process_(std::move(process)),
      qmp_(std::move(control),
           [this](const std::string& name, const Qmp::Json& data) {
             OnEvent(name, data);
           }),
      log_pipe_(std::move(log)) {}

absl::StatusOr<std::unique_ptr<Qemu>> Qemu::Start(QemuOptions options) {
  FileDescriptor control_end;
  WHALE_ASSIGN_OR_RETURN(Channel control, Channel::Open(&control_end));
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC | O_NONBLOCK) != 0) {
    return absl::ErrnoToStatus(errno, "cannot make a pipe for QEMU");
  }
  FileDescriptor log(ends[0]);
  const FileDescriptor log_end(ends[1]);
  fcntl(log.get(), F_SETPIPE_SZ, static_cast<int>(kMiB));
  ChildOptions child = ChildOf(options, control_end, log_end);
  if (!options.preload.empty()) {
    WHALE_RETURN_IF_ERROR(Preload(&child.environment, options.preload));
    SetVariable(&child.environment, kMemoryFdVariable,
                absl::StrCat(options.memory->fd()));
  }
  // A console or a monitor that the user asks for gives away the guest.
  const mode_t old_mask = umask(0177);
  absl::StatusOr<ChildProcess> process = ChildProcess::Start(child);
  umask(old_mask);
  WHALE_RETURN_IF_ERROR(process.status());
  control_end.Reset();  // or QEMU's end would not be noticed

  std::unique_ptr<Qemu> qemu(
      new Qemu(*std::move(process), std::move(control), std::move(log)));
  WHALE_RETURN_IF_ERROR(qemu->Prepare());
  if (options.memory->offset() != 0 &&
      !options.memory->AddressIn(qemu->pid()).ok()) {
    return absl::FailedPreconditionError(
        "this QEMU does not load Whale's library, which zero-copy needs; run a "
        "dynamically linked QEMU directly, or use --checkpoint copy");
  }
  return qemu;
}

Qemu::~Qemu() {
  ReadLog();
  qmp_.Send("quit");  // lets it restore the terminal
  process_.WaitFor(kExitTime);
}

absl::Status Qemu::Prepare() {
  WHALE_RETURN_IF_ERROR(Call("qmp_capabilities").status());
  Qmp::Json capabilities = Qmp::Json::array();
  for (const char* name : {"x-ignore-shared", "events"}) {
    capabilities.push_back({{"capability", name}, {"state", true}});
  }
  WHALE_RETURN_IF_ERROR(
      Call("migrate-set-capabilities", {{"capabilities", capabilities}})
          .status());
  return Call("migrate-set-parameters", {{"max-bandwidth", 1024 * kGiB}})
      .status();
}

void Qemu::OnEvent(const std::string& name, const Qmp::Json& data) {
  if (name == "MIGRATION") migration_status_ = data.value("status", "");
  if (name == "SHUTDOWN" && data.value("guest", false)) has_powered_off_ = true;
  if (name == "GUEST_PANICKED" && data.value("action", "") != "run") {
    has_crashed_ = true;
  }
  if (name == "RESET" || name == "RESUME") ++changes_;
}

void Qemu::ReadLog() {
  std::array<char, 4096> text{};
  for (ssize_t got = 0;
       (got = read(log_pipe_.get(), text.data(), text.size())) > 0;) {
    WriteAll(STDERR_FILENO, log_.Take({text.data(), static_cast<size_t>(got)}));
  }
}

absl::Status Qemu::Continue() {
  // Also a guest that is to stay paused: only so it leaves the migration.
  for (bool runs = true;; runs = !runs) {
    const absl::Status status = Call(runs ? "cont" : "stop").status();
    if (has_powered_off_ || has_crashed_) return absl::OkStatus();
    WHALE_RETURN_IF_ERROR(status);
    ReadLog();
    if (runs != log_.wants_pause()) return absl::OkStatus();
  }
}

absl::Status Qemu::Explain(const absl::Status& status) {
  if (!absl::IsAborted(status)) return status;
  if (!process_.WaitFor(kExitTime)) {
    return absl::InternalError("QEMU has closed its control socket");
  }
  if (process_.exit_code() == 0) return absl::CancelledError("QEMU has quit");
  return absl::InternalError(
      absl::StrCat("QEMU has ended with ", process_.HowItEnded()));
}

absl::StatusOr<Qmp::Json> Qemu::Call(const std::string& command,
                                     const Qmp::Json& arguments,
                                     int attached_fd) {
  absl::StatusOr<Qmp::Json> reply = qmp_.Call(command, arguments, attached_fd);
  if (!reply.ok()) return Explain(reply.status());
  return reply;
}

absl::StatusOr<std::string> Qemu::State() {
  ReadLog();
  WHALE_ASSIGN_OR_RETURN(const Qmp::Json reply, Call("query-status"));
  std::string state = reply.value("status", "");
  if (state == "running") log_.Forget();
  has_powered_off_ |= state == "shutdown";  // as by a reset with -no-reboot
  has_crashed_ |= state == "internal-error" && !has_told_of_error_;
  has_told_of_error_ = state == "internal-error";
  return state;
}

absl::Status Qemu::Watch(absl::Duration time) {
  ReadLog();
  pollfd event{qmp_.fd(), POLLIN, 0};
  const timespec timeout = absl::ToTimespec(time);
  if (!qmp_.has_input() && ppoll(&event, 1, &timeout, nullptr) <= 0) {
    return absl::OkStatus();
  }
  return Explain(qmp_.AwaitEvent());
}

absl::Status Qemu::Migrate(const std::string& command, FileDescriptor socket) {
  migration_status_.clear();
  WHALE_RETURN_IF_ERROR(
      Call("getfd", {{"fdname", "devices"}}, socket.get()).status());
  socket.Reset();
  WHALE_RETURN_IF_ERROR(Call(command, {{"uri", "fd:devices"}}).status());
  while (migration_status_ != "completed") {
    if (migration_status_ == "failed" || migration_status_ == "cancelled") {
      WHALE_ASSIGN_OR_RETURN(const Qmp::Json info, Call("query-migrate"));
      return absl::FailedPreconditionError(absl::StrCat(
          "QEMU's migration has failed: ", info.value("error-desc", "")));
    }
    WHALE_RETURN_IF_ERROR(Explain(qmp_.AwaitEvent()));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> Qemu::SaveDevices() {
  // Newer QEMUs take only sockets and pipes, not files.
  FileDescriptor other_end;
  WHALE_ASSIGN_OR_RETURN(const Channel channel, Channel::Open(&other_end));
  std::string devices;
  std::thread receiver([&] { devices = ReceiveAll(channel); });
  const absl::Status status = Migrate("migrate", std::move(other_end));
  shutdown(channel.fd(), SHUT_RD);  // what has arrived can still be read
  receiver.join();
  WHALE_RETURN_IF_ERROR(status);
  // The event comes before the state changes, and "cont" is refused until then.
  for (;;) {
    WHALE_ASSIGN_OR_RETURN(const std::string state, State());
    if (state != "finish-migrate") break;
    absl::SleepFor(absl::Microseconds(100));
  }
  if (devices.empty()) {
    return absl::InternalError("cannot read the state of QEMU's devices");
  }
  return devices;
}

absl::Status Qemu::LoadDevices(std::string_view devices) {
  FileDescriptor other_end;
  WHALE_ASSIGN_OR_RETURN(const Channel channel, Channel::Open(&other_end));
  std::thread sender([&] {
    channel.Send(devices);
    shutdown(channel.fd(), SHUT_WR);
  });
  const absl::Status status = Migrate("migrate-incoming", std::move(other_end));
  channel.Shutdown();
  sender.join();
  if (status.ok() || absl::IsCancelled(status)) return status;
  return absl::FailedPreconditionError(absl::StrCat(
      "the checkpoint's devices cannot be loaded (", status.message(),
      "); give QEMU the machine type and the devices that the guest was "
      "started with"));
}

}  // namespace whale::vm
