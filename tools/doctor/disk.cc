// whale doctor: how fast the disk of a server's directory is.
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "common/status_macros.h"
#include "common/unit_text.h"
#include "common/units.h"
#include "pmem/allocate.h"
#include "pmem/disk_image.h"
#include "pmem/unwritten_blocks.h"
#include "tools/doctor/checks.h"

namespace whale::tools {
namespace {

using SteadyClock = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;

constexpr Seconds kMeasuredFor{0.4};  // each of both figures
constexpr uint64_t kSyncedBytes = 4 * kMiB;
constexpr uint64_t kChunkBytes = 4 * kMiB;
constexpr uint64_t kMostBytes = 512 * kMiB;
// With such a disk, a write with --persist always takes as long as a seek.
constexpr double kSlowSyncUs = 5000;

struct DiskSpeed {
  double sync_us;          // the median of a block that is written and synced
  double slowest_sync_us;  // of 100
  double bytes_per_second;
};

absl::Status WriteSynced(const pmem::TemporaryFile& file, uint64_t offset,
                         std::span<const std::byte> bytes) {
  WHALE_RETURN_IF_ERROR(
      pmem::WriteImageAt(file.file.get(), file.path, offset, bytes));
  return fdatasync(file.file.get()) == 0 ? absl::OkStatus()
                                         : pmem::FileError("sync", file.path);
}

// As a server writes small groups of blocks to its image.
absl::Status MeasureSyncs(const pmem::TemporaryFile& file, DiskSpeed* speed) {
  WHALE_RETURN_IF_ERROR(
      pmem::WriteZeros(file.file.get(), file.path, kSyncedBytes, nullptr));
  const std::vector<std::byte> block(pmem::kDiskBlockBytes, std::byte{1});
  std::vector<double> times_us;
  const SteadyClock::time_point begin = SteadyClock::now();
  for (uint64_t at = 0; SteadyClock::now() - begin < kMeasuredFor;
       at = (at + block.size()) % kSyncedBytes) {
    const SteadyClock::time_point before = SteadyClock::now();
    WHALE_RETURN_IF_ERROR(WriteSynced(file, at, block));
    times_us.push_back(Seconds(SteadyClock::now() - before).count() * 1e6);
  }
  std::sort(times_us.begin(), times_us.end());
  speed->sync_us = times_us[times_us.size() / 2];
  speed->slowest_sync_us = times_us[times_us.size() * 99 / 100];
  return absl::OkStatus();
}

absl::Status MeasureRate(const pmem::TemporaryFile& file, DiskSpeed* speed) {
  // Disks may store equal bytes faster.
  std::vector<std::byte> chunk(kChunkBytes);
  uint64_t number = 1;
  for (std::byte& byte : chunk) {
    number = number * 6364136223846793005 + 1442695040888963407;
    byte = static_cast<std::byte>(number >> 56);
  }
  uint64_t written = 0;
  const SteadyClock::time_point begin = SteadyClock::now();
  while (written < kMostBytes && SteadyClock::now() - begin < kMeasuredFor) {
    WHALE_RETURN_IF_ERROR(WriteSynced(file, written, chunk));
    written += chunk.size();
  }
  speed->bytes_per_second = static_cast<double>(written) /
                            Seconds(SteadyClock::now() - begin).count();
  return absl::OkStatus();
}

// Has no name, so nothing is left, even if this process dies.
absl::StatusOr<pmem::TemporaryFile> NamelessFile(const std::string& directory) {
  WHALE_ASSIGN_OR_RETURN(pmem::TemporaryFile file,
                         pmem::CreateTemporary(directory + "/whale-doctor"));
  unlink(file.path.c_str());
  return file;
}

absl::StatusOr<DiskSpeed> Measure(const pmem::TemporaryFile& file) {
  DiskSpeed speed{};
  WHALE_RETURN_IF_ERROR(MeasureSyncs(file, &speed));
  WHALE_RETURN_IF_ERROR(MeasureRate(file, &speed));
  return speed;
}

std::string Milliseconds(double us) {
  // From 100 on, two digits would need an exponent.
  const double ms = us / 1000;
  return ms < 10 ? absl::StrFormat("%.2g ms", ms)
                 : absl::StrFormat("%.0f ms", ms);
}

Finding Explain(const std::string& what, const DiskSpeed& speed) {
  // A write may have to wait for a sync that has begun before it.
  Finding finding{
      what,
      Verdict::kOk,
      absl::StrCat(
          "a sync takes ", Milliseconds(speed.sync_us), ", 1 of 100 takes ",
          Milliseconds(speed.slowest_sync_us), " or more; the disk writes ",
          HumanBytes(static_cast<uint64_t>(speed.bytes_per_second)),
          " per second. With --persist always, each write waits ",
          Milliseconds(speed.sync_us), " to ", Milliseconds(2 * speed.sync_us),
          " for this disk. With --persist interval, no write waits, as long as "
          "servers here write less than the disk does"),
      "",
      {{"sync_us", std::round(speed.sync_us)},
       {"slowest_sync_us", std::round(speed.slowest_sync_us)},
       {"bytes_per_second", std::round(speed.bytes_per_second)}}};
  if (speed.sync_us > kSlowSyncUs) {
    finding.verdict = Verdict::kNote;
    finding.cure =
        "use an SSD with power-loss protection, or --persist interval=100ms if "
        "the last writes may be lost when all machines lose power";
  }
  return finding;
}

}  // namespace

void CheckDisk(const DoctorFlags& flags, Findings* findings) {
  const std::string what = "disk of " + flags.dir;
  const auto file = NamelessFile(flags.dir);
  if (!file.ok()) return;  // CheckPersistentMemory has said so
  if (!pmem::IsOnDisk(file->file.get())) {
    findings->push_back(
        {what, Verdict::kNote,
         "none, it is in memory; servers there use --domain shm or pmem",
         "to measure a disk, name a directory on it: --dir DIRECTORY"});
    return;
  }
  const auto speed = Measure(*file);
  findings->push_back(speed.ok()
                          ? Explain(what, *speed)
                          : Finding{what, Verdict::kProblem,
                                    std::string(speed.status().message()), ""});
}

}  // namespace whale::tools
