// A pool file of any format, mapped privately: writes do not reach the file.
//
// Thread-safety: const calls may run together.
#ifndef WHALE_TOOLS_POOL_MAPPED_FILE_H_
#define WHALE_TOOLS_POOL_MAPPED_FILE_H_

#include <cstddef>
#include <memory>
#include <span>
#include <string>

#include "absl/status/statusor.h"

namespace whale::tools {

class MappedPoolFile {
 public:
  // Errors: kNotFound, kPermissionDenied, kInvalidArgument (a directory), and
  // those of pmem::ReadPoolFileHeader.
  static absl::StatusOr<std::unique_ptr<MappedPoolFile>> Open(
      const std::string& path);
  ~MappedPoolFile();
  MappedPoolFile(const MappedPoolFile&) = delete;
  MappedPoolFile& operator=(const MappedPoolFile&) = delete;

  // The bytes between the file's guard and its header.
  std::span<std::byte> store() const;
  // Returns true for the image of a disk that may lag, unless it was closed.
  bool may_lag() const { return may_lag_; }

 private:
  MappedPoolFile(std::byte* map, size_t length, bool may_lag)
      : map_(map), length_(length), may_lag_(may_lag) {}

  std::byte* const map_;
  const size_t length_;
  const bool may_lag_;
};

// Returns true if the regular file begins or ends as a pool does, so also for
// most corrupt ones.
bool LooksLikePool(const std::string& path);

// Puts `path` before the message, unless the message names it.
absl::Status WithPath(const std::string& path, const absl::Status& status);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_POOL_MAPPED_FILE_H_
