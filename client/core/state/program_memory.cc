#include "client/core/state/program_memory.h"

#include <iterator>

#include "absl/strings/str_cat.h"
#include "common/status_macros.h"

namespace whale::client {
namespace {

// Says it in the terms of whale::Memory; the fabric checks the descriptor.
absl::Status CheckForSharedMemory(const fabric::Memory& memory) {
  if (memory.fd < 0 || memory.fd_offset < fabric::kGuardBytes) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the fabric shm needs memory in a memfd that is sealed with "
        "F_SEAL_SHRINK, after its first ",
        fabric::kGuardBytes, " bytes; give fd and fd_offset"));
  }
  const uint64_t skipped_bytes = memory.fd_offset - fabric::kGuardBytes;
  if (skipped_bytes > fabric::kMaxUntrustedBytes ||
      memory.length_bytes > fabric::kMaxUntrustedBytes - skipped_bytes) {
    return absl::InvalidArgumentError(
        "the fabric shm takes only the first GiB of a memfd; use several "
        "memfds, or a cluster on the fabric tcp or verbs");
  }
  return absl::OkStatus();
}

}  // namespace

ProgramMemory::~ProgramMemory() {
  for (const auto& [address, region] : regions_) fabric_->Deregister(region.id);
}

absl::Status ProgramMemory::Register(const fabric::Memory& memory) {
  const auto begin = reinterpret_cast<uintptr_t>(memory.base);
  if (begin == 0 || memory.length_bytes == 0 ||
      memory.length_bytes > UINTPTR_MAX - begin) {
    return absl::InvalidArgumentError(
        "the memory to register is empty or has no valid address");
  }
  const auto after = regions_.lower_bound(begin + memory.length_bytes);
  if (after != regions_.begin()) {
    const auto& [address, region] = *std::prev(after);
    if (address + region.length_bytes > begin) {
      return absl::InvalidArgumentError(
          "the memory overlaps memory that is registered; unregister that "
          "first");
    }
  }
  fabric::Memory shared = memory;
  if (fabric_->name() == "shm") {
    WHALE_RETURN_IF_ERROR(CheckForSharedMemory(memory));
  } else {
    shared.fd = -1;  // a plain file would count as a pool
  }
  WHALE_ASSIGN_OR_RETURN(
      const fabric::RegionId id,
      fabric_->Register(shared, {.remote_read = true, .is_read_only = true}));
  regions_[begin] = {.id = id, .length_bytes = memory.length_bytes};
  return absl::OkStatus();
}

absl::Status ProgramMemory::Unregister(const void* data) {
  const auto found = regions_.find(reinterpret_cast<uintptr_t>(data));
  if (found == regions_.end()) {
    return absl::NotFoundError("no registered memory begins at this address");
  }
  if (found->second.pieces > 0) {
    return absl::FailedPreconditionError(
        "a put from this memory is in flight; poll until it is done");
  }
  fabric_->Deregister(found->second.id);
  regions_.erase(found);
  return absl::OkStatus();
}

ProgramMemory::Piece ProgramMemory::Find(std::string_view part) {
  const auto begin = reinterpret_cast<uintptr_t>(part.data());
  const auto after = regions_.upper_bound(begin);
  if (after == regions_.begin()) return {};
  auto& [address, region] = *std::prev(after);
  if (begin - address + part.size() > region.length_bytes) return {};
  return {&region, begin - address, part.size()};
}

std::vector<ProgramMemory::Piece> ProgramMemory::Split(
    std::span<const std::string_view> parts, std::string* copied) {
  std::vector<Piece> pieces;
  pieces.reserve(parts.size());
  for (const std::string_view part : parts) {
    if (part.empty()) continue;
    Piece piece = Find(part);
    if (piece.region == nullptr) {
      piece = {nullptr, copied->size(), part.size()};
      copied->append(part);
    }
    if (!pieces.empty() && pieces.back().region == piece.region &&
        pieces.back().offset + pieces.back().length_bytes == piece.offset) {
      pieces.back().length_bytes += piece.length_bytes;
      continue;
    }
    if (piece.region != nullptr) ++piece.region->pieces;
    pieces.push_back(piece);
  }
  return pieces;
}

void ProgramMemory::Release(std::span<const Piece> pieces) {
  for (const Piece& piece : pieces) {
    if (piece.region != nullptr) --piece.region->pieces;
  }
}

wire::BufferGrant ProgramMemory::MakeGrant(const Piece& piece) const {
  const fabric::Grant grant =
      fabric_->MakeGrant(piece.region->id, piece.offset, piece.length_bytes);
  return {grant.key, grant.address, grant.length_bytes};
}

}  // namespace whale::client
