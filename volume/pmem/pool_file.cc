#include "volume/pmem/pool_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <cerrno>
#include <filesystem>
#include <optional>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/file_descriptor.h"
#include "common/input_file.h"
#include "common/replacement_file.h"
#include "common/status_macros.h"
#include "common/unit_text.h"
#include "volume/pmem/pool_contents.h"
#include "volume/pmem/pool_download.h"
#include "volume/pmem/pool_header.h"
#include "volume/pmem/pool_mark.h"

namespace whale::volume::pmem {
namespace {

struct LocalPool {
  std::string path;
  bool exists = false;
  std::optional<PoolHeader> header;
  std::optional<PoolMark> mark;  // none also if it describes another pool
};

template <typename... Parts>
absl::Status RefusePool(const Parts&... parts) {
  return absl::FailedPreconditionError(absl::StrCat(parts...));
}

absl::Status InUse(const std::string& path) {
  return RefusePool("another process has the pool ", path,
                    " open; stop it first");
}

absl::StatusOr<LocalPool> ReadLocalPool(const std::string& path) {
  LocalPool local = {.path = path};
  WHALE_ASSIGN_OR_RETURN(std::optional<PoolMark> mark, ReadMark(path));
  std::error_code error;
  const auto kind = std::filesystem::symlink_status(path, error);
  local.exists = std::filesystem::exists(kind);
  if (!local.exists) return local;
  if (!std::filesystem::is_regular_file(kind)) {
    return RefusePool(path,
                      " is no regular file; give --pool one, which may "
                      "be on a file system with DAX");
  }
  WHALE_ASSIGN_OR_RETURN(InputFile file, InputFile::Open(path));
  std::string bytes(kPoolHeaderBytes, '\0');
  WHALE_ASSIGN_OR_RETURN(const size_t length,
                         file.Read(bytes.data(), bytes.size()));
  bytes.resize(length);
  if (bytes.starts_with("PMEMPOOLSET")) {
    return RefusePool(path,
                      " is a pool set, which cannot be mirrored; use a "
                      "pool of one file");
  }
  local.header = ParsePoolHeader(bytes);
  if (local.header && mark && mark->pool_uuid == local.header->uuid) {
    local.mark = std::move(mark);
  }
  return local;
}

// `volume` is null if it does not exist.
absl::Status CheckOwner(const LocalPool& local, const std::string& name,
                        const VolumeInfo* volume) {
  if (!local.mark ||
      (volume != nullptr && local.mark->volume_id == volume->id)) {
    return absl::OkStatus();
  }
  const std::string& owner = local.mark->volume_name;
  return RefusePool(
      local.path, " belongs to ",
      owner == name ? "a deleted or another cluster's volume " : "volume ",
      owner, "; check --volume, --pool and --cluster, or delete ",
      MarkPathOf(local.path), " to copy the file into an empty volume");
}

absl::Status CheckReplaceable(const LocalPool& local, const std::string& name) {
  if (!local.exists) return absl::OkStatus();
  if (!local.mark || !local.header) {
    return RefusePool(local.path, " exists and is no copy of volume ", name,
                      ", which has a pool; move the file away, or name "
                      "another with --pool");
  }
  if (local.header->run_id > local.mark->max_run_id) {
    return RefusePool(local.path, " was opened without whale volume run, so ",
                      "it may have changes that volume ", name,
                      " is missing; move the file away to continue from the "
                      "volume, or copy it into a new one after deleting ",
                      MarkPathOf(local.path));
  }
  return absl::OkStatus();
}

enum class Direction : uint8_t {
  kNone,
  kRestore,
  kToEmptyVolume,
  kToNewVolume
};

absl::StatusOr<Direction> CheckBeforeFencing(const Settings& settings,
                                             const LocalPool& local) {
  // Only a try, so that a wrong directory fences nobody.
  WHALE_RETURN_IF_ERROR(
      ReplacementFile::Create(MarkPathOf(local.path)).status());
  const std::string& name = settings.volume.name;
  const absl::StatusOr<VolumeInfo> info =
      Volume::Describe(settings.client, name);
  if (!info.ok() && !absl::IsNotFound(info.status())) return info.status();
  WHALE_RETURN_IF_ERROR(CheckOwner(local, name, info.ok() ? &*info : nullptr));
  Contents contents = Contents::kNothing;
  if (info.ok()) {
    WHALE_ASSIGN_OR_RETURN(contents, PeekContents(settings.client, name));
  }
  if (contents == Contents::kOther) {
    return RefusePool("volume ", name, " has data that is no libpmemobj pool; ",
                      "name another with --volume");
  }
  if (contents == Contents::kPool) {
    WHALE_RETURN_IF_ERROR(CheckReplaceable(local, name));
    return Direction::kRestore;
  }
  if (!local.header) return Direction::kNone;
  const uint64_t bytes = local.header->pool_bytes;
  if (info.ok() && info->bytes < bytes) {
    return RefusePool("volume ", name, " has ", ExactBytes(info->bytes),
                      ", and the pool ", local.path, " needs ",
                      ExactBytes(bytes), "; use a larger volume");
  }
  return info.ok() ? Direction::kToEmptyVolume : Direction::kToNewVolume;
}

absl::Status WriteMarkOf(const std::string& path, const VolumeInfo& volume,
                         const PoolHeader& header, uint64_t further_opens) {
  return WriteMark(path, {volume.name, volume.id, header.uuid,
                          header.run_id + further_opens * kRunIdStep});
}

absl::Status ReplaceLocalPool(const LocalPool& local, const PoolHeader& stored,
                              PoolDownload* download) {
  const VolumeInfo& info = download->info;
  WHALE_RETURN_IF_ERROR(CheckOwner(local, info.name, &info));
  WHALE_RETURN_IF_ERROR(CheckReplaceable(local, info.name));
  // One open may have been killed before the volume had it.
  if (local.header && (local.header->uuid != stored.uuid ||
                       local.header->run_id > stored.run_id + kRunIdStep)) {
    return RefusePool(local.path, " has changes that volume ", info.name,
                      " is missing, which was perhaps restored from a backup; "
                      "move the file away to continue from the volume");
  }
  if (PoolIsInUse(local.path)) return InUse(local.path);
  // First the mark, and one that fits the old file and the new one.
  WHALE_RETURN_IF_ERROR(WriteMarkOf(local.path, info, stored, 1));
  WHALE_RETURN_IF_ERROR(download->file.Commit());
  return MarkPool(local.path, info, 0);
}

// REQUIRES: this process is the volume's writer.
absl::Status RestorePool(const Settings& settings, const LocalPool& local,
                         const VolumeProgress& progress) {
  WHALE_ASSIGN_OR_RETURN(PoolDownload download,
                         DownloadPool(settings, progress));
  const std::optional<PoolHeader> header = download.header;
  if (header && download.is_exact) {
    return ReplaceLocalPool(local, *header, &download);
  }
  return absl::AbortedError(
      absl::StrCat("another writer has opened volume ", settings.volume.name));
}

bool IsStillEqual(const KnownEqual& equal, const VolumeInfo& info,
                  const LocalPool& local, const PoolHeader& stored) {
  return equal.generation != 0 && info.generation == equal.generation + 1 &&
         (equal.position == KnownEqual::kAnyPosition ||
          equal.position == info.position) &&
         equal.inode == InodeOf(local.path) && local.mark && local.header &&
         local.header->run_id == stored.run_id;
}

absl::StatusOr<PreparedPool> PrepareAsWriter(const Settings& settings,
                                             PreparedPool::Kind kind,
                                             const VolumeProgress& progress) {
  WHALE_ASSIGN_OR_RETURN(const AttachedPool pool,
                         AttachPool(settings, {}, progress));
  if (pool.volume == nullptr) return PreparedPool();
  return PreparedPool{.kind = kind,
                      .pool_bytes = pool.pool_bytes,
                      .equal = {.generation = pool.volume->info().generation,
                                .inode = InodeOf(settings.pool_path)}};
}

}  // namespace

bool PoolIsInUse(const std::string& path) {
  // libpmemobj holds this lock.
  const FileDescriptor file(
      open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  return file.valid() && flock(file.get(), LOCK_SH | LOCK_NB) != 0 &&
         errno == EWOULDBLOCK;
}

bool HasOtherLayout(const std::string& path, const char* layout) {
  const absl::StatusOr<LocalPool> local = ReadLocalPool(path);
  return layout != nullptr && local.ok() &&
         local->header.value_or(PoolHeader{.layout = layout}).layout != layout;
}

bool WasOpenedUnmirrored(const std::string& path) {
  const LocalPool local = ReadLocalPool(path).value_or(LocalPool());
  return local.mark && local.header &&
         local.header->run_id > local.mark->max_run_id;
}

uint64_t InodeOf(const std::string& path) {
  struct stat file = {};
  return stat(path.c_str(), &file) == 0 ? file.st_ino : 0;
}

absl::Status CheckPool(const Settings& settings) {
  WHALE_ASSIGN_OR_RETURN(const LocalPool local,
                         ReadLocalPool(settings.pool_path));
  return CheckBeforeFencing(settings, local).status();
}

absl::StatusOr<PreparedPool> PreparePool(const Settings& settings,
                                         const VolumeProgress& progress) {
  using Kind = PreparedPool::Kind;
  const std::string& path = settings.pool_path;
  if (PoolIsInUse(path)) return InUse(path);
  WHALE_ASSIGN_OR_RETURN(const LocalPool local, ReadLocalPool(path));
  WHALE_ASSIGN_OR_RETURN(const Direction direction,
                         CheckBeforeFencing(settings, local));
  if (direction == Direction::kToNewVolume) {
    return PrepareAsWriter(settings, Kind::kCopied, progress);
  }
  if (direction != Direction::kRestore) return PreparedPool();
  WHALE_ASSIGN_OR_RETURN(PoolDownload download,
                         DownloadPool(settings, progress));
  if (!download.is_exact && local.exists) return PreparedPool{Kind::kStale};
  const std::optional<PoolHeader> header = download.header;
  if (!header) return PrepareAsWriter(settings, Kind::kRestored, progress);
  WHALE_RETURN_IF_ERROR(ReplaceLocalPool(local, *header, &download));
  if (!download.is_exact) return PreparedPool{Kind::kStale};
  return PreparedPool{.kind = Kind::kRestored,
                      .pool_bytes = header->pool_bytes,
                      .equal = {.generation = download.info.generation,
                                .position = download.info.position,
                                .inode = InodeOf(path)}};
}

absl::StatusOr<AttachedPool> AttachPool(const Settings& settings,
                                        const KnownEqual& equal,
                                        const VolumeProgress& progress) {
  WHALE_ASSIGN_OR_RETURN(const LocalPool local,
                         ReadLocalPool(settings.pool_path));
  Direction direction = Direction::kRestore;
  if (equal.generation != 0 && local.mark) {  // the volume has been checked
    WHALE_RETURN_IF_ERROR(CheckReplaceable(local, settings.volume.name));
  } else {
    WHALE_ASSIGN_OR_RETURN(direction, CheckBeforeFencing(settings, local));
  }
  AttachedPool pool;
  if (direction == Direction::kNone) return pool;
  VolumeOptions options = settings.volume;
  if (direction == Direction::kToNewVolume && local.header) {
    options.bytes = local.header->pool_bytes;
  }
  WHALE_ASSIGN_OR_RETURN(pool.volume, Volume::Open(settings.client, options));
  const VolumeInfo& info = pool.volume->info();
  WHALE_RETURN_IF_ERROR(CheckOwner(local, info.name, &info));
  WHALE_ASSIGN_OR_RETURN(const std::optional<PoolHeader> stored,
                         ReadPoolHeader(pool.volume.get()));
  if (stored.has_value()) {
    pool.pool_bytes = stored->pool_bytes;
    if (!IsStillEqual(equal, info, local, *stored)) {
      WHALE_RETURN_IF_ERROR(RestorePool(settings, local, progress));
    }
  } else if (local.header.has_value()) {
    pool.pool_bytes = local.header->pool_bytes;
    WHALE_RETURN_IF_ERROR(WriteMarkOf(local.path, info, *local.header, 0));
    WHALE_RETURN_IF_ERROR(
        UploadPool(local.path, pool.pool_bytes, pool.volume.get(), progress));
  } else {
    return AttachedPool();  // another writer has emptied the volume meanwhile
  }
  return pool;
}

absl::Status MarkPool(const std::string& path, const VolumeInfo& volume,
                      uint64_t further_opens) {
  WHALE_ASSIGN_OR_RETURN(const LocalPool local, ReadLocalPool(path));
  if (!local.header.has_value()) {
    return RefusePool(path,
                      " has changed while it was opened; let only the "
                      "program use it");
  }
  return WriteMarkOf(path, volume, *local.header, further_opens);
}

}  // namespace whale::volume::pmem
