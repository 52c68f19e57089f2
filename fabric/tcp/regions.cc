#include "fabric/tcp/regions.h"

#include <sys/random.h>

#include <algorithm>

#include "common/check.h"
#include "fabric/shm/mapping.h"

namespace whale::fabric::tcp {
namespace {

// A key is chance alone, so that nobody guesses one, and an old one fits no new
// region.
uint64_t MakeRegionKey() {
  uint64_t key = 0;
  WHALE_CHECK_MSG(getrandom(&key, sizeof(key), 0) == sizeof(key),
                  "the kernel always has random bytes");
  return key | 1;  // 0 stands for none
}

}  // namespace

absl::StatusOr<RegionId> Regions::Register(const Memory& memory,
                                           const Access& access) {
  if (memory.base == nullptr || memory.length_bytes == 0) {
    return absl::InvalidArgumentError("tcp: register: no memory given");
  }
  Region region{.id = RegionId{next_id_++},
                .base = memory.base,
                .length_bytes = memory.length_bytes,
                .access = access};
  if (access.remote_read || access.remote_write) {
    region.key = MakeRegionKey();
    region.is_pool = access.is_volatile ||
                     (memory.fd >= 0 && !shm::IsSealedMemory(memory.fd));
  }
  regions_.push_back(region);
  return region.id;
}

RegionId Regions::RegisterString(std::string* target, uint64_t max_bytes) {
  regions_.push_back({.id = RegionId{next_id_++},
                      .length_bytes = max_bytes,
                      .access = {.remote_write = true},
                      .key = MakeRegionKey(),
                      .string = target});
  return regions_.back().id;
}

bool Regions::IsString(uint64_t key) const {
  const Region* const region = FindByKey(key);
  return region != nullptr && region->string != nullptr;
}

void Regions::Deregister(RegionId id) {
  std::erase_if(regions_, [&](const Region& r) { return r.id == id; });
}

Grant Regions::MakeGrant(RegionId id, uint64_t offset_bytes,
                         uint64_t length_bytes) const {
  const auto region = std::ranges::find(regions_, id, &Region::id);
  WHALE_CHECK_MSG(region != regions_.end() && region->key != 0,
                  "grants are made of registered memory with rights for peers");
  WHALE_CHECK(offset_bytes <= region->length_bytes &&
              length_bytes <= region->length_bytes - offset_bytes);
  return {.key = region->key,
          .address = offset_bytes,
          .length_bytes = length_bytes};
}

StreamRegion Regions::ForStream(RegionId id) const {
  const auto region = std::ranges::find(regions_, id, &Region::id);
  if (region == regions_.end()) return {};
  return {region->base, region->length_bytes, region->access};
}

bool Regions::Covers(const void* data, uint64_t length_bytes) const {
  const auto covers = [&](const Region& region) {
    const auto begin = reinterpret_cast<uintptr_t>(region.base);
    const auto from = reinterpret_cast<uintptr_t>(data);
    return region.string == nullptr && from >= begin &&
           from - begin <= region.length_bytes &&
           length_bytes <= region.length_bytes - (from - begin);
  };
  if (last_local_ < regions_.size() && covers(regions_[last_local_])) {
    return true;
  }
  const auto found = std::ranges::find_if(regions_, covers);
  if (found == regions_.end()) return false;
  last_local_ = static_cast<size_t>(found - regions_.begin());
  return true;
}

inline const Regions::Region* Regions::FindByKey(uint64_t key) const {
  if (last_remote_ >= regions_.size() || regions_[last_remote_].key != key) {
    const auto found = std::ranges::find(regions_, key, &Region::key);
    if (found == regions_.end()) return nullptr;
    last_remote_ = static_cast<size_t>(found - regions_.begin());
  }
  return &regions_[last_remote_];
}

std::byte* Regions::Find(const Request& request) const {
  const Region* const found = FindByKey(request.key);
  if (found == nullptr) return nullptr;
  const Region& region = *found;
  const bool is_within =
      request.address <= region.length_bytes &&
      request.length_bytes <= region.length_bytes - request.address;
  if (request.key == 0 || !is_within || !(region.access.*request.right) ||
      (region.is_pool && !request.both_trust)) {
    return nullptr;
  }
  if (region.string == nullptr) return region.base + request.address;
  // New bytes are zeroed. In steps, they are still cached when the data comes.
  region.string->reserve(request.address + request.length_bytes);
  const uint64_t end =
      request.address + std::min(request.used_bytes, request.length_bytes);
  if (region.string->size() < end) region.string->resize(end);
  return reinterpret_cast<std::byte*>(region.string->data()) + request.address;
}

}  // namespace whale::fabric::tcp
