// Reads and writes files with holes at a cost that follows their data.
#ifndef WHALE_COMMON_SPARSE_FILE_H_
#define WHALE_COMMON_SPARSE_FILE_H_

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <string>
#include <string_view>

namespace whale {

// Returns how far there are only zeros from `offset` on: at most the end of the
// file, unless `offset` is after that. Moves the file's position.
inline uint64_t SkipHole(int fd, uint64_t offset) {
  const off_t data = lseek(fd, static_cast<off_t>(offset), SEEK_DATA);
  if (data >= 0) return data;
  struct stat file = {};
  if (errno != ENXIO || fstat(fd, &file) != 0) return offset;
  return std::max<uint64_t>(offset, file.st_size);
}

// These two return false and set errno if they fail.
inline bool WriteAt(int fd, uint64_t offset, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t count =
        pwrite(fd, bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (count < 0 && errno == EINTR) continue;
    if (count < 0) return false;
    bytes.remove_prefix(count);
    offset += count;
  }
  return true;
}

inline bool ZeroAt(int fd, uint64_t offset, uint64_t bytes) {
  if (fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                static_cast<off_t>(offset), static_cast<off_t>(bytes)) == 0) {
    return true;
  }
  const std::string zeros(std::min<uint64_t>(bytes, 1 << 20), '\0');
  for (uint64_t done = 0; done < bytes; done += zeros.size()) {
    const auto part = std::string_view(zeros).substr(0, bytes - done);
    if (!WriteAt(fd, offset + done, part)) return false;
  }
  return true;
}

}  // namespace whale

#endif  // WHALE_COMMON_SPARSE_FILE_H_
