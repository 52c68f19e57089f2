#include "pmem/pool_file_header.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/crc32c.h"
#include "common/file_descriptor.h"
#include "common/mappable.h"
#include "common/pool_advice.h"
#include "common/status_macros.h"
#include "common/units.h"
#include "pmem/allocate.h"
#include "pmem/device_dax.h"

namespace whale::pmem {
namespace {

uint32_t Checksum(const PoolFileHeader& header) {
  const auto* bytes = reinterpret_cast<const std::byte*>(&header);
  constexpr size_t kAt = offsetof(PoolFileHeader, checksum);
  const uint32_t crc = ExtendCrc32c(0, bytes, kAt);
  return ExtendCrc32c(crc, bytes + kAt + 4, sizeof(header) - kAt - 4);
}

// `copy` 0 or 1 of a file of `file_bytes`.
off_t OffsetOfCopy(uint64_t file_bytes, int copy) {
  return static_cast<off_t>(file_bytes - (2 - copy) * kPageBytes);
}

absl::Status IoError(const char* verb, const std::string& path) {
  return absl::UnavailableError(
      absl::StrCat("cannot ", verb, " ", path, ": ", strerror(errno)));
}

// Nothing if the bytes are no header. Errors: kUnavailable (they cannot be
// read).
absl::StatusOr<std::optional<PoolFileHeader>> ReadCopy(int fd,
                                                       const std::string& path,
                                                       const Mappable& file,
                                                       int copy) {
  PoolFileHeader header;
  const off_t offset = OffsetOfCopy(file.bytes, copy);
  if (file.is_device_dax) {
    WHALE_RETURN_IF_ERROR(
        ReadDevice(fd, file, offset, &header, sizeof(header)));
  } else if (pread(fd, &header, sizeof(header), offset) !=
             ssize_t{sizeof(header)}) {
    return IoError("read the header of", path);
  }
  if (header.magic != kPoolFileMagic || header.checksum != Checksum(header)) {
    return std::nullopt;
  }
  return header;
}

// Of the file's last two pages. Errors: as ReadCopy, if neither is a header.
absl::StatusOr<std::optional<PoolFileHeader>> ReadNewerCopy(
    int fd, const std::string& path, const Mappable& file) {
  std::optional<PoolFileHeader> best;
  if (file.bytes < PoolFileBytes(0) || file.bytes % kPageBytes != 0)
    return best;
  absl::Status unreadable;
  for (int copy = 0; copy < 2; ++copy) {
    const auto header = ReadCopy(fd, path, file, copy);
    if (!header.ok()) unreadable = header.status();
    if (!header.ok() || !header->has_value()) continue;
    if (!best.has_value() || (*header)->generation > best->generation) {
      best = *header;
    }
  }
  if (!best.has_value() && !unreadable.ok()) return unreadable;
  return best;
}

// Returns the end of the last page before `end` that is not all zeros; 0 if
// there is none, or it cannot be read.
uint64_t EndOfContent(int fd, uint64_t end) {
  const std::vector<std::byte> zeros(kPageBytes);
  std::vector<std::byte> chunk(kMiB);
  while (end > 0) {
    const uint64_t begin = end - std::min<uint64_t>(end, chunk.size());
    const auto bytes = static_cast<ssize_t>(end - begin);
    if (pread(fd, chunk.data(), bytes, static_cast<off_t>(begin)) != bytes) {
      return 0;
    }
    for (; end > begin; end -= kPageBytes) {
      const std::byte* const page = &chunk[end - begin - kPageBytes];
      if (std::memcmp(page, zeros.data(), kPageBytes) != 0) return end;
    }
  }
  return 0;
}

// An interrupted growth leaves the old header, zeros, and perhaps pieces of the
// new header.
std::optional<PoolFileHeader> FindHeaderBeforeGrowth(int fd,
                                                     const std::string& path,
                                                     const Mappable& file) {
  if (file.is_device_dax || file.bytes < PoolFileBytes(0) ||
      file.bytes % kPageBytes != 0) {
    return std::nullopt;
  }
  Mappable before = file;
  before.bytes = EndOfContent(fd, file.bytes - 2 * kPageBytes);
  const std::optional<PoolFileHeader> header =
      ReadNewerCopy(fd, path, before).value_or(std::nullopt);
  const bool is_announced = header.has_value() &&
                            header->file_bytes == before.bytes &&
                            header->growing_to == file.bytes;
  return is_announced ? header : std::nullopt;
}

absl::Status WriteCopy(int fd, const std::string& path,
                       const PoolFileHeader& header, const Mappable& file,
                       int copy) {
  const off_t offset = OffsetOfCopy(header.file_bytes, copy);
  if (file.is_device_dax) {
    return WriteDevice(fd, file, offset, &header, sizeof(header));
  }
  if (pwrite(fd, &header, sizeof(header), offset) != ssize_t{sizeof(header)} ||
      fdatasync(fd) != 0) {
    return IoError("write the header of", path);
  }
  return absl::OkStatus();
}

}  // namespace

uint64_t PoolFileBytes(uint64_t store_bytes) {
  return kGuardBytes + RoundUp(store_bytes, kPageBytes) + 2 * kPageBytes;
}

absl::StatusOr<PoolFileHeader> ReadPoolFileHeader(int fd,
                                                  const std::string& path) {
  WHALE_ASSIGN_OR_RETURN(const Mappable file, ExamineMappable(fd));
  uint64_t file_bytes = file.bytes;
  WHALE_ASSIGN_OR_RETURN(std::optional<PoolFileHeader> best,
                         ReadNewerCopy(fd, path, file));
  if (!best.has_value()) {
    best = FindHeaderBeforeGrowth(fd, path, file);
    if (best.has_value()) file_bytes = best->file_bytes;
  }
  if (!best.has_value()) {
    return absl::DataLossError(
        absl::StrCat(path, " (", file_bytes,
                     " bytes) does not end with a pool file's "
                     "header: it is no pool file, or was cut off or damaged, "
                     "and a copy of it may be intact" WHALE_REFILL_ADVICE));
  }
  if (best->format_version != kPoolFileVersion) {
    return absl::FailedPreconditionError(absl::StrCat(
        path, " is a pool file of format version ", best->format_version,
        ", this program reads version ", kPoolFileVersion,
        "; use the release that wrote it, or another file"));
  }
  if (best->file_bytes != file_bytes) {
    return absl::DataLossError(
        absl::StrCat(path, " has ", file_bytes, " bytes and should have ",
                     best->file_bytes, WHALE_REFILL_ADVICE));
  }
  return *best;
}

absl::Status WritePoolFileHeader(int fd, const std::string& path,
                                 PoolFileHeader* header) {
  header->magic = kPoolFileMagic;
  header->format_version = kPoolFileVersion;
  ++header->generation;
  header->checksum = Checksum(*header);
  WHALE_ASSIGN_OR_RETURN(const Mappable file, ExamineMappable(fd));
  for (int copy = 0; copy < 2; ++copy) {
    WHALE_RETURN_IF_ERROR(WriteCopy(fd, path, *header, file, copy));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> CurrentBootId() {
  const std::string path = "/proc/sys/kernel/random/boot_id";
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file.valid() && errno == ENOENT) return std::string();
  char id[sizeof(PoolFileHeader::boot_id)] = {};
  if (!file.valid() || read(file.get(), id, sizeof(id) - 1) <= 0) {
    return FileError("read", path);
  }
  return std::string(id, strcspn(id, "\n"));
}

}  // namespace whale::pmem
