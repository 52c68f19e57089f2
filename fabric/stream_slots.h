// The owner's account of an append stream, the same for all providers: which
// slots are filled, taken and free.
//
// Thread-safety: none.
#ifndef WHALE_FABRIC_STREAM_SLOTS_H_
#define WHALE_FABRIC_STREAM_SLOTS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/ring_queue.h"
#include "fabric/fabric.h"

namespace whale::fabric {

// One grant and one flush cover a stream on every provider.
inline constexpr uint64_t kMaxStreamBytes = uint64_t{1} << 30;

// Why AcceptSender rejects a peer.
inline constexpr std::string_view kNoSuchStream = "the stream is not open";
inline constexpr std::string_view kSenderNotTrusted =
    "only trusted peers may append to a stream";

// A region, as far as a stream cares.
struct StreamRegion {
  std::byte* base = nullptr;  // null: there is no such region
  uint64_t length_bytes = 0;
  Access access;
};

class StreamSlots {
 public:
  // The arguments are those of Fabric::OpenStream. Errors: kInvalidArgument.
  static absl::StatusOr<StreamSlots> Create(const StreamRegion& region,
                                            uint64_t offset_bytes,
                                            uint64_t length_bytes,
                                            uint32_t slot_bytes);

  uint64_t length_bytes() const { return length_bytes_; }
  uint32_t slot_bytes() const { return slot_bytes_; }
  std::byte* At(uint64_t position) const {
    return base_ + position % length_bytes_;
  }
  bool Fits(uint32_t append_bytes) const {
    return append_bytes > 0 && append_bytes <= slot_bytes_;
  }
  // Returns true if this is the whole stream, as a flush of appends names it.
  bool IsWhole(const std::byte* memory, uint64_t length_bytes) const {
    return memory == base_ && length_bytes == length_bytes_;
  }
  // Visits the memory of the positions [begin, end), in at most two parts.
  void ForEachPart(
      uint64_t begin, uint64_t end,
      absl::FunctionRef<void(const std::byte*, size_t)> visit) const;

  // Senders may write up to this position.
  uint64_t limit() const { return released_ + length_bytes_; }
  // For providers whose owner places the appends. Returns the position of the
  // next slot of `bytes`, or nothing while the stream is full. Voids the rest
  // of the ring if the slot does not fit there.
  std::optional<uint64_t> Claim(uint32_t bytes);
  void Fill(const Filled& slot) { filled_.push_back(slot); }
  void Void(uint64_t position, uint32_t bytes) {
    Fill({.position = position, .slot_bytes = bytes});
  }

  // As Fabric::TakeFilled and Fabric::ReleaseSlots. Release may raise limit().
  size_t Take(std::span<Filled> slots);
  void Release(uint64_t end);

 private:
  StreamSlots(std::byte* base, uint64_t length_bytes, uint32_t slot_bytes)
      : base_(base), length_bytes_(length_bytes), slot_bytes_(slot_bytes) {}
  void MarkTaken(const Filled& slot);

  std::byte* base_;
  uint64_t length_bytes_;
  uint32_t slot_bytes_;
  uint64_t claimed_ = 0;
  uint64_t taken_ = 0;     // all slots before it are taken
  uint64_t released_ = 0;  // and before it, free
  RingQueue<Filled> filled_;
  std::map<uint64_t, uint64_t> taken_ahead_;  // runs after a gap: begin, end
};

}  // namespace whale::fabric

#endif  // WHALE_FABRIC_STREAM_SLOTS_H_
