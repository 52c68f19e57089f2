// The memory for the logs of one host: ordinary, or persistent.
//
// It never overwrites data. In a directory on fs-dax, it makes files without a
// name. Of a device-dax it takes only zeros, and the destructor restores them.
//
// Thread-safety: Take from any thread. Ownership: outlives the fabrics that
// have registered its memory.
#ifndef WHALE_BENCH_REPLICATION_HOST_MEMORY_H_
#define WHALE_BENCH_REPLICATION_HOST_MEMORY_H_

#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/file_descriptor.h"
#include "fabric/shared_memory.h"
#include "pmem/domain.h"

namespace whale::bench::replication {

class HostMemory {
 public:
  // An empty `path`: ordinary memory. Errors: kFailedPrecondition (not DAX, in
  // use, or has data), I/O.
  static absl::StatusOr<std::unique_ptr<HostMemory>> Open(
      const std::string& path);
  // Lets a server use a device that is all zeros until `wait` returns, and then
  // zeroes it again. Errors: as Open.
  static absl::Status Lend(const std::string& path,
                           const std::function<void()>& wait);
  ~HostMemory();

  // Returns zeros. Errors: as Open; kResourceExhausted.
  absl::StatusOr<fabric::Memory> Take(uint64_t bytes);
  pmem::PersistenceDomain* domain() const { return domain_.get(); }
  bool is_device() const { return is_device_; }

 private:
  explicit HostMemory(const std::string& path);
  absl::Status OpenDevice();
  // A new file, or with 0 bytes the device.
  absl::Status Map(uint64_t bytes);

  const std::string path_;
  const bool is_device_;
  FileDescriptor file_;  // holds the lock of a device
  std::unique_ptr<pmem::PersistenceDomain> domain_;
  std::mutex mutex_;
  std::deque<fabric::SharedMemory> ordinary_;
  std::vector<std::span<std::byte>> mappings_;
  uint64_t taken_bytes_ = 0;  // from the start of the device
};

}  // namespace whale::bench::replication

#endif  // WHALE_BENCH_REPLICATION_HOST_MEMORY_H_
