#include "common/file_extents.h"

#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/btrfs_tree.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/vfs.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <fstream>
#include <span>
#include <string>

#include "common/check.h"

namespace whale {
namespace {

constexpr uint32_t kExtentsAtOnce = 128;
constexpr uint32_t kZfsMagic = 0x2fc12fc1;

uint32_t FileSystemOf(int fd) {
  struct statfs info {};
  return fstatfs(fd, &info) == 0 ? static_cast<uint32_t>(info.f_type) : 0;
}

// btrfs has no call that tells whether a file has checksums. The option
// nodatacow shows as this one, too.
bool IsMountedWithoutChecksums(int fd) {
  std::ifstream info("/proc/self/fdinfo/" + std::to_string(fd));
  std::string word;
  while (info >> word && word != "mnt_id:") {
  }
  if (!(info >> word)) return false;
  std::ifstream mounts("/proc/self/mountinfo");
  for (std::string line; std::getline(mounts, line);) {
    if (line.starts_with(word + " ")) {
      return line.find(",nodatasum", line.rfind(' ')) != std::string::npos;
    }
  }
  return false;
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

bool IsOnRedundantBtrfs(int fd) {
  if (FileSystemOf(fd) != BTRFS_SUPER_MAGIC) return false;
  // There is one entry for each profile of data, metadata and system blocks.
  constexpr size_t kMaxSpaces = 64;
  constexpr uint64_t kRedundant =
      BTRFS_BLOCK_GROUP_PROFILE_MASK & ~BTRFS_BLOCK_GROUP_RAID0;
  alignas(btrfs_ioctl_space_args)
      std::array<std::byte, sizeof(btrfs_ioctl_space_args) +
                                kMaxSpaces * sizeof(btrfs_ioctl_space_info)>
          buffer{};
  auto* const request =
      reinterpret_cast<btrfs_ioctl_space_args*>(buffer.data());
  request->space_slots = kMaxSpaces;
  // If btrfs does not tell, checksums are the choice that loses no write.
  if (ioctl(fd, BTRFS_IOC_SPACE_INFO, request) != 0) return true;
  WHALE_CHECK(request->total_spaces <= kMaxSpaces);
  const std::span spaces(reinterpret_cast<const btrfs_ioctl_space_info*>(
                             buffer.data() + sizeof(btrfs_ioctl_space_args)),
                         request->total_spaces);
  // During a conversion, or while a disk is absent, some data has one copy.
  return std::ranges::any_of(spaces, [](const btrfs_ioctl_space_info& space) {
    return (space.flags & BTRFS_BLOCK_GROUP_DATA) != 0 &&
           (space.flags & kRedundant) != 0;
  });
}

void ChooseCopyOnWrite(int fd) {
  int flags = 0;
  if (FileSystemOf(fd) != BTRFS_SUPER_MAGIC ||
      ioctl(fd, FS_IOC_GETFLAGS, &flags) != 0) {
    return;
  }
  if (IsOnRedundantBtrfs(fd)) {
    // The file may have inherited the flag from its directory.
    flags &= ~FS_NOCOW_FL;
    ioctl(fd, FS_IOC_SETFLAGS, &flags);
    return;
  }
  // A file inherits its directory's choice of compression, and btrfs refuses
  // the new flag while the file has one.
  flags &= ~(FS_COMPR_FL | FS_NOCOMP_FL);
  ioctl(fd, FS_IOC_SETFLAGS, &flags);
  flags |= FS_NOCOW_FL;
  ioctl(fd, FS_IOC_SETFLAGS, &flags);
}

bool IsRedundantWithoutChecksums(int fd) {
  return IsOnRedundantBtrfs(fd) &&
         (!IsCopyOnWrite(fd) || IsMountedWithoutChecksums(fd));
}

bool IsCopyOnWrite(int fd) {
  const uint32_t file_system = FileSystemOf(fd);
  int flags = 0;
  return file_system == kZfsMagic || (file_system == BTRFS_SUPER_MAGIC &&
                                      ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 &&
                                      (flags & FS_NOCOW_FL) == 0);
}

}  // namespace whale
