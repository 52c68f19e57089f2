#include "bench/replication/host_memory.h"

#include <fcntl.h>
#include <libpmem.h>
#include <sys/file.h>

#include <cstring>
#include <filesystem>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/huge_pages.h"
#include "common/status_macros.h"
#include "common/unit_text.h"
#include "common/units.h"
#include "pmem/allocate.h"
#include "pmem/dax_platform.h"
#include "pmem/device_dax.h"
#include "pmem/pmem_domain.h"
#include "pmem/shm_domain.h"

namespace whale::bench::replication {
namespace {

constexpr uint64_t kMemoryPageBytes = 4 * kKiB;
constexpr absl::Duration kBorrowerExitTime = absl::Seconds(60);

bool IsAllZeros(const std::byte* data, uint64_t bytes) {
  return data[0] == std::byte{0} && std::memcmp(data, data + 1, bytes - 1) == 0;
}

absl::Status HasData(const std::string& path) {
  return absl::FailedPreconditionError(absl::StrCat(
      path,
      " has data; give another device, or erase this one with daxio -z -o ",
      path));
}

absl::Status LockDevice(int fd, const std::string& path, absl::Duration wait) {
  const absl::Time deadline = absl::Now() + wait;
  while (true) {
    WHALE_ASSIGN_OR_RETURN(const bool is_locked, pmem::TryLock(fd, path));
    if (is_locked) return absl::OkStatus();
    if (absl::Now() >= deadline) {
      return absl::FailedPreconditionError(absl::StrCat(
          path, " is in use by another process, and was left as it is"));
    }
    absl::SleepFor(absl::Milliseconds(100));
  }
}

}  // namespace

HostMemory::HostMemory(const std::string& path)
    : path_(path),
      is_device_(pmem::IsDeviceDax(path)),
      domain_(std::make_unique<pmem::ShmDomain>()) {}

absl::StatusOr<std::unique_ptr<HostMemory>> HostMemory::Open(
    const std::string& path) {
  std::unique_ptr<HostMemory> memory(new HostMemory(path));
  if (path.empty()) return memory;
  std::error_code ignored;
  if (!memory->is_device_ && !std::filesystem::is_directory(path, ignored)) {
    return absl::FailedPreconditionError(absl::StrCat(
        "--memory ", path, " is neither a directory nor a device-dax"));
  }
  memory->file_ = FileDescriptor(
      open(path.c_str(),
           O_RDWR | O_CLOEXEC | (memory->is_device_ ? 0 : O_TMPFILE), 0600));
  if (!memory->file_.valid()) return pmem::FileError("open", path);
  if (memory->is_device_) WHALE_RETURN_IF_ERROR(memory->OpenDevice());
  memory->domain_ = std::make_unique<pmem::PmemDomain>(
      /*is_dax=*/true,
      pmem::WeakestOf(pmem::DaxRegionsOf(memory->file_.get())));
  return memory;
}

absl::Status HostMemory::OpenDevice() {
  WHALE_RETURN_IF_ERROR(LockDevice(file_.get(), path_, absl::ZeroDuration()));
  WHALE_ASSIGN_OR_RETURN(const Mappable device, ExamineMappable(file_.get()));
  WHALE_ASSIGN_OR_RETURN(const bool is_blank,
                         pmem::IsBlankDevice(file_.get(), device));
  return is_blank ? Map(0) : HasData(path_);
}

absl::Status HostMemory::Map(uint64_t bytes) {
  size_t mapped_bytes = 0;
  int is_dax = 0;
  void* const base =
      pmem_map_file(path_.c_str(), bytes,
                    is_device_ ? 0 : PMEM_FILE_CREATE | PMEM_FILE_TMPFILE, 0600,
                    &mapped_bytes, &is_dax);
  if (base == nullptr) return pmem::FileError("map", path_);
  mappings_.emplace_back(static_cast<std::byte*>(base), mapped_bytes);
  if (is_dax != 0) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      path_,
      " is not on persistent memory; mount it with -o dax, or omit --memory"));
}

absl::StatusOr<fabric::Memory> HostMemory::Take(uint64_t bytes) {
  bytes = RoundUp(bytes, kMemoryPageBytes);
  const std::lock_guard lock(mutex_);
  if (path_.empty()) {
    WHALE_ASSIGN_OR_RETURN(
        ordinary_.emplace_back(),
        fabric::SharedMemory::Create(bytes, "replication", /*prefault=*/false));
    const fabric::Memory memory = ordinary_.back().memory();
    // As a server's pool, where the kernel can.
    BackWithHugePages(memory.fd, 0, memory.fd_offset + bytes);
    std::memset(memory.base, 0, bytes);  // faults the pages in
    return memory;
  }
  if (!is_device_) {
    WHALE_RETURN_IF_ERROR(Map(bytes));
    std::memset(mappings_.back().data(), 0, bytes);  // faults the pages in
    return fabric::Memory{mappings_.back().data(), bytes};
  }
  const std::span<std::byte> rest = mappings_[0].subspan(taken_bytes_);
  if (bytes > rest.size()) {
    return absl::ResourceExhaustedError(absl::StrCat(
        path_, " has only ", HumanBytes(mappings_[0].size()),
        "; use fewer --workers or --keys, or a smaller --log-bytes"));
  }
  if (!IsAllZeros(rest.data(), bytes)) return HasData(path_);
  taken_bytes_ += bytes;
  return fabric::Memory{rest.data(), bytes};
}

HostMemory::~HostMemory() {
  for (uint64_t at = 0; at < taken_bytes_; at += kMemoryPageBytes) {
    std::byte* const page = &mappings_[0][at];
    if (IsAllZeros(page, kMemoryPageBytes)) continue;
    pmem_memset_persist(page, 0, kMemoryPageBytes);
  }
  for (const std::span<std::byte> mapping : mappings_) {
    pmem_unmap(mapping.data(), mapping.size());
  }
}

absl::Status HostMemory::Lend(const std::string& path,
                              const std::function<void()>& wait) {
  if (!pmem::IsDeviceDax(path)) {
    return absl::FailedPreconditionError(path + " is not a device-dax");
  }
  WHALE_ASSIGN_OR_RETURN(const auto memory, Open(path));
  WHALE_RETURN_IF_ERROR(memory->Take(memory->mappings_[0].size()).status());
  flock(memory->file_.get(), LOCK_UN);
  wait();
  absl::Status locked =
      LockDevice(memory->file_.get(), path, kBorrowerExitTime);
  if (!locked.ok()) memory->taken_bytes_ = 0;
  return locked;
}

}  // namespace whale::bench::replication
