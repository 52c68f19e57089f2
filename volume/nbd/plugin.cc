// The callbacks that nbdkit calls, over a Disk.
#include "volume/nbd/plugin.h"

#include <signal.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/outage.h"
#include "common/status_macros.h"
#include "volume/handover/handover.h"
#include "volume/handover/retrier.h"
#include "volume/nbd/disk.h"
#include "volume/nbd/nbdkit_abi.h"

namespace whale::volume::nbd {
namespace {

// How long a write stays in the cache.
constexpr absl::Duration kTendInterval = absl::Milliseconds(200);
constexpr absl::Duration kWatchInterval = absl::Milliseconds(50);

struct Connection {
  uint64_t number;
};

// Both live until Exit.
const Handover* handover = nullptr;
Disk* disk = nullptr;
// Exists as long as `whale` does.
const std::string* handover_path = nullptr;
std::atomic<uint64_t> connections = 0;

PluginState& State() { return handover->shared<PluginState>(); }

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
  if (absl::IsAborted(status) && State().exits_when_fenced) {
    _exit(kPluginReplaced);
  }
  errno = absl::IsResourceExhausted(status) ? ENOSPC : EIO;
  return -1;
}

// A client that gives a connection up repeats its writes on a new one, and then
// writes newer data. The requests that it has left behind must not follow.
bool IsStillWanted(const Connection& connection) {
  return connection.number == connections || nbdkit_nanosleep(0, 0) == 0;
}

int Write(void* handle, const Piece& piece, uint32_t flags) {
  const absl::Status status = disk->Write(piece, [handle] {
    return IsStillWanted(*static_cast<const Connection*>(handle));
  });
  const bool is_forced =
      (flags & nbdkit::kFlagFua) != 0 || State().writes_through;
  return Reply(status.ok() && is_forced ? disk->Flush() : status);
}

int AddExtents(void*, uint32_t bytes, uint64_t offset, uint32_t,
               nbdkit_extents* extents) {
  const auto ranges = disk->Map(offset, bytes);
  if (!ranges.ok()) return Reply(ranges.status());
  for (const VolumeRange& range : *ranges) {
    const uint32_t type = range.is_hole ? nbdkit::kExtentHoleOfZeros : 0;
    if (nbdkit_add_extent(extents, range.offset, range.bytes, type) != 0) {
      return -1;
    }
  }
  return 0;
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
  action.sa_handler = [](int) { State().must_stop = true; };
  action.sa_flags = SA_RESTART;
  for (const int signal : {SIGTERM, SIGINT, SIGQUIT, SIGHUP}) {
    sigaction(signal, &action, nullptr);
  }
}

// The kernel kills nbdkit with its parent, but forgets to if nbdkit's
// credentials change, and does not if a script stands between them.
void EndWithWhale() {
  while (access(handover_path->c_str(), F_OK) == 0 || errno != ENOENT) {
    absl::SleepFor(kWatchInterval);
  }
  _exit(kPluginFailed);
}

void StopWhenAsked() {
  while (!State().must_stop) absl::SleepFor(kWatchInterval);
  Exit();
}

void Tend() {
  while (true) {
    absl::SleepFor(kTendInterval);
    disk->Tend();
  }
}

int Configure(const char* key, const char* value) {
  if (std::string_view(key) != "settings") return -1;
  handover_path = new std::string(value);
  auto opened = Handover::Open(value);
  if (opened.ok()) handover = opened->release();
  return Reply(opened.status());
}

absl::Status OpenDisk() {
  if (handover == nullptr) {
    return absl::InvalidArgumentError(
        "start this plugin with whale volume serve");
  }
  std::thread(EndWithWhale).detach();
  const Settings& settings = handover->settings();
  WHALE_ASSIGN_OR_RETURN(std::unique_ptr<Writer> writer,
                         Writer::Open(settings.client, settings.volume));
  disk = new Disk(std::move(writer), settings.client);
  StopOnSignals();
  std::thread(StopWhenAsked).detach();
  std::thread(Tend).detach();
  State().size_bytes = disk->size();
  return absl::OkStatus();
}

int Yes(void*) { return 1; }

int Zero(void* handle, uint32_t bytes, uint64_t offset, uint32_t flags) {
  return Write(handle, {.offset = offset, .bytes = bytes}, flags);
}

constinit nbdkit::Plugin plugin = {
    .name = "whale",
    .description = "A volume of Whale; see whale volume serve --help",
    .unload =
        [] {
          if (disk != nullptr) Exit();
        },
    .config = Configure,
    .open = [](int) -> void* { return new Connection{++connections}; },
    .close =
        [](void* handle) {
          delete static_cast<Connection*>(handle);
          Reply(disk->Flush());
        },
    .get_size = [](void*) { return static_cast<int64_t>(disk->size()); },
    .errno_is_preserved = 1,
    .can_fua = [](void*) { return nbdkit::kFuaNative; },
    .pread =
        [](void*, void* buffer, uint32_t bytes, uint64_t offset, uint32_t) {
          return Reply(disk->Read(offset, {static_cast<char*>(buffer), bytes}));
        },
    .pwrite =
        [](void* handle, const void* buffer, uint32_t bytes, uint64_t offset,
           uint32_t flags) {
          return Write(
              handle, {offset, bytes, static_cast<const char*>(buffer)}, flags);
        },
    .flush = [](void*, uint32_t) { return Reply(disk->Flush()); },
    .trim = Zero,
    .zero = Zero,
    .can_multi_conn = Yes,
    .extents = AddExtents,
    .can_fast_zero = Yes,
    .after_fork =
        [] {
          const absl::Status opened = OpenDisk();
          if (Reply(opened) != 0) {
            _exit(IsOutage(opened) ? kPluginOutage : kPluginFailed);
          }
          return 0;
        },
};

}  // namespace
}  // namespace whale::volume::nbd

extern "C" [[gnu::visibility("default")]] void* plugin_init() {
  return &whale::volume::nbd::plugin;
}
