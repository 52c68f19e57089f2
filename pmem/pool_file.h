// A pool's file: created whole, allocated in full, mapped, locked. It can grow.
//
// In domain disk the file is an image, and the store is in memory. This ends
// with the process; but if the image may be behind, the next process finds it
// again, as long as the machine runs.
//
// Lies in any directory, on tmpfs or disk, or is a device-dax (or a symbolic
// link to one), which is taken whole. What of it is still true after a crash
// depends on its domain, chosen when it is created. The store inside is
// logstore's (logstore/pool_mapping.h joins the two).
//
// Thread-safety: none. Ownership: owns file, lock and mapping; all end with it.
// Failure: a process that dies leaves the file as it was written, and at most a
// temporary file that the next Create or Open of the same path removes.
#ifndef WHALE_PMEM_POOL_FILE_H_
#define WHALE_PMEM_POOL_FILE_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/file_descriptor.h"
#include "common/memory_loss.h"
#include "pmem/allocate.h"
#include "pmem/domain.h"
#include "pmem/pool_file_header.h"

namespace whale::pmem {

struct PoolFileOptions {
  // Domain pmem on a path that is not DAX: persists by msync instead of
  // refusing.
  bool allow_non_dax = false;
  // Domain disk: how far the image may be behind; 0: not at all. Open ignores
  // it in other domains.
  std::chrono::nanoseconds interval{};
  // Told how far allocating and prefaulting has come, in bytes of `total`.
  std::function<void(uint64_t done, uint64_t total)> progress;
  // Identifies the time since the machine was started; empty: as the system
  // says.
  std::string boot_id;
  // Domain disk: asked before memory of this size is made. An error ends Create
  // or Open.
  std::function<absl::Status(uint64_t bytes)> check_memory;
  // Told what is wrong, but does not keep the pool from being used.
  std::function<void(const std::string& text)> warn;
};

class PoolFile {
 public:
  // Makes a file with room for a store of `bytes` (zeros). It appears under
  // `path` only when it is complete. A device must be blank at both ends; what
  // lies between is left as it is.
  // Errors: kAlreadyExists; kResourceExhausted (names path, needed and
  // available bytes); kFailedPrecondition (pmem on a path that is not DAX);
  // kInvalidArgument (device, and not pmem; an interval, and not disk);
  // kDataLoss (damaged memory); kNotFound, kPermissionDenied, kUnavailable (the
  // directory; I/O).
  static absl::StatusOr<std::unique_ptr<PoolFile>> Create(
      const std::string& path, uint64_t bytes, DomainKind domain,
      const PoolFileOptions& options = {});
  // Errors: kNotFound (also: a blank device); kFailedPrecondition (in use by
  // another process; format version; pmem, not DAX); kDataLoss (no pool file,
  // cut off, damaged, names the offset of memory that is; or its bytes were
  // lost with the machine's last stop); as Create.
  static absl::StatusOr<std::unique_ptr<PoolFile>> Open(
      const std::string& path, const PoolFileOptions& options = {});
  // The largest store that fits on the device-dax `path`; 0 if it is none.
  static uint64_t StoreBytesOnDevice(const std::string& path);
  // Without CloseClean before: as if the process were killed.
  ~PoolFile();
  PoolFile(const PoolFile&) = delete;
  PoolFile& operator=(const PoolFile&) = delete;

  // The store's memory: behind the fabric's guard, before the header. Page
  // aligned.
  std::byte* base() const {
    return map_ == nullptr ? nullptr : map_ + kGuardBytes;
  }
  uint64_t length() const {
    return header_.file_bytes - kGuardBytes - 2 * kPageBytes;
  }
  // Of the file, to be handed to peers. The lock does not go with it.
  int fd() const { return file_.get(); }
  // Of the file at path(). In domain disk, fd() is of the memory instead.
  int image_fd() const { return lock_.get(); }
  // The name of that memory if it outlives the process; else empty.
  const std::string& memory_path() const { return memory_path_; }
  // Of base() in fd().
  uint64_t fd_offset() const { return kGuardBytes; }
  PersistenceDomain& domain() const { return *domain_; }
  const std::string& path() const { return path_; }
  // Returns true if the memory came from an image that may have been behind.
  bool is_restored() const { return is_restored_; }

  // Makes room for a store of at least `bytes`, which keeps its contents and
  // gets zeros after them. A crash leaves the old length or the new one. base()
  // and domain() change. REQUIRES: `bytes` > length(), no device, nobody else
  // has the memory, and all that was written to it is persisted. Errors:
  // kResourceExhausted (disk or memory), I/O. The file then has its old length,
  // unless base() is null: it cannot be mapped, and is of no more use.
  absl::Status Grow(uint64_t bytes, const PoolFileOptions& options);
  // From now on, the next process goes on from here. Until then it would read
  // the image again, and hear that it was restored. Call this once the store
  // has noted that, and before anything is promised. Errors: I/O.
  absl::Status Keep();
  // Writes everything to the medium and marks the file as closed cleanly: it
  // then outlives a restart of the machine, whatever the domain. REQUIRES:
  // nobody writes to it any more; on DAX, all that matters is persisted.
  absl::Status CloseClean();

 private:
  PoolFile(const std::string& path, FileDescriptor lock);

  static absl::StatusOr<std::unique_ptr<PoolFile>> CreateOnDevice(
      const std::string& path, uint64_t bytes, DomainKind domain,
      const PoolFileOptions& options);
  static absl::Status Check(const std::string& path,
                            const PoolFileHeader& header,
                            const std::string& boot_id);
  // Domain disk: finds the memory of the last process, or makes it and reads
  // what the file has.
  absl::Status OpenDisk(const std::string& boot_id,
                        const PoolFileOptions& options,
                        const StepProgress& progress);
  absl::StatusOr<bool> FindMemory(const std::string& boot_id,
                                  const StepProgress& progress);
  absl::Status LoadImage(const PoolFileOptions& options,
                         const StepProgress& progress);
  absl::Status MarkOpen(const std::string& boot_id);
  absl::Status Map(const PoolFileOptions& options);
  absl::Status MapShared();
  void Unmap(uint64_t file_bytes);
  // Memory and file. Errors: as Grow; both have their old length then.
  absl::Status Lengthen(uint64_t file_bytes);
  absl::Status MapAgain(uint64_t old_bytes, const PoolFileOptions& options);
  absl::Status MapPmem(bool allow_non_dax);
  absl::Status Start(const PoolFileHeader& header, uint64_t done_before,
                     const PoolFileOptions& options);

  const std::string path_;
  // Two descriptions of one file: the lock must end with this process, even
  // while peers hold the other.
  FileDescriptor lock_;
  FileDescriptor file_;
  PoolFileHeader header_{};
  std::string memory_path_;  // domain disk: of memory with a name
  bool is_restored_ = false;
  std::byte* map_ = nullptr;
  WatchedMapping watched_;
  bool mapped_by_libpmem_ = false;
  bool is_dax_ = false;
  std::unique_ptr<PersistenceDomain> domain_;
};

}  // namespace whale::pmem

#endif  // WHALE_PMEM_POOL_FILE_H_
