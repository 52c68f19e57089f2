// Memory of the program that servers may read, and values that lie in it.
//
// Thread-safety: none. Ownership: the fabric outlives this; the memory is the
// program's.
#ifndef WHALE_CLIENT_CORE_STATE_PROGRAM_MEMORY_H_
#define WHALE_CLIENT_CORE_STATE_PROGRAM_MEMORY_H_

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "fabric/fabric.h"
#include "proto/wire.h"

namespace whale::client {

class ProgramMemory {
 public:
  struct Region {
    fabric::RegionId id;
    uint64_t length_bytes = 0;
    uint64_t pieces = 0;  // that Split has returned and Release has not got
  };
  struct Piece {
    Region* region = nullptr;  // nullptr: a part of the copied bytes
    uint64_t offset = 0;
    uint64_t length_bytes = 0;
  };

  explicit ProgramMemory(fabric::Fabric* fabric) : fabric_(fabric) {}
  ~ProgramMemory();
  ProgramMemory(const ProgramMemory&) = delete;
  ProgramMemory& operator=(const ProgramMemory&) = delete;

  // Errors: as those of whale::Client.
  absl::Status Register(const fabric::Memory& memory);
  absl::Status Unregister(const void* data);

  // Describes a value by pieces that are not empty, and merges neighbours.
  // Appends the parts that are not in registered memory to `copied`.
  std::vector<Piece> Split(std::span<const std::string_view> parts,
                           std::string* copied);
  static void Release(std::span<const Piece> pieces);
  // REQUIRES: the piece has a region.
  wire::BufferGrant MakeGrant(const Piece& piece) const;

 private:
  // The piece has no region if none contains all of `part`.
  Piece Find(std::string_view part);

  fabric::Fabric* const fabric_;
  std::map<uintptr_t, Region> regions_;  // by address
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_STATE_PROGRAM_MEMORY_H_
