#include "pmem/disk_image.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/status_macros.h"
#include "common/units.h"
#include "pmem/memory_errors.h"

namespace whale::pmem {
namespace {

constexpr size_t kCopiedBytes = 16 * kMiB;

// Reads past the page cache, where the file system can do that. This saves a
// copy, and large reads reach the disk as they are.
class DirectReads {
 public:
  explicit DirectReads(int fd) : fd_(fd), flags_(fcntl(fd, F_GETFL)) {
    fcntl(fd_, F_SETFL, flags_ | O_DIRECT);
  }
  ~DirectReads() { fcntl(fd_, F_SETFL, flags_); }
  DirectReads(const DirectReads&) = delete;
  DirectReads& operator=(const DirectReads&) = delete;

 private:
  const int fd_;
  const int flags_;
};

}  // namespace

bool IsInMemory(int fd) {
  struct statfs info {};
  if (fstatfs(fd, &info) != 0) return true;
  const auto type = static_cast<uint64_t>(info.f_type);
  return type == TMPFS_MAGIC || type == RAMFS_MAGIC || type == HUGETLBFS_MAGIC;
}

bool IsOnDisk(int fd) {
  struct statx info {};
  return !IsInMemory(fd) &&
         statx(fd, "", AT_EMPTY_PATH, STATX_BASIC_STATS, &info) == 0 &&
         (info.stx_attributes & STATX_ATTR_DAX) == 0;
}

absl::Status ReadImage(int fd, const std::string& path,
                       std::span<std::byte> memory,
                       const StepProgress& progress) {
  const DirectReads direct(fd);
  for (size_t done = 0; done < memory.size();) {
    const size_t bytes = std::min(kCopiedBytes, memory.size() - done);
    WHALE_RETURN_IF_ERROR(
        ReadImageAt(fd, path, done, memory.subspan(done, bytes)));
    done += bytes;
    if (progress) progress(done);
  }
  return absl::OkStatus();
}

absl::Status ReadImageAt(int fd, const std::string& path, uint64_t offset_bytes,
                         std::span<std::byte> memory) {
  for (size_t done = 0; done < memory.size();) {
    const uint64_t at = offset_bytes + done;
    const ssize_t got = pread(fd, memory.data() + done, memory.size() - done,
                              static_cast<off_t>(at));
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) {
      return absl::DataLossError(absl::StrCat(
          "cannot read ", path, " at byte ", at, ": ",
          got == 0 ? "it ends there" : strerror(errno), kDamageCure));
    }
    posix_fadvise(fd, static_cast<off_t>(at), got, POSIX_FADV_DONTNEED);
    done += static_cast<size_t>(got);
  }
  return absl::OkStatus();
}

absl::Status WriteImageAt(int fd, const std::string& path,
                          uint64_t offset_bytes,
                          std::span<const std::byte> memory) {
  while (!memory.empty()) {
    const ssize_t written = pwrite(fd, memory.data(), memory.size(),
                                   static_cast<off_t>(offset_bytes));
    if (written < 0 && errno == EINTR) continue;
    if (written <= 0) return FileError("write to", path);
    memory = memory.subspan(static_cast<size_t>(written));
    offset_bytes += static_cast<uint64_t>(written);
  }
  return absl::OkStatus();
}

absl::Status WriteGroupAt(int fd, const std::string& path,
                          uint64_t offset_bytes, const BlockGroup& group) {
  const std::byte* from = group.bytes.data();
  for (const BlockGroup::Run& run : group.runs) {
    WHALE_RETURN_IF_ERROR(WriteImageAt(
        fd, path, offset_bytes + run.offset_bytes, {from, run.length_bytes}));
    from += run.length_bytes;
  }
  return absl::OkStatus();
}

absl::Status WriteZeros(int fd, const std::string& path, uint64_t bytes,
                        const StepProgress& progress, uint64_t from_bytes) {
  const std::vector<std::byte> zeros(std::min<uint64_t>(kCopiedBytes, bytes));
  for (uint64_t done = from_bytes; done < bytes;) {
    const uint64_t step = std::min<uint64_t>(zeros.size(), bytes - done);
    WHALE_RETURN_IF_ERROR(
        WriteImageAt(fd, path, done, std::span(zeros).first(step)));
    // Else the page cache would hold the whole file until the last sync.
    if (fdatasync(fd) != 0) return FileError("sync", path);
    posix_fadvise(fd, static_cast<off_t>(done), static_cast<off_t>(step),
                  POSIX_FADV_DONTNEED);
    done += step;
    if (progress) progress(done);
  }
  return absl::OkStatus();
}

}  // namespace whale::pmem
