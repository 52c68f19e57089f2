#include "daemon/pool/server_pool.h"

#include <fcntl.h>
#include <sys/random.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "absl/time/time.h"
#include "common/check.h"
#include "common/file_descriptor.h"
#include "common/file_extents.h"
#include "common/status_macros.h"
#include "common/unit_text.h"
#include "daemon/base/logging.h"
#include "daemon/host/memory_room.h"
#include "daemon/pool/pool_checks.h"
#include "daemon/pool/pool_growth.h"
#include "logstore/pool.h"
#include "logstore/pool_layout.h"
#include "logstore/pool_mapping.h"
#include "pmem/allocate.h"
#include "pmem/disk_image.h"

namespace whale::daemon {
namespace {

// A shard needs the segment it appends to and those granted ahead of it.
// Three for writing, one for the cleaner, and as many to clean.
constexpr uint32_t kLeastSegmentsPerShard = 8;
// Old settings may ask for a pool of so few, so that size is not refused.
constexpr uint32_t kFormerMinSegmentsPerShard = 4;

void FillRandom(void* to, size_t bytes) {
  auto* position = static_cast<uint8_t*>(to);
  while (bytes > 0) {
    const ssize_t got = getrandom(position, bytes, 0);
    if (got < 0 && errno == EINTR) continue;
    WHALE_CHECK_MSG(got > 0, "the kernel gives no random numbers");
    position += got;
    bytes -= static_cast<size_t>(got);
  }
}

// The domain of a new pool at `path` if none is named.
absl::StatusOr<pmem::DomainKind> DomainFor(const std::string& path) {
  WHALE_ASSIGN_OR_RETURN(const pmem::TemporaryFile file,
                         pmem::CreateTemporary(path));
  unlink(file.path.c_str());
  return pmem::IsOnDisk(file.file.get()) ? pmem::DomainKind::kDisk
                                         : pmem::DomainKind::kShm;
}

absl::StatusOr<pmem::DomainKind> DomainOf(const std::string& name,
                                          const std::string& path) {
  if (name == "auto") return DomainFor(path);
  if (name == "shm") return pmem::DomainKind::kShm;
  if (name == "pmem") return pmem::DomainKind::kPmem;
  if (name == "disk") return pmem::DomainKind::kDisk;
  return absl::InvalidArgumentError(
      absl::StrCat("--domain: \"", name,
                   "\" is no domain; there are shm, disk, pmem and auto"));
}

constexpr absl::Duration kDefaultInterval = absl::Milliseconds(100);
constexpr absl::Duration kLeastInterval = absl::Milliseconds(1);
constexpr absl::Duration kMostInterval = absl::Seconds(10);

// How far the disk may be behind; 0: not at all.
absl::StatusOr<std::chrono::nanoseconds> IntervalOf(absl::string_view persist) {
  if (persist == "always") return std::chrono::nanoseconds(0);
  absl::Duration interval = kDefaultInterval;
  if (persist != "interval" &&
      (!absl::ConsumePrefix(&persist, "interval=") ||
       !absl::ParseDuration(persist, &interval) || interval < kLeastInterval ||
       interval > kMostInterval)) {
    return absl::InvalidArgumentError(
        "--persist must be always, or interval=TIME with a TIME from 1ms to "
        "10s, such as interval=100ms");
  }
  return absl::ToChronoNanoseconds(interval);
}

pmem::PoolFileOptions FileOptionsOf(const PoolOptions& options,
                                    std::chrono::nanoseconds interval) {
  return {
      .allow_non_dax = options.allow_non_dax,
      .interval = interval,
      .check_memory =
          [](uint64_t bytes) {
            return CheckPoolFitsMemory(bytes, /*is_new=*/false,
                                       FindMemoryRoom());
          },
      .warn = [](const std::string& text) { Log(LogLevel::kWarning, text); }};
}

// The largest geometry that fits into `pool_bytes`.
absl::StatusOr<logstore::Geometry> GeometryFor(uint64_t pool_bytes,
                                               ServerId server,
                                               const PoolOptions& options) {
  logstore::Geometry geometry;
  FillRandom(geometry.pool_uuid.data(), geometry.pool_uuid.size());
  geometry.server = server;
  geometry.shard_count = options.shards;
  geometry.workers = options.workers;
  geometry.segment_bytes = options.segment_bytes;
  geometry.ring_slots = options.ring_slots;
  if (options.segment_bytes < 8 * kMiB ||
      !std::has_single_bit(options.segment_bytes) ||
      !std::has_single_bit(options.ring_slots)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--segment-bytes must be a power of two from 8MiB and --ring-slots a "
        "power of two; they are ",
        ExactBytes(options.segment_bytes), " and ", options.ring_slots));
  }
  if (options.shards < options.workers) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--shards ", options.shards, " leaves some of ", options.workers,
        " workers without a shard; give at least ", options.workers,
        ", or fewer --workers"));
  }
  const uint32_t held =
      ShardsHeld(options.workers, server.value(), options.shards);
  const uint32_t least = kLeastSegmentsPerShard * held;
  geometry.segment_slots = least;
  const uint64_t least_bytes = logstore::Pool::BytesNeeded(geometry);
  if (pool_bytes < least_bytes) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--pool-bytes ", ExactBytes(pool_bytes), " is too small for ", held,
        " shards; give at least ", ExactBytes(RoundUp(least_bytes, kMiB)),
        " or fewer --shards"));
  }
  geometry.segment_slots = static_cast<uint32_t>(std::min<uint64_t>(
      least + (pool_bytes - least_bytes) / options.segment_bytes, UINT32_MAX));
  // The segment table grows with the slots.
  while (logstore::Pool::BytesNeeded(geometry) > pool_bytes) {
    --geometry.segment_slots;
  }
  return geometry;
}

