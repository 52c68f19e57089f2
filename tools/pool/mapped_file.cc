#include "tools/pool/mapped_file.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "common/file_descriptor.h"
#include "common/mappable.h"
#include "common/status_macros.h"
#include "logstore/pool_layout.h"
#include "pmem/device_dax.h"
#include "pmem/pool_file_header.h"

namespace whale::tools {
namespace {

absl::Status OpenError(const std::string& path) {
  const std::string text =
      absl::StrCat("cannot open the pool ", path, ": ", std::strerror(errno));
  return errno == ENOENT ? absl::NotFoundError(text)
                         : absl::PermissionDeniedError(text);
}

}  // namespace

bool LooksLikePool(const std::string& path) {
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file.valid()) return false;
  const auto has = [&file](uint64_t magic, off_t at) {
    uint64_t word = 0;
    return pread(file.get(), &word, sizeof(word), at) > 0 && word == magic;
  };
  constexpr off_t kPage = pmem::kPageBytes;
  const off_t end = lseek(file.get(), 0, SEEK_END);
  return has(logstore::kPoolMagic, pmem::kGuardBytes) ||
         has(pmem::kPoolFileMagic, end - 2 * kPage) ||
         has(pmem::kPoolFileMagic, end - kPage);
}

absl::Status WithPath(const std::string& path, const absl::Status& status) {
  if (absl::StrContains(status.message(), path)) return status;
  return {status.code(), absl::StrCat(path, ": ", status.message())};
}

absl::StatusOr<std::unique_ptr<MappedPoolFile>> MappedPoolFile::Open(
    const std::string& path) {
  // Reading a device takes a mapping, which is made writable.
  const int access = pmem::IsDeviceDax(path) ? O_RDWR : O_RDONLY;
  const FileDescriptor file(open(path.c_str(), access | O_CLOEXEC));
  if (file.get() < 0) return OpenError(path);
  struct stat info;
  if (fstat(file.get(), &info) == 0 && S_ISDIR(info.st_mode)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "cannot read ", path, ": is a directory; the pool is a file in it"));
  }
  const auto header = pmem::ReadPoolFileHeader(file.get(), path);
  if (!header.ok()) return WithPath(path, header.status());
  const size_t length = header->file_bytes;
  WHALE_ASSIGN_OR_RETURN(const Mappable mappable, ExamineMappable(file.get()));
  // Writable, because a pool mends what it can when it is opened: in this
  // mapping only. A device has no private mappings, and is copied.
  const int copied = mappable.is_device_dax ? MAP_ANONYMOUS : 0;
  void* map = mmap(nullptr, length, PROT_READ | PROT_WRITE,
                   MAP_PRIVATE | MAP_NORESERVE | copied,
                   copied != 0 ? -1 : file.get(), 0);
  if (map == MAP_FAILED) return OpenError(path);
  std::unique_ptr<MappedPoolFile> mapped(
      new MappedPoolFile(static_cast<std::byte*>(map), length,
                         header->domain == pmem::DomainKind::kLaggingDisk &&
                             header->closed_cleanly == 0));
  if (copied != 0) {
    WHALE_RETURN_IF_ERROR(
        pmem::ReadDevice(file.get(), mappable, 0, map, length));
  }
  return mapped;
}

MappedPoolFile::~MappedPoolFile() { munmap(map_, length_); }

std::span<std::byte> MappedPoolFile::store() const {
  return {map_ + pmem::kGuardBytes,
          length_ - pmem::kGuardBytes - 2 * pmem::kPageBytes};
}

}  // namespace whale::tools
