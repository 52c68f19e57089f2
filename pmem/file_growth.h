// Makes a pool file longer, so that a crash at any point leaves the old file or
// the new one (docs/spec/growth.pml).
//
// The header is at the end of the file, and a longer file has none there at
// first. So the old header announces the new length beforehand. Whoever finds
// no header at the end looks for such a one before the zeros.
//
// Thread-safety: none; the caller has the file's lock.
#ifndef WHALE_PMEM_FILE_GROWTH_H_
#define WHALE_PMEM_FILE_GROWTH_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "pmem/pool_file_header.h"

namespace whale::pmem {

// Lengthens the file that ends with `header` to `file_bytes`. The new part of
// the store is allocated, and zeros. `write_zeros`: see WriteZeros. REQUIRES:
// at least two more pages. Errors, after which the file has its old length:
// kResourceExhausted (no space), I/O.
absl::Status GrowFile(int fd, const std::string& path, uint64_t file_bytes,
                      bool write_zeros, PoolFileHeader* header);

// Cuts off what an interrupted GrowFile has left after `header`, if anything.
absl::Status UndoGrowth(int fd, const std::string& path,
                        PoolFileHeader* header);

}  // namespace whale::pmem

#endif  // WHALE_PMEM_FILE_GROWTH_H_