void WarnOfMissingChecksums(const std::string& path) {
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!IsRedundantWithoutChecksums(file.get())) return;
  Log(LogLevel::kWarning,
      absl::StrCat(kNoChecksumsText, "; ", kNoChecksumsAdvice),
      {{"path", path}});
}

absl::StatusOr<OpenedPool> CreatePool(const std::string& path, ServerId server,
                                      const PoolOptions& options) {
  WHALE_ASSIGN_OR_RETURN(const pmem::DomainKind domain,
                         DomainOf(options.domain, path));
  const uint64_t pool_bytes = NewPoolBytes(server, options);
  const uint64_t device_bytes = pmem::PoolFile::StoreBytesOnDevice(path);
  WHALE_ASSIGN_OR_RETURN(const logstore::Geometry geometry,
                         device_bytes != 0
                             ? GeometryInMedium(device_bytes, server, options)
                             : GeometryFor(pool_bytes, server, options));
  if (device_bytes == 0 && pool_bytes != options.pool_bytes) {
    Log(LogLevel::kWarning,
        PoolBytesRaisedText(options.pool_bytes, pool_bytes));
  }
  const uint64_t bytes = logstore::Pool::BytesNeeded(geometry);
  WHALE_ASSIGN_OR_RETURN(const std::chrono::nanoseconds interval,
                         IntervalOf(options.persist));
  if (NewPoolIsInMemory(path, options.domain)) {
    WHALE_RETURN_IF_ERROR(
        CheckPoolFitsMemory(bytes, /*is_new=*/true, FindMemoryRoom()));
  }
  if (options.is_pinned) {
    WHALE_RETURN_IF_ERROR(CheckNewPoolCanBePinned(path, options));
  }
  // Create writes a header, after which a device is not blank any more.
  WHALE_RETURN_IF_ERROR(logstore::CheckGeometry(geometry));
  Log(LogLevel::kInfo, "making a pool",
      {{"path", path}, {"bytes", absl::StrCat(bytes)}});
  OpenedPool opened;
  WHALE_ASSIGN_OR_RETURN(
      opened.file, pmem::PoolFile::Create(path, bytes, domain,
                                          FileOptionsOf(options, interval)));
  WarnOfMissingChecksums(path);
  WHALE_ASSIGN_OR_RETURN(
      opened.pool,
      logstore::Pool::Format(logstore::MappingOf(*opened.file), geometry));
  return opened;
}

absl::StatusOr<std::unique_ptr<logstore::Pool>> FormatFile(
    pmem::PoolFile& file, ServerId server, const PoolOptions& options) {
  const logstore::Mapping mapping = logstore::MappingOf(file);
  WHALE_ASSIGN_OR_RETURN(
      const logstore::Geometry geometry,
      GeometryInMedium(mapping.length_bytes, server, options));
  return logstore::Pool::Format(mapping, geometry);
}

absl::StatusOr<OpenedPool> MakePoolAgain(OpenedPool opened,
                                         const std::string& path,
                                         ServerId server,
                                         const PoolOptions& options) {
  WHALE_CHECK(IsBlankPool(*opened.pool));
  Log(LogLevel::kInfo, "the empty pool is made again for the cluster's shards",
      {{"path", path}, {"shards", absl::StrCat(options.shards)}});
  opened.pool.reset();
  std::error_code error;
  // A link is the operator's choice of a device or of another disk.
  if (!is_regular_file(std::filesystem::symlink_status(path, error))) {
    WHALE_ASSIGN_OR_RETURN(opened.pool,
                           FormatFile(*opened.file, server, options));
    return opened;
  }
  // The size of a file depends on the shards.
  opened.file.reset();
  if (unlink(path.c_str()) != 0) {
    return absl::ErrnoToStatus(errno, absl::StrCat("cannot remove ", path));
  }
  CleanUpMemory(path);
  return CreatePool(path, server, options);
}

