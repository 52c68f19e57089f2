#include "common/replacement_file.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/ownership.h"
#include "common/status_macros.h"
#include "common/units.h"
#include "common/write_all.h"

namespace whale {
namespace {

constexpr size_t kBufferBytes = 256 * kKiB;

absl::Status CannotWrite(const std::string& path, int error) {
  return absl::UnavailableError(
      absl::StrCat("cannot write ", path, ": ",
                   error == EISDIR ? "is a directory" : std::strerror(error)));
}

// A link stays a link: what it points to is replaced.
std::string WithoutLinks(const std::string& path) {
  std::error_code error;
  const std::string target = std::filesystem::canonical(path, error).string();
  return error ? path : target;
}

mode_t Umask() {
  const mode_t mask = umask(077);
  umask(mask);
  return mask;
}

std::string DirectoryOf(const std::string& path) {
  const std::string directory = std::filesystem::path(path).parent_path();
  return directory.empty() ? "." : directory;
}

}  // namespace

absl::StatusOr<ReplacementFile> ReplacementFile::Create(const std::string& path,
                                                        mode_t mode) {
  struct stat old;
  const bool exists = stat(path.c_str(), &old) == 0;
  if (exists && !S_ISREG(old.st_mode)) {
    FileDescriptor fd(open(path.c_str(), O_WRONLY | O_CLOEXEC));
    if (!fd.valid()) return CannotWrite(path, errno);
    return ReplacementFile(path, std::move(fd), /*direct=*/true);
  }
  // A file that may not be written is not replaced either.
  if (exists && access(path.c_str(), W_OK) != 0) {
    return CannotWrite(path, errno);
  }
  ReplacementFile file(WithoutLinks(path), FileDescriptor(), /*direct=*/false);
  file.fd_ = FileDescriptor(open(DirectoryOf(file.path_).c_str(),
                                 O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600));
  if (!file.fd_.valid()) {  // not every file system has such files
    std::string beside = file.path_ + ".new-XXXXXX";
    file.fd_ = FileDescriptor(mkostemp(beside.data(), O_CLOEXEC));
    if (!file.fd_.valid()) return CannotWrite(path, errno);
    file.beside_ = std::move(beside);
  }
  file.is_new_ = !exists;
  // Only root can keep another owner.
  const int fd = file.fd_.get();
  if (exists && fchown(fd, old.st_uid, old.st_gid) != 0) errno = 0;
  fchmod(fd, exists ? old.st_mode & 0777 : mode & ~Umask());
  return file;
}

ReplacementFile::ReplacementFile(ReplacementFile&& other) noexcept
    : path_(std::move(other.path_)),
      fd_(std::move(other.fd_)),
      direct_(other.direct_),
      is_new_(other.is_new_),
      beside_(std::exchange(other.beside_, "")),
      buffer_(std::move(other.buffer_)) {}

ReplacementFile::~ReplacementFile() {
  if (!beside_.empty()) unlink(beside_.c_str());
}

absl::Status ReplacementFile::Write(std::string_view bytes) {
  buffer_.append(bytes);
  return buffer_.size() < kBufferBytes ? absl::OkStatus() : Flush();
}

absl::Status ReplacementFile::Flush() {
  const int error = WriteAll(fd_.get(), buffer_);
  buffer_.clear();
  return error == 0 ? absl::OkStatus() : CannotWrite(path_, error);
}

// Links a nameless file beside the old one: linkat replaces nothing, rename
// does.
bool ReplacementFile::GiveName() {
  if (!beside_.empty()) return true;
  const std::string self = absl::StrCat("/proc/self/fd/", fd_.get());
  beside_ = absl::StrCat(path_, ".new-", getpid(), "-", fd_.get());
  return linkat(AT_FDCWD, self.c_str(), AT_FDCWD, beside_.c_str(),
                AT_SYMLINK_FOLLOW) == 0;
}

absl::Status ReplacementFile::Commit(DirectorySync sync) {
  WHALE_RETURN_IF_ERROR(Flush());
  if (direct_) return absl::OkStatus();
  if (fsync(fd_.get()) != 0 || !GiveName()) return CannotWrite(path_, errno);
  if (is_new_) GiveToDirectoryOwner(fd_.get(), beside_);
  if (rename(beside_.c_str(), path_.c_str()) != 0) {
    return CannotWrite(path_, errno);
  }
  beside_.clear();
  return SyncDirectoryOf(path_, sync);  // the name is durable only with it
}

absl::Status SyncDirectoryOf(const std::string& path, DirectorySync sync) {
  const FileDescriptor fd(
      open(DirectoryOf(path).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!fd.valid()) return CannotWrite(path, errno);
  return fsync(fd.get()) == 0 ||
                 (errno == EINVAL && sync == DirectorySync::kIfSupported)
             ? absl::OkStatus()
             : CannotWrite(path, errno);
}

absl::Status ReplaceFile(const std::string& path, std::string_view text,
                         mode_t mode, DirectorySync sync) {
  WHALE_ASSIGN_OR_RETURN(ReplacementFile file,
                         ReplacementFile::Create(path, mode));
  WHALE_RETURN_IF_ERROR(file.Write(text));
  return file.Commit(sync);
}

}  // namespace whale
