#include "common/file_extents.h"

#include <fcntl.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/vfs.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <span>

#include "common/check.h"

namespace whale {
namespace {

constexpr uint32_t kExtentsAtOnce = 128;
constexpr uint32_t kZfsMagic = 0x2fc12fc1;

uint32_t FileSystemOf(int fd) {
  struct statfs info {};
  return fstatfs(fd, &info) == 0 ? static_cast<uint32_t>(info.f_type) : 0;
}

void AddHole(uint64_t begin, uint64_t end, FileExtents* extents) {
  if (begin >= end) return;
  extents->holes.push_back({begin, end - begin});
  extents->hole_bytes += end - begin;
}

}  // namespace

// The file's count of blocks would not do: it includes blocks for the file
// system's own use, and those after the end, and so it can hide a hole.
std::optional<FileExtents> ExamineExtents(int fd, uint64_t begin,
                                          uint64_t end) {
  WHALE_CHECK(begin <= end);
  alignas(fiemap)
      std::array<std::byte,
                 sizeof(fiemap) + kExtentsAtOnce * sizeof(fiemap_extent)>
          buffer{};
  auto* const map = reinterpret_cast<fiemap*>(buffer.data());
  // Older kernel headers give `fm_extents` the length 0, so that GCC takes each
  // access through that member for one out of bounds.
  const auto* const found =
      reinterpret_cast<const fiemap_extent*>(buffer.data() + sizeof(fiemap));
  static_assert(offsetof(fiemap, fm_extents) == sizeof(fiemap));
  FileExtents extents;
  uint64_t at = begin;
  for (bool has_more = true; has_more && at < end;) {
    map->fm_start = at;
    map->fm_length = end - at;
    map->fm_extent_count = kExtentsAtOnce;
    if (ioctl(fd, FS_IOC_FIEMAP, map) != 0) return std::nullopt;
    for (const fiemap_extent& extent :
         std::span(found, map->fm_mapped_extents)) {
      const uint64_t from = std::clamp<uint64_t>(extent.fe_logical, at, end);
      AddHole(at, from, &extents);
      at = std::clamp<uint64_t>(extent.fe_logical + extent.fe_length, at, end);
      if ((extent.fe_flags & FIEMAP_EXTENT_SHARED) != 0) {
        extents.shared_bytes += at - from;
      }
    }
    has_more = map->fm_mapped_extents == kExtentsAtOnce;
  }
  AddHole(at, end, &extents);
  return extents;
}

int AllocateHoles(int fd, uint64_t begin, uint64_t end) {
  const FileExtents extents =
      ExamineExtents(fd, begin, end)
          .value_or(FileExtents{.holes = {{begin, end - begin}}});
  for (const FileExtents::Hole& hole : extents.holes) {
    int error = EINTR;
    while (error == EINTR) {
      error = posix_fallocate(fd, static_cast<off_t>(hole.offset),
                              static_cast<off_t>(hole.bytes));
    }
    if (error != 0) return error;
  }
  return 0;
}

void AskForWritesInPlace(int fd) {
  int flags = 0;
  if (FileSystemOf(fd) != BTRFS_SUPER_MAGIC ||
      ioctl(fd, FS_IOC_GETFLAGS, &flags) != 0) {
    return;
  }
  // A file inherits its directory's choice of compression, and btrfs refuses
  // the new flag while the file has one.
  flags &= ~(FS_COMPR_FL | FS_NOCOMP_FL);
  ioctl(fd, FS_IOC_SETFLAGS, &flags);
  flags |= FS_NOCOW_FL;
  ioctl(fd, FS_IOC_SETFLAGS, &flags);
}

bool IsCopyOnWrite(int fd) {
  const uint32_t file_system = FileSystemOf(fd);
  int flags = 0;
  return file_system == kZfsMagic || (file_system == BTRFS_SUPER_MAGIC &&
                                      ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 &&
                                      (flags & FS_NOCOW_FL) == 0);
}

}  // namespace whale
