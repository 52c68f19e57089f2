// Reads and writes a pool's image on its disk.
//
// Thread-safety: safe from any thread.
#ifndef WHALE_PMEM_DISK_IMAGE_H_
#define WHALE_PMEM_DISK_IMAGE_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

#include "absl/status/status.h"
#include "pmem/allocate.h"
#include "pmem/unwritten_blocks.h"

namespace whale::pmem {

// Returns true if the file's system is in memory, or cannot be examined.
bool IsInMemory(int fd);
// Returns true if the file is on an ordinary disk: neither in memory nor on
// persistent memory (DAX).
bool IsOnDisk(int fd);

// Fills `memory` from the start of the file. Large reads keep the disk busy,
// and the page cache does not keep what was read. REQUIRES: whole blocks, and
// memory that is aligned to them. Errors: kDataLoss (the disk cannot read it,
// or the file is shorter).
absl::Status ReadImage(int fd, const std::string& path,
                       std::span<std::byte> memory,
                       const StepProgress& progress);

// Fills `memory` from `offset_bytes` of the file on, with the same errors.
absl::Status ReadImageAt(int fd, const std::string& path, uint64_t offset_bytes,
                         std::span<std::byte> memory);

// Writes `memory` to the file, from `offset_bytes` on. `path`: for errors.
absl::Status WriteImageAt(int fd, const std::string& path,
                          uint64_t offset_bytes,
                          std::span<const std::byte> memory);

// Writes a group to the file, in which the memory's byte 0 is at
// `offset_bytes`.
absl::Status WriteGroupAt(int fd, const std::string& path,
                          uint64_t offset_bytes, const BlockGroup& group);

// Fills [from_bytes, bytes) of the file with zeros, on the disk. Until then,
// the file system would note with each sync which blocks have been written.
absl::Status WriteZeros(int fd, const std::string& path, uint64_t bytes,
                        const StepProgress& progress, uint64_t from_bytes = 0);

}  // namespace whale::pmem

#endif  // WHALE_PMEM_DISK_IMAGE_H_
