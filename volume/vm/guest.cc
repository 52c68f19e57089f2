#include "volume/vm/guest.h"

#include <sys/stat.h>
#include <xxhash.h>

#include <algorithm>
#include <cstring>
#include <iterator>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/clock.h"
#include "common/status_macros.h"

namespace whale::vm {
namespace {

// Since some fixed point; does not jump with the time of day.
absl::Duration Uptime() { return absl::Nanoseconds(BootClock().NowNs()); }

}  // namespace

uint64_t FingerprintOf(const QemuArguments& arguments) {
  struct stat program = {};
  stat(arguments.words[0].c_str(), &program);
  const std::string text = absl::StrCat(program.st_size, " ", program.st_mtime,
                                        "\n", arguments.hardware);
  return XXH3_64bits(text.data(), text.size()) | 1;
}

absl::StatusOr<std::unique_ptr<GuestMemory>> MemoryFor(
    const RunOptions& options) {
  const bool is_zero_copy = options.checkpoint == CheckpointMode::kZeroCopy;
  return GuestMemory::Create(options.qemu.memory_bytes,
                             is_zero_copy ? kMemoryHeaderBytes : 0);
}

Guest::Guest(const RunOptions& options, Observer* observer, GuestMemory* memory,
             Store* store, Image image)
    : options_(options),
      fingerprint_(FingerprintOf(options.qemu)),
      observer_(observer),
      memory_(memory),
      store_(store),
      image_(std::move(image)),
      disk_(store, image_.header().disk_bytes) {}

// QEMU ends only when its disk requests do.
Guest::~Guest() {
  store_->Abandon();
  disk_.Unseal();
}

absl::Status Guest::StartQemu() {
  const bool needs_library =
      is_zero_copy() || options_.dirty_pages != DirtyPagesMode::kHash;
  QemuOptions qemu{.arguments = options_.qemu,
                   .memory = memory_,
                   .preload = needs_library ? options_.preload : "",
                   .resumes = image_.header().is_on()};
  if (qemu.resumes) {
    qemu.machine = MachineForResume(options_.qemu, image_.devices());
  }
  if (disk_.bytes() > 0) {
    WHALE_ASSIGN_OR_RETURN(Channel channel, Channel::Open(&qemu.disk));
    disk_server_.emplace(&disk_, std::move(channel));
  }
  for (const std::string& id : options_.qemu.network_ids) {
    if (!options_.holds_output) break;
    NetworkEnds& ends = qemu.networks.emplace_back(NetworkEnds{.id = id});
    WHALE_ASSIGN_OR_RETURN(Channel from, Channel::Open(&ends.from_guest));
    WHALE_ASSIGN_OR_RETURN(Channel to, Channel::Open(&ends.to_network));
    outputs_.emplace_back(std::move(from), std::move(to));
  }
  WHALE_ASSIGN_OR_RETURN(qemu_, Qemu::Start(std::move(qemu)));
  return absl::OkStatus();
}

absl::Status Guest::LoadMemory() {
  WHALE_RETURN_IF_ERROR(memory_->Clear());  // of what QEMU's start has written
  WHALE_RETURN_IF_ERROR(
      image_.LoadMemory(memory_, [this](uint64_t done, uint64_t total) {
        return observer_->Progress("loading", done, total);
      }));
  const uint64_t checksum = image_.header().memory_checksum;
  report_.is_memory_verified = checksum != 0;
  if (checksum == 0 || checksum == memory_->Checksum()) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat(
      "the memory of checkpoint ", image_.header().checkpoint,
      " differs from what the guest had; restore the volume from a backup"));
}

absl::Status Guest::TrackPages() {
  if (options_.dirty_pages != DirtyPagesMode::kHash) {
    auto scan = ScanPageTables(*memory_, qemu_->pid());
    if (options_.dirty_pages == DirtyPagesMode::kScan) {
      WHALE_RETURN_IF_ERROR(scan.status());
    }
    report_.scans_pages = scan.ok();
    if (scan.ok()) dirty_pages_ = *std::move(scan);
  }
  if (dirty_pages_ == nullptr) dirty_pages_ = HashPages(*memory_);
  return absl::OkStatus();
}

absl::Status Guest::Load() {
  const GuestHeader& header = image_.header();
  WHALE_RETURN_IF_ERROR(StartQemu());
  report_ = {.is_resumed = header.is_on(),
             .checkpoint = header.checkpoint,
             .memory_bytes = header.memory_bytes,
             .disk_bytes = header.disk_bytes,
             .qemu_pid = qemu_->pid()};
  if (header.is_on()) WHALE_RETURN_IF_ERROR(LoadMemory());
  // After the memory is cleared, because a NIC pins its pages.
  if (is_zero_copy()) WHALE_RETURN_IF_ERROR(store_->Register(*memory_));
  // Before the devices are loaded, because some then write to memory.
  WHALE_RETURN_IF_ERROR(TrackPages());
  return header.is_on() ? qemu_->LoadDevices(image_.devices())
                        : absl::OkStatus();
}

absl::Status Guest::Continue() {
  WHALE_RETURN_IF_ERROR(qemu_->Continue());
  continued_at_ = Uptime();
  return absl::OkStatus();
}

