#include "client/sdk/grpc_use.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <grpc/grpc.h>
#include <grpcpp/version_info.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <string>
#include <string_view>
#include <system_error>

#include "absl/time/clock.h"
#include "client/shared/no_cancel.h"
#include "common/file_descriptor.h"

namespace whale::client {
namespace {

// No client works with fewer.
constexpr size_t kMinFreeDescriptors = 6;
constexpr absl::Duration kMaxGrpcEnd = absl::Seconds(5);

std::atomic<int> grpc_uses = 0;
std::atomic<bool> grpc_is_ending = false;
std::atomic<bool> program_uses_grpc = false;  // so it may never end

// gRPC does not join these threads, and they take locks of Abseil as they exit.
bool GrpcThreadsAreExiting() {
  std::error_code error;
  for (std::filesystem::directory_iterator task("/proc/self/task", error), end;
       task != end; task.increment(error)) {
    std::string id;
    std::string name;
    std::string state;
    std::ifstream(task->path() / "stat") >> id >> name >> state;
    // Those that sleep may belong to another copy of gRPC.
    const bool runs =
        state != "S" && (name == "(event_engine)" || name == "(timer_manager)");
    if (runs || name == "(grpc_shutdown)") return true;
  }
  return false;
}

void AwaitEndOfGrpc() {
  if (!grpc_is_ending) return;
  const NoCancel no_cancel;
  const absl::Time until = absl::Now() + kMaxGrpcEnd;
  while (grpc_uses == 0 && !program_uses_grpc &&
         (grpc_is_initialized() != 0 || GrpcThreadsAreExiting())) {
    absl::SleepFor(absl::Milliseconds(1));
    program_uses_grpc = absl::Now() > until;
  }
  grpc_is_ending = false;
}

bool IsInGrpc(const void* address) {
  Dl_info info;
  return dladdr(address, &info) != 0 &&
         std::string_view(info.dli_fname).find("/libgrpc.so") !=
             std::string_view::npos;
}

// gRPC 1.51 keeps its epoll set after its shutdown. Forked processes would
// share it, and crash on each other's events. The set is recognized by its
// eventfd, whose data points into the library.
bool UnshareEpollOfGrpc() {
  std::error_code error;
  for (std::filesystem::directory_iterator file("/proc/self/fdinfo", error),
       end;
       file != end; file.increment(error)) {
    std::ifstream info(file->path());
    for (std::string word; info >> word;) {
      if (word != "tfd:") continue;
      int wake_fd = -1;
      uint32_t events = 0;
      void* data = nullptr;
      info >> std::dec >> wake_fd >> word >> std::hex >> events >> word >> data;
      if (!info || !IsInGrpc(data)) continue;
      const FileDescriptor set(epoll_create1(EPOLL_CLOEXEC));
      const FileDescriptor wake(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
      epoll_event event{.events = events, .data = {.ptr = data}};
      return dup3(wake.get(), wake_fd, O_CLOEXEC) >= 0 &&
             epoll_ctl(set.get(), EPOLL_CTL_ADD, wake_fd, &event) == 0 &&
             dup3(set.get(), std::stoi(file->path().filename()), O_CLOEXEC) >=
                 0;
    }
  }
  return error != std::errc::too_many_files_open;
}

// Other versions keep threads and locks after their shutdown, and in a static
// library UnshareEpollOfGrpc would find nothing.
bool CanUnshareGrpc() {
  return GRPC_CPP_VERSION_MINOR <= 51 && IsInGrpc(grpc_version_string());
}

absl::Status TooFewDescriptors() {
  return absl::ResourceExhaustedError(
      "this process has too few free file descriptors for a client; close some "
      "files, or raise `ulimit -n`");
}

absl::Status AdoptGrpcAfterFork() {
  static std::atomic<pid_t> owner = getpid();
  if (owner == getpid()) return absl::OkStatus();
  if (!CanUnshareGrpc()) {
    return absl::UnavailableError(
        "this process was forked after its parent had used a client, which "
        "this build of gRPC (" GRPC_CPP_VERSION_STRING
        ") does not survive; fork before the first client, or exec after the "
        "fork");
  }
  static std::mutex mutex;
  const std::lock_guard lock(mutex);
  if (owner != getpid() && grpc_is_initialized() == 0 &&
      !UnshareEpollOfGrpc()) {
    return TooFewDescriptors();
  }
  owner = getpid();
  return absl::OkStatus();
}

bool HasFreeDescriptors() {
  std::array<FileDescriptor, kMinFreeDescriptors> trials;
  for (FileDescriptor& trial : trials) {
    trial = FileDescriptor(eventfd(0, EFD_CLOEXEC));
    if (!trial.valid()) return false;
  }
  return true;
}

}  // namespace

absl::Status GrpcUse::Prepare() {
  if (HasInheritedClients()) return absl::UnavailableError(kForkedMessage);
  if (grpc_uses > 0) return absl::OkStatus();
  return HasFreeDescriptors() ? AdoptGrpcAfterFork() : TooFewDescriptors();
}

GrpcUse::GrpcUse() {
  static const int once = [] {
    program_uses_grpc = grpc_is_initialized() != 0;
    return pthread_atfork(AwaitEndOfGrpc, nullptr, nullptr);
  }();
  static_cast<void>(once);
  ++grpc_uses;
  grpc_init();
}

GrpcUse::~GrpcUse() {
  grpc_shutdown();
  grpc_is_ending = true;
  --grpc_uses;
}

}  // namespace whale::client
