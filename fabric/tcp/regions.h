// Memory registered with a tcp fabric, and what its peers may do with it.
//
// Nothing is pinned or mapped: the owner's worker copies for its peers, and
// asks here before each copy.
//
// Thread-safety: none. Ownership: the caller keeps the memory.
#ifndef WHALE_FABRIC_TCP_REGIONS_H_
#define WHALE_FABRIC_TCP_REGIONS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "fabric/fabric.h"
#include "fabric/stream_slots.h"

namespace whale::fabric::tcp {

class Regions {
 public:
  // Errors: kInvalidArgument (no memory).
  absl::StatusOr<RegionId> Register(const Memory& memory, const Access& access);
  // See ClientEnd.
  RegionId RegisterString(std::string* target, uint64_t max_bytes);
  bool IsString(uint64_t key) const;
  void Deregister(RegionId id);
  Grant MakeGrant(RegionId id, uint64_t offset_bytes,
                  uint64_t length_bytes) const;
  // Returns one without memory if there is no such region.
  StreamRegion ForStream(RegionId id) const;

  // Returns true if all of it is registered, for whatever access.
  bool Covers(const void* data, uint64_t length_bytes) const;

  // A peer's request for a range.
  struct Request {
    uint64_t key = 0;
    uint64_t address = 0;
    uint64_t length_bytes = 0;
    bool Access::*right = nullptr;
    bool both_trust = false;  // both ends of the connection (Fabric::TrustPeer)
    uint64_t used_bytes = 0;  // a string grows only over so much of the range
  };
  // Returns the memory, or null if the peer has no right to it.
  std::byte* Find(const Request& request) const;

 private:
  struct Region {
    RegionId id;
    std::byte* base = nullptr;
    uint64_t length_bytes = 0;
    Access access;
    uint64_t key = 0;  // 0: for local use only
    bool is_pool = false;
    std::string* string = nullptr;  // instead of `base`
  };

  const Region* FindByKey(uint64_t key) const;

  std::vector<Region> regions_;
  uint64_t next_id_ = 1;
  // Where the last searches ended: most go to the same place again.
  mutable size_t last_local_ = 0, last_remote_ = 0;
};

}  // namespace whale::fabric::tcp

#endif  // WHALE_FABRIC_TCP_REGIONS_H_