// Returns when a checkpoint is due.
absl::Status Guest::LetRun() {
  constexpr absl::Duration kPollTime = absl::Milliseconds(50);
  while (!observer_->ShouldStop() && !is_down()) {
    WHALE_RETURN_IF_ERROR(observer_->CheckTurn());
    absl::Duration left = continued_at_ + options_.interval - Uptime();
    if (left <= absl::ZeroDuration() || disk_.IsFull() || awaits_reset_) {
      WHALE_ASSIGN_OR_RETURN(const std::string state, qemu_->State());
      if (state == "running") awaits_reset_ = false;
      // A guest that is paused does not change, and is its operator's matter.
      if (state == "running" || is_down() ||
          (state == "io-error" && disk_.IsFull())) {
        break;
      }
      left = kPollTime;
    }
    WHALE_RETURN_IF_ERROR(qemu_->Watch(std::min(left, kPollTime)));
  }
  return absl::OkStatus();
}

// Stops the guest. The pages of the result are in its memory.
absl::StatusOr<Checkpoint> Guest::Capture() {
  Checkpoint checkpoint{.is_in_place = is_zero_copy(),
                        .fingerprint = fingerprint_};
  WHALE_RETURN_IF_ERROR(qemu_->Stop());
  changes_at_stop_ = qemu_->changes();
  if (!is_down()) {
    WHALE_ASSIGN_OR_RETURN(checkpoint.devices, qemu_->SaveDevices());
    WHALE_ASSIGN_OR_RETURN(PageList pages, dirty_pages_->Take());
    if (!image_.header().is_on()) pages = memory_->UsedPages();
    const PageList earlier = std::exchange(unstored_pages_, {});
    std::ranges::set_union(earlier, pages, std::back_inserter(unstored_pages_));
    checkpoint.pages.reserve(unstored_pages_.size());
    for (const uint64_t page : unstored_pages_) {
      checkpoint.pages.push_back({page, memory_->page(page)});
    }
    if (options_.verifies_memory) {
      checkpoint.memory_checksum = memory_->Checksum();
    }
  }
  WHALE_ASSIGN_OR_RETURN(checkpoint.disk, disk_.Seal());
  for (HeldOutput& output : outputs_) output.Seal();
  return checkpoint;
}

// Lets the pages point to copies. Returns how long that took.
absl::Duration Guest::Copy(std::vector<MemoryPage>* pages) {
  const size_t bytes = pages->size() * kPageBytes;
  if (copies_.size() < bytes || copies_.size() > 2 * bytes + 64 * kMiB) {
    copies_ = std::vector<char>(bytes + bytes / 4);
  }
  const absl::Duration start = Uptime();
  char* to = copies_.data();
  for (MemoryPage& page : *pages) {
    std::memcpy(to, page.bytes, kPageBytes);
    page.bytes = to;
    to += kPageBytes;
  }
  absl::SleepFor((Uptime() - start) * (options_.copy_slowdown - 1));
  return Uptime() - start;
}

absl::StatusOr<Guest::Taken> Guest::TakeCheckpoint(bool is_last) {
  CheckpointReport report;
  const absl::Duration stopped_at = Uptime();
  WHALE_ASSIGN_OR_RETURN(Checkpoint checkpoint, Capture());
  if (!is_zero_copy()) report.copy_time = Copy(&checkpoint.pages);
  // Fails if QEMU has died, and its list of dirty pages with it.
  WHALE_RETURN_IF_ERROR(qemu_->State().status());
  const bool is_off = is_down();
  if (!is_off && qemu_->changes() != changes_at_stop_) {
    disk_.Withdraw();
    WHALE_RETURN_IF_ERROR(Continue());
    return Taken::kNone;
  }
  if (is_off) checkpoint = {.disk = checkpoint.disk};
  const bool continues = !is_last && !is_off;
  if (continues && !is_zero_copy()) WHALE_RETURN_IF_ERROR(Continue());
  WHALE_ASSIGN_OR_RETURN(report.bytes, image_.Commit(std::move(checkpoint)));
  unstored_pages_.clear();
  disk_.Unseal();
  if (continues && is_zero_copy()) WHALE_RETURN_IF_ERROR(Continue());
  for (HeldOutput& output : outputs_) output.Release();
  report.number = image_.header().checkpoint;
  if (continues) report.pause = continued_at_ - stopped_at;
  observer_->OnCheckpoint(report);
  return is_off ? Taken::kOff : Taken::kOn;
}

absl::StatusOr<Ending> Guest::Run() {
  WHALE_RETURN_IF_ERROR(Continue());
  observer_->OnStart(report_);
  for (;;) {
    WHALE_RETURN_IF_ERROR(LetRun());
    const bool is_last = observer_->ShouldStop();
    if (is_last && awaits_reset_) return Ending::kStopped;
    WHALE_ASSIGN_OR_RETURN(const Taken taken, TakeCheckpoint(is_last));
    if (taken == Taken::kOn && is_last) return Ending::kStopped;
    if (taken != Taken::kOff) continue;
    if (!qemu_->has_crashed()) return Ending::kPoweredOff;
    if (!options_.qemu.pauses_at_panic || qemu_->has_powered_off()) {
      return Ending::kCrashed;
    }
    observer_->OnWarning(
        "the guest has crashed, and is paused; `system_reset` and `cont` on a "
        "monitor, or the next run, boot it from its disk");
    qemu_->ForgetCrash();
    awaits_reset_ = true;
  }
}

}  // namespace whale::vm
