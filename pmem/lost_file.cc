#include "pmem/lost_file.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <filesystem>
#include <span>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/ownership.h"
#include "common/status_macros.h"
#include "common/units.h"
#include "pmem/allocate.h"
#include "pmem/disk_image.h"

namespace whale::pmem {
namespace {

constexpr uint64_t kRescuedAtOnceBytes = 4 * kMiB;

// NFS and FUSE hide an open file that is deleted until it is closed.
bool IsHiddenUntilClosed(const std::filesystem::path& path) {
  const std::string name = path.filename();
  return name.starts_with(".nfs") || name.starts_with(".fuse_hidden");
}

absl::Status CopyFile(int from, int to, const std::string& path) {
  struct stat info {};
  if (fstat(from, &info) != 0) return FileError("examine", path);
  const auto bytes = static_cast<uint64_t>(info.st_size);
  WHALE_RETURN_IF_ERROR(Allocate(to, path, bytes, nullptr));
  std::vector<std::byte> buffer(kRescuedAtOnceBytes);
  for (uint64_t at = 0; at < bytes; at += buffer.size()) {
    const auto part =
        std::span(buffer).first(std::min<uint64_t>(buffer.size(), bytes - at));
    WHALE_RETURN_IF_ERROR(ReadImageAt(from, path, at, part));
    WHALE_RETURN_IF_ERROR(WriteImageAt(to, path, at, part));
  }
  return fsync(to) == 0 ? absl::OkStatus() : FileError("sync", path);
}

}  // namespace

FilePlace LocateFile(int fd, const std::string& path) {
  struct stat opened {};
  struct stat named {};
  if (fstat(fd, &opened) != 0 || !S_ISREG(opened.st_mode)) return {};
  if (stat(path.c_str(), &named) == 0
          ? named.st_dev == opened.st_dev && named.st_ino == opened.st_ino
          : errno != ENOENT && errno != ENOTDIR) {
    return {};
  }
  std::error_code error;
  const std::filesystem::path now =
      std::filesystem::read_symlink(absl::StrCat("/proc/self/fd/", fd), error);
  if (opened.st_nlink == 0 || IsHiddenUntilClosed(now)) {
    return {.kind = FilePlace::Kind::kDeleted};
  }
  // The name that was opened may be gone while a hard link remains.
  const bool is_known = std::filesystem::exists(now, error);
  return {.kind = FilePlace::Kind::kMoved,
          .new_path = is_known ? now.string() : ""};
}

absl::StatusOr<std::string> RescueFile(int fd, const std::string& path) {
  MakePrivateDirectories(std::filesystem::path(path).parent_path());
  struct stat other {};
  const std::string target =
      lstat(path.c_str(), &other) == 0 ? path + ".rescued" : path;
  WHALE_ASSIGN_OR_RETURN(const TemporaryFile copy, CreateTemporary(path));
  absl::Status status = CopyFile(fd, copy.file.get(), target);
  if (status.ok()) status = Publish(copy, target);
  if (status.ok()) return target;
  unlink(copy.path.c_str());
  return status;
}

}  // namespace whale::pmem