// A pool of a version that no server opens must be migrated, whatever else is
// wrong with its file. Returns `failure` for other pools.
absl::Status PreferMigration(const std::string& path,
                             const absl::Status& failure) {
  if (!absl::IsDataLoss(failure)) return failure;
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  std::vector<std::byte> head(2 * pmem::kPageBytes);
  if (pread(file.get(), head.data(), head.size(), pmem::kGuardBytes) < 0) {
    return failure;
  }
  const absl::Status version = logstore::ReadSuperblock(head).status();
  if (!absl::IsFailedPrecondition(version)) return failure;
  return {version.code(), absl::StrCat(path, ": ", version.message())};
}

}  // namespace

absl::StatusOr<logstore::Geometry> GeometryInMedium(
    uint64_t medium_bytes, ServerId server, const PoolOptions& options) {
  if (medium_bytes > logstore::kMaxPoolBytes) {
    Log(LogLevel::kWarning,
        absl::StrCat("a pool has at most 1 TiB, so it uses only the first TiB "
                     "of these ",
                     HumanBytes(medium_bytes),
                     "; to use all, make smaller namespaces, one for each of "
                     "--workers"));
  }
  return GeometryFor(std::min(medium_bytes, logstore::kMaxPoolBytes), server,
                     options);
}

uint64_t NewPoolBytes(ServerId server, const PoolOptions& options) {
  const uint32_t held =
      ShardsHeld(options.workers, server.value(), options.shards);
  logstore::Geometry geometry;
  geometry.server = server;
  geometry.shard_count = options.shards;
  geometry.workers = options.workers;
  geometry.segment_bytes = options.segment_bytes;
  geometry.ring_slots = options.ring_slots;
  geometry.segment_slots = kLeastSegmentsPerShard * held;
  const uint64_t min_bytes = logstore::Pool::BytesNeeded(geometry);
  const uint64_t former_min_bytes =
      options.segment_bytes * kFormerMinSegmentsPerShard * held;
  return options.pool_bytes >= former_min_bytes &&
                 options.pool_bytes < min_bytes
             ? RoundUp(min_bytes, kMiB)
             : options.pool_bytes;
}

std::string PoolBytesRaisedText(uint64_t given_bytes, uint64_t taken_bytes) {
  return absl::StrCat("--pool-bytes ", ExactBytes(given_bytes),
                      " is below the minimum for these shards; using ",
                      ExactBytes(taken_bytes));
}

uint64_t RandomNumber() {
  uint64_t number = 0;
  FillRandom(&number, sizeof(number));
  return number;
}

absl::StatusOr<OpenedPool> OpenPool(
    const std::string& dir, ServerId server, PoolOptions options,
    const std::function<uint32_t()>& find_shards) {
  const std::string path = absl::StrCat(dir, "/", kPoolName);
  OpenedPool opened;
  WHALE_ASSIGN_OR_RETURN(const std::chrono::nanoseconds interval,
                         IntervalOf(options.persist));
  CleanUpMemory(path);
  auto file = pmem::PoolFile::Open(path, FileOptionsOf(options, interval));
  if (absl::IsNotFound(file.status())) {
    if (find_shards) options.shards = find_shards();
    return CreatePool(path, server, options);
  }
  if (!file.ok()) return PreferMigration(path, file.status());
  opened.file = *std::move(file);
  WarnOfMissingChecksums(path);
  auto pool = logstore::Pool::Open(logstore::MappingOf(*opened.file));
  if (absl::IsNotFound(pool.status())) {
    // Killed between making the file and formatting it.
    if (find_shards) options.shards = find_shards();
    pool = FormatFile(*opened.file, server, options);
  }
  if (!pool.ok()) {
    return absl::Status(pool.status().code(),
                        absl::StrCat(path, ": ", pool.status().message()));
  }
  opened.pool = *std::move(pool);
  WHALE_RETURN_IF_ERROR(CheckPoolOwner(opened, server));
  const uint32_t workers = opened.pool->geometry().workers;
  if (workers != options.workers) {
    return absl::FailedPreconditionError(
        absl::StrCat(path, " was made with --workers ", workers, ", not ",
                     options.workers, "; give that number, or another --dir"));
  }
  if (options.is_pinned) {
    WHALE_RETURN_IF_ERROR(CheckPoolCanBePinned(*opened.file));
  }
  if (find_shards && IsBlankPool(*opened.pool)) {
    options.shards = find_shards();
    if (options.shards != opened.pool->geometry().shard_count) {
      return MakePoolAgain(std::move(opened), path, server, options);
    }
  }
  WHALE_ASSIGN_OR_RETURN(
      const std::string not_grown,
      GrowPool(options, FileOptionsOf(options, interval), &opened));
  if (!not_grown.empty()) Log(LogLevel::kWarning, not_grown, {{"path", path}});
  for (const std::string& warning : IgnoredPoolFlags(opened, options)) {
    Log(LogLevel::kWarning, warning, {{"path", path}});
  }
  return opened;
}

}  // namespace whale::daemon
