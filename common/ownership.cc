#include "common/ownership.h"

#include <fcntl.h>
#include <linux/capability.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"

namespace whale {
namespace {

// In a container, root may be able to give a file away but not to use it
// afterwards.
bool IsRootWithAccessToAll() {
  if (geteuid() != 0) return false;
  __user_cap_header_struct header{.version = _LINUX_CAPABILITY_VERSION_3};
  __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {};
  constexpr uint32_t kNeeded = 1U << CAP_DAC_OVERRIDE | 1U << CAP_FOWNER;
  return syscall(SYS_capget, &header, sets) == 0 &&
         (sets[0].effective & kNeeded) == kNeeded;
}

// A sticky directory is shared, so its owner has no claim to the files in it.
bool IsOfAnotherUser(int fd, struct stat* info) {
  return fd >= 0 && IsRootWithAccessToAll() && fstat(fd, info) == 0 &&
         info->st_uid != 0 && (info->st_mode & S_ISVTX) == 0;
}

FileDescriptor OpenParentOf(const std::filesystem::path& path) {
  return FileDescriptor(
      open(path.has_parent_path() ? path.parent_path().c_str() : ".",
           O_PATH | O_DIRECTORY | O_CLOEXEC));
}

}  // namespace

void GiveToOwnerOf(int model, int fd) {
  struct stat owner {};
  if (IsOfAnotherUser(model, &owner) &&
      fchown(fd, owner.st_uid, owner.st_gid) != 0) {
    errno = 0;
  }
}

void GiveToDirectoryOwner(int fd, const std::string& path) {
  if (geteuid() != 0) return;
  const FileDescriptor parent = OpenParentOf(path);
  const std::string name = std::filesystem::path(path).filename();
  struct stat created {};
  struct stat named {};
  // The path may have led to another directory when the file was created.
  if (parent.valid() && fstat(fd, &created) == 0 &&
      fstatat(parent.get(), name.c_str(), &named, AT_SYMLINK_NOFOLLOW) == 0 &&
      created.st_dev == named.st_dev && created.st_ino == named.st_ino) {
    GiveToOwnerOf(parent.get(), fd);
  }
}

FileDescriptor OpenOrCreate(const std::string& path, int flags, mode_t mode) {
  flags |= O_CREAT | O_CLOEXEC;
  struct stat parent {};
  if (!IsOfAnotherUser(OpenParentOf(path).get(), &parent)) {
    return FileDescriptor(open(path.c_str(), flags, mode));
  }
  FileDescriptor created(open(path.c_str(), flags | O_EXCL, mode));
  if (!created.valid()) {
    return FileDescriptor(open(path.c_str(), flags | O_NOFOLLOW, mode));
  }
  GiveToDirectoryOwner(created.get(), path);
  return created;
}

int MakePrivateDirectories(const std::string& path) {
  std::filesystem::path prefix;
  std::error_code ignored;
  for (const std::filesystem::path& part : std::filesystem::path(path)) {
    prefix /= part;
    if (std::filesystem::is_directory(prefix, ignored)) continue;
    if (mkdir(prefix.c_str(), 0700) != 0) {
      const int error = errno;
      // Another process may have been quicker.
      if (std::filesystem::is_directory(prefix, ignored)) continue;
      return error == EEXIST ? ENOTDIR : error;
    }
    const FileDescriptor created(
        open(prefix.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    // The parent's owner may have renamed another directory into its place.
    if (created.valid() && std::filesystem::is_empty(prefix, ignored)) {
      GiveToDirectoryOwner(created.get(), prefix);
    }
  }
  return path.empty() ? EINVAL : 0;
}

std::string OwnerAdvice(const std::string& path, const std::string& otherwise) {
  const int error = errno;
  std::filesystem::path existing = path;
  struct stat info {};
  while (lstat(existing.c_str(), &info) != 0 && existing.has_relative_path()) {
    existing = existing.parent_path();
  }
  const bool is_cause = !existing.empty() && info.st_uid != geteuid() &&
                        access(existing.c_str(), R_OK | W_OK) != 0 &&
                        errno == EACCES;
  struct stat parent {};
  const bool is_in_own_directory =
      stat(existing.parent_path().c_str(), &parent) == 0 &&
      parent.st_uid == geteuid();
  errno = error;
  if (!is_cause) return otherwise;
  return absl::StrCat(
      "; ", existing.string(), " belongs to ",
      info.st_uid == 0 ? "root" : absl::StrCat("user ", info.st_uid),
      ", and this process runs as user ", geteuid(),
      is_in_own_directory
          ? "; give it, and what else that user has left there, back with chown"
          : otherwise);
}

}  // namespace whale
