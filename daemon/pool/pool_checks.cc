#include "daemon/pool/pool_checks.h"

#include <unistd.h>

#include "absl/strings/str_cat.h"
#include "common/unit_text.h"
#include "common/units.h"
#include "daemon/base/logging.h"
#include "pmem/abandoned_memory.h"
#include "pmem/allocate.h"
#include "pmem/device_dax.h"
#include "pmem/disk_image.h"
#include "pmem/pmem_domain.h"

namespace whale::daemon {
namespace {

enum class Medium : uint8_t { kMemory, kDisk, kOther };

// Where a new file `path` would be stored. Only a file tells whether it is DAX.
Medium MediumAt(const std::string& path) {
  if (pmem::IsDeviceDax(path)) return Medium::kOther;
  const auto file = pmem::CreateTemporary(path);
  if (!file.ok()) return Medium::kOther;
  unlink(file->path.c_str());
  if (pmem::IsInMemory(file->file.get())) return Medium::kMemory;
  return pmem::IsOnDisk(file->file.get()) ? Medium::kDisk : Medium::kOther;
}

absl::Status PoolCannotBePinned(const std::string& path) {
  return absl::FailedPreconditionError(absl::StrCat(
      "the fabric verbs cannot use ", path,
      ": in the domains shm and pmem without DAX, a file on a disk is mapped "
      "through the page cache, which does not notice a NIC's writes. Use "
      "--fabric tcp, or a new pool with --domain disk, on a tmpfs or on DAX"));
}

// A state that cannot be read may be a member's.
bool HasEverJoined(const logstore::Pool& pool) {
  for (uint32_t i = 0; i < pool.shard_limit(); ++i) {
    if (!pool.HasArea(ShardId(i))) continue;
    const auto state = pool.LoadState(ShardId(i));
    if (!state.ok() || state->epoch != Epoch(0) || state->is_learner) {
      return true;
    }
  }
  return false;
}

}  // namespace

bool NewPoolIsInMemory(const std::string& path, const std::string& domain) {
  if (domain == "disk") return true;
  const Medium medium = MediumAt(path);
  return medium == Medium::kMemory ||
         (medium == Medium::kDisk && domain == "auto");
}

absl::Status CheckPoolFitsMemory(uint64_t pool_bytes, bool is_new,
                                 const std::optional<MemoryRoom>& room) {
  if (!room || pool_bytes <= room->bytes + (is_new ? 0 : room->swap_bytes)) {
    return absl::OkStatus();
  }
  return absl::ResourceExhaustedError(absl::StrCat(
      "pools are kept in memory, also in the domain disk: ",
      HumanBytes(pool_bytes), " are needed, and ", room->Text(), "; ",
      room->limit_file.empty() ? "free some memory" : "raise that limit",
      is_new ? ", or give a smaller --pool-bytes" : "; the pool is unchanged"));
}

absl::Status CheckNewPoolCanBePinned(const std::string& path,
                                     const PoolOptions& options) {
  const bool maps_any_file =
      options.domain == "shm" ||
      (options.domain == "pmem" && options.allow_non_dax);
  if (!maps_any_file || MediumAt(path) != Medium::kDisk)
    return absl::OkStatus();
  return PoolCannotBePinned(path);
}

absl::Status CheckPoolCanBePinned(const pmem::PoolFile& file) {
  const auto* const pmem =
      dynamic_cast<const pmem::PmemDomain*>(&file.domain());
  if ((pmem != nullptr && pmem->is_dax()) || !pmem::IsOnDisk(file.fd())) {
    return absl::OkStatus();
  }
  return PoolCannotBePinned(file.path());
}

bool IsBlankPool(const logstore::Pool& pool) {
  return pool.geometry().cluster_uuid == logstore::Uuid{} &&
         !HasEverJoined(pool);
}

absl::Status CheckPoolOwner(const OpenedPool& opened, ServerId server) {
  const ServerId owner = opened.pool->geometry().server;
  if (owner == server) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      opened.file->path(), " is the pool of server ", owner.value(),
      ", not of server ", server.value(), "; check --id and --dir",
      HasEverJoined(*opened.pool)
          ? ""
          : ". It has never held a shard, so if it was made with a wrong --id, "
            "you may delete it"));
}

std::vector<std::string> IgnoredPoolFlags(const OpenedPool& opened,
                                          const PoolOptions& options) {
  const logstore::Geometry& geometry = opened.pool->geometry();
  std::vector<std::string> warnings;
  const auto warn_if =
      [&](bool differs, const std::string& flag, const std::string& wanted,
          const std::string& has,
          const char* cure =
              "The flag applies only to a new pool, in an empty --dir") {
        if (!differs || !options.given.contains(flag)) return;
        warnings.push_back(absl::StrCat("--", flag, " ", wanted,
                                        " is ignored: the existing pool has ",
                                        has, ". ", cure));
      };
  // GrowPool warns of a larger size.
  const uint64_t bytes = logstore::Pool::BytesNeeded(geometry);
  warn_if(options.pool_bytes < bytes, "pool-bytes",
          ExactBytes(options.pool_bytes), HumanBytes(bytes),
          "A pool never shrinks; the other replicas fill a smaller one in an "
          "empty --dir");
  warn_if(options.segment_bytes != geometry.segment_bytes, "segment-bytes",
          ExactBytes(options.segment_bytes),
          ExactBytes(geometry.segment_bytes));
  warn_if(options.ring_slots != geometry.ring_slots, "ring-slots",
          absl::StrCat(options.ring_slots), absl::StrCat(geometry.ring_slots));
  warn_if(options.shards != geometry.shard_count, "shards",
          absl::StrCat(options.shards),
          absl::StrCat("been made for ", geometry.shard_count),
          "It takes the shards that `whale admin split` adds without the flag");
  const std::string domain(opened.file->domain().name());
  warn_if(options.domain != "auto" && options.domain != domain, "domain",
          options.domain, "the domain " + domain);
  warn_if(options.persist != "always" && domain != "disk", "persist",
          options.persist, "the domain " + domain,
          "An interval is only for the domain disk");
  warn_if(options.persist == "always" && domain == "shm", "persist",
          options.persist, "the domain shm",
          "Its data does not survive a power loss");
  return warnings;
}

void CleanUpMemory(const std::string& pool_path) {
  for (const pmem::AbandonedMemory& memory :
       pmem::RemoveAbandonedMemory(pool_path)) {
    Log(memory.is_removed ? LogLevel::kInfo : LogLevel::kWarning,
        memory.is_removed
            ? "removed the memory of a pool that no longer exists"
            : "memory of an earlier pool at this path is still in use; unless "
              "that pool was only moved, or `whale dump --pool` is to save the "
              "keys in it, remove this file",
        {{"memory", memory.path},
         {"bytes", absl::StrCat(memory.bytes)},
         {"pool", memory.pool_path}});
  }
}

}  // namespace whale::daemon
