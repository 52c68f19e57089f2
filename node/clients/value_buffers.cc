#include "node/clients/value_buffers.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/check.h"
#include "common/status_macros.h"
#include "common/units.h"

namespace whale::node {
namespace {

constexpr uint64_t kGranuleBytes = 4 * kKiB;
constexpr uint64_t kClientsThatFillAll = 4;

}  // namespace

absl::StatusOr<std::unique_ptr<ValueBuffers>> ValueBuffers::Create(
    fabric::Fabric* fabric, uint64_t most_bytes, uint64_t largest_bytes) {
  const uint64_t largest = RoundUp(largest_bytes, kGranuleBytes);
  const uint64_t most = std::max(RoundUp(most_bytes, kGranuleBytes), largest);
  WHALE_ASSIGN_OR_RETURN(
      fabric::SharedMemory memory,
      fabric::SharedMemory::CreatePrivate(most + kGranuleBytes));
  std::unique_ptr<ValueBuffers> buffers(
      new ValueBuffers(fabric, std::move(memory),
                       std::max(most / kClientsThatFillAll, largest)));
  WHALE_ASSIGN_OR_RETURN(
      buffers->region_,
      fabric->Register(buffers->memory_.memory(),
                       {.clients = fabric::ClientUse::kOnly}));
  return buffers;
}

ValueBuffers::ValueBuffers(fabric::Fabric* fabric, fabric::SharedMemory memory,
                           uint64_t most_per_client_bytes)
    : fabric_(fabric),
      memory_(std::move(memory)),
      most_per_client_bytes_(most_per_client_bytes),
      ranges_(memory_.size() - kGranuleBytes) {}

ValueBuffers::~ValueBuffers() {
  WHALE_CHECK(taken_bytes_.empty());
  if (region_.value != 0) fabric_->Deregister(region_);
}

uint64_t ValueBuffers::TakenBy(fabric::ConnectionId client) const {
  const auto found = taken_bytes_.find(client);
  return found == taken_bytes_.end() ? 0 : found->second;
}

bool ValueBuffers::MayTake(fabric::ConnectionId client,
                           uint64_t length_bytes) const {
  return TakenBy(client) + RoundUp(length_bytes, kGranuleBytes) <=
         most_per_client_bytes_;
}

std::shared_ptr<std::byte> ValueBuffers::Take(fabric::ConnectionId client,
                                              uint64_t length_bytes) {
  if (!MayTake(client, length_bytes)) return nullptr;
  const uint64_t length = RoundUp(length_bytes, kGranuleBytes);
  const std::optional<uint64_t> offset = ranges_.Take(length);
  if (!offset) return nullptr;
  taken_bytes_[client] += length;
  all_taken_bytes_ += length;
  return {memory_.data() + *offset,
          [this, client, offset = *offset, length](std::byte*) {
            GiveBack(client, offset, length);
          }};
}

std::shared_ptr<std::byte> ValueBuffers::scratch() const {
  // Owned by nobody: it is always there.
  return {std::shared_ptr<void>(),
          memory_.data() + memory_.size() - kGranuleBytes};
}

void ValueBuffers::GiveBack(fabric::ConnectionId client, uint64_t offset,
                            uint64_t length_bytes) {
  ranges_.Free(offset, length_bytes);
  const auto taken = taken_bytes_.find(client);
  taken->second -= length_bytes;
  all_taken_bytes_ -= length_bytes;
  if (taken->second == 0) taken_bytes_.erase(taken);
}

}  // namespace whale::node
