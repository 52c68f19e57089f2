// Makes a pool file and its volume equal, in the one direction that loses
// nothing.
//
//   file                  volume without a pool     volume with a pool
//   absent                nothing to do             the file is created
//   no pool               nothing to do             refused
//   a pool, not marked    the volume gets it        refused
//   marked as this one's  the volume gets it        the file is replaced
//   marked as another's   refused                   refused
//
// A marked file is refused, too, if it has changes that the volume never had.
// A volume that does not exist is created with the size of the pool.
//
// Thread-safety: none.
#ifndef WHALE_VOLUME_PMEM_POOL_FILE_H_
#define WHALE_VOLUME_PMEM_POOL_FILE_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "volume/handover/handover.h"
#include "whale/volume.h"

namespace whale::volume::pmem {

// When file and volume were last equal.
struct KnownEqual {
  static constexpr uint64_t kAnyPosition = UINT64_MAX;

  uint64_t generation = 0;           // 0: not known
  uint64_t position = kAnyPosition;  // at the end of that generation
  uint64_t inode = 0;
};

struct PreparedPool {
  enum class Kind : uint8_t {
    kNone,      // the volume has no pool yet
    kRestored,  // from the volume
    kCopied,    // to a new volume
    kStale,     // the file exists, and AttachPool will restore it
  };
  Kind kind = Kind::kNone;
  uint64_t pool_bytes = 0;
  KnownEqual equal;
};

struct AttachedPool {
  std::unique_ptr<Volume> volume;  // null: neither side has a pool yet
  uint64_t pool_bytes = 0;
};

// Returns true if a process has the pool open.
bool PoolIsInUse(const std::string& path);
// Returns true if libpmemobj will refuse the file because of its layout.
bool HasOtherLayout(const std::string& path, const char* layout);
// Returns true if a marked file has had an open that was not mirrored.
bool WasOpenedUnmirrored(const std::string& path);
// 0 if there is no such file.
uint64_t InodeOf(const std::string& path);

// Errors of these three: those of Volume; kFailedPrecondition and
// kAlreadyExists: refused.

// Only finds out whether the pool would be refused.
absl::Status CheckPool(const Settings& settings);
// Brings the file up to date for a program that may not even start. So it
// fences no writer, unless that leaves no time to read the pool's header.
absl::StatusOr<PreparedPool> PreparePool(const Settings& settings,
                                         const VolumeProgress& progress);
// Becomes the volume's writer. A file that belongs elsewhere, or a volume with
// other contents, is refused before anybody is fenced.
absl::StatusOr<AttachedPool> AttachPool(const Settings& settings,
                                        const KnownEqual& equal,
                                        const VolumeProgress& progress);

// Marks the file as the volume's copy as it is now, and after `further_opens`.
absl::Status MarkPool(const std::string& path, const VolumeInfo& volume,
                      uint64_t further_opens);

}  // namespace whale::volume::pmem

#endif  // WHALE_VOLUME_PMEM_POOL_FILE_H_
