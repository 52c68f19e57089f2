// The callbacks that nbdkit calls, over a Disk.
#include "volume/nbd/plugin.h"

#include <signal.h>
#include <unistd.h>

#include <cerrno>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/status_macros.h"
#include "volume/handover/handover.h"
#include "volume/handover/retrier.h"
#include "volume/nbd/disk.h"
#include "volume/nbd/nbdkit_abi.h"

namespace whale::volume::nbd {
namespace {

// How long a write stays in the cache, and a request to stop unnoticed.
constexpr absl::Duration kWatchInterval = absl::Milliseconds(200);

// Both live until Exit.
const Handover* handover = nullptr;
Disk* disk = nullptr;
pid_t parent = 0;

// Tells each kind of error once in a row, however many requests it fails.
void TellOnce(const absl::Status& status) {
  static std::mutex mutex;
  static absl::StatusCode last_code = absl::StatusCode::kOk;
  static absl::Time last_time;
  const std::lock_guard lock(mutex);
  const absl::Time now = absl::Now();
  if (status.code() == last_code && now - last_time < absl::Minutes(1)) return;
  last_code = status.code();
  last_time = now;
  Tell(std::string(status.message()));
}

int Reply(const absl::Status& status) {
  if (status.ok()) return 0;
  if (absl::IsCancelled(status)) {
    errno = ESHUTDOWN;
    return -1;
  }
  TellOnce(status);
  errno = absl::IsResourceExhausted(status) ? ENOSPC : EIO;
  return -1;
}

int ReplyToWrite(const absl::Status& status, uint32_t flags) {
  const bool is_forced = (flags & nbdkit::kFlagFua) != 0;
  return Reply(status.ok() && is_forced ? disk->Flush() : status);
}

[[noreturn]] void Exit() {
  const absl::Status status = disk->Stop();
  if (!status.ok()) {
    Tell(absl::StrCat("writes since the last flush may be lost: ",
                      status.message()));
  }
  _exit(status.ok() ? 0 : kPluginFailed);
}

// nbdkit's own handlers wait for all clients and their requests, which never
// end while the cluster is unreachable.
void StopOnSignals() {
  struct sigaction action = {};
  action.sa_handler = [](int) {
    handover->shared<PluginState>().must_stop = true;
  };
  action.sa_flags = SA_RESTART;
  for (const int signal : {SIGTERM, SIGINT, SIGQUIT, SIGHUP}) {
    sigaction(signal, &action, nullptr);
  }
}

// The kernel kills nbdkit with its parent, but forgets to if nbdkit's
// credentials change.
void Watch() {
  while (!handover->shared<PluginState>().must_stop && getppid() == parent) {
    absl::SleepFor(kWatchInterval);
    disk->StartFlush();
  }
  Exit();
}

int Configure(const char* key, const char* value) {
  if (std::string_view(key) != "settings") return -1;
  parent = getppid();
  auto opened = Handover::Open(value);
  if (opened.ok()) handover = opened->release();
  return Reply(opened.status());
}

absl::Status OpenDisk() {
  if (handover == nullptr) {
    return absl::InvalidArgumentError(
        "start this plugin with whale volume serve");
  }
  const Settings& settings = handover->settings();
  WHALE_ASSIGN_OR_RETURN(std::unique_ptr<Volume> volume,
                         Volume::Open(settings.client, settings.volume));
  disk = new Disk(std::move(volume));
  StopOnSignals();
  std::thread(Watch).detach();
  handover->shared<PluginState>().size_bytes = disk->size();
  return absl::OkStatus();
}

int Yes(void*) { return 1; }

int Zero(void*, uint32_t bytes, uint64_t offset, uint32_t flags) {
  return ReplyToWrite(disk->Zero(offset, bytes), flags);
}

constinit nbdkit::Plugin plugin = {
    .name = "whale",
    .description = "A volume of Whale; see whale volume serve --help",
    .unload =
        [] {
          if (disk != nullptr) Exit();
        },
    .config = Configure,
    .open = [](int) -> void* { return disk; },
    .close = [](void*) { Reply(disk->Flush()); },
    .get_size = [](void*) { return static_cast<int64_t>(disk->size()); },
    .errno_is_preserved = 1,
    .can_fua = [](void*) { return nbdkit::kFuaNative; },
    .pread =
        [](void*, void* buffer, uint32_t bytes, uint64_t offset, uint32_t) {
          return Reply(disk->Read(offset, {static_cast<char*>(buffer), bytes}));
        },
    .pwrite =
        [](void*, const void* buffer, uint32_t bytes, uint64_t offset,
           uint32_t flags) {
          return ReplyToWrite(
              disk->Write(offset, {static_cast<const char*>(buffer), bytes}),
              flags);
        },
    .flush = [](void*, uint32_t) { return Reply(disk->Flush()); },
    .trim = Zero,
    .zero = Zero,
    .can_multi_conn = Yes,
    .can_fast_zero = Yes,
    .after_fork =
        [] {
          if (Reply(OpenDisk()) != 0) _exit(kPluginFailed);
          return 0;
        },
};

}  // namespace
}  // namespace whale::volume::nbd

extern "C" [[gnu::visibility("default")]] void* plugin_init() {
  return &whale::volume::nbd::plugin;
}
