#include "tools/volume/image_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>

#include "absl/strings/str_cat.h"
#include "common/replacement_file.h"
#include "common/sparse_file.h"

namespace whale::tools {

absl::StatusOr<std::unique_ptr<ImageFile>> ImageFile::Create(std::string path) {
  std::unique_ptr<ImageFile> file(new ImageFile(std::move(path)));
  struct stat old;
  if (lstat(file->path_.c_str(), &old) == 0) errno = EEXIST;
  if (errno != ENOENT) return file->Error();
  const std::string directory =
      std::filesystem::path(file->path_).parent_path();
  file->fd_ = FileDescriptor(open(directory.empty() ? "." : directory.c_str(),
                                  O_TMPFILE | O_RDWR | O_CLOEXEC, 0600));
  if (file->fd_.valid()) return file;
  std::string beside = file->path_ + ".new-XXXXXX";
  file->fd_ = FileDescriptor(mkostemp(beside.data(), O_CLOEXEC));
  if (!file->fd_.valid()) return file->Error();
  file->temporary_path_ = std::move(beside);
  return file;
}

ImageFile::~ImageFile() {
  if (!temporary_path_.empty()) unlink(temporary_path_.c_str());
}

VolumeExport ImageFile::ExportOf(std::string volume) {
  return {
      .name = std::move(volume),
      .begin = [this](const VolumeInfo& info) { return Reset(info.bytes); },
      .write = [this](uint64_t offset,
                      std::string_view bytes) { return Write(offset, bytes); },
      .zero = [this](uint64_t offset,
                     uint64_t bytes) { return Zero(offset, bytes); }};
}

absl::Status ImageFile::Reset(uint64_t bytes) {
  if (ftruncate(fd_.get(), 0) != 0 ||
      ftruncate(fd_.get(), static_cast<off_t>(bytes)) != 0) {
    return Error();
  }
  return absl::OkStatus();
}

absl::Status ImageFile::Write(uint64_t offset, std::string_view bytes) {
  return WriteAt(fd_.get(), offset, bytes) ? absl::OkStatus() : Error();
}

absl::Status ImageFile::Zero(uint64_t offset, uint64_t bytes) {
  return ZeroAt(fd_.get(), offset, bytes) ? absl::OkStatus() : Error();
}

absl::Status ImageFile::Read(uint64_t offset, std::span<char> buffer) const {
  while (!buffer.empty()) {
    const ssize_t count = pread(fd_.get(), buffer.data(), buffer.size(),
                                static_cast<off_t>(offset));
    if (count < 0 && errno == EINTR) continue;
    if (count == 0) errno = EIO;
    if (count <= 0) return Error();
    buffer = buffer.subspan(count);
    offset += count;
  }
  return absl::OkStatus();
}

uint64_t ImageFile::SkipHole(uint64_t offset) const {
  const off_t data = lseek(fd_.get(), static_cast<off_t>(offset), SEEK_DATA);
  if (data >= 0) return data;
  return errno == ENXIO ? UINT64_MAX : offset;
}

absl::Status ImageFile::Keep() {
  if (fsync(fd_.get()) != 0) return Error();
  const std::string from = temporary_path_.empty()
                               ? absl::StrCat("/proc/self/fd/", fd_.get())
                               : temporary_path_;
  // Some file systems have no links, and others no such rename.
  if (linkat(AT_FDCWD, from.c_str(), AT_FDCWD, path_.c_str(),
             AT_SYMLINK_FOLLOW) != 0 &&
      (temporary_path_.empty() || errno == EEXIST ||
       renameat2(AT_FDCWD, from.c_str(), AT_FDCWD, path_.c_str(),
                 RENAME_NOREPLACE) != 0)) {
    return Error();
  }
  return SyncDirectoryOf(path_, DirectorySync::kIfSupported);
}

absl::Status ImageFile::Error() const {
  const int error = errno;
  if (error == EEXIST) {
    return absl::AlreadyExistsError(absl::StrCat(
        path_,
        " exists, and is not overwritten; name a new file, or remove it"));
  }
  return absl::UnavailableError(
      absl::StrCat("cannot write ", path_, ": ", std::strerror(error)));
}

}  // namespace whale::tools
