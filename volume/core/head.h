// The head of a volume: who may write, and how far the pages are.
#ifndef WHALE_VOLUME_CORE_HEAD_H_
#define WHALE_VOLUME_CORE_HEAD_H_

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace whale::volume {

using VolumeId = std::array<char, 16>;

// What a name stands for, from its creation until it is deleted or replaced.
struct Contents {
  // The generation that has created it. The keys of its pages have this number,
  // so no late write to an earlier volume of the name can reach them.
  uint64_t born = 0;
  uint64_t bytes = 0;
  // Store::loss_mark when it was known to be intact.
  uint64_t loss_mark = 0;
  VolumeId id{};
};

struct Head {
  uint64_t generation = 0;
  // Its owner, then random bits. Tells a writer its own head after a timeout.
  uint64_t writer = 0;
  uint64_t folded = 0;  // the pages have all records up to this number
  uint64_t folded_generation = 0;    // no later record has a lower one
  std::optional<Contents> contents;  // none: the name has no volume
};

// An owner is one run of a command, which may open its volume many times.
inline constexpr int kOwnerBits = 44;
// Of a volume that nobody has opened since it was imported or created.
inline constexpr uint64_t kNoOwner = 0;

constexpr uint64_t OwnerOf(const Head& head) {
  return head.writer >> (64 - kOwnerBits);
}
// These take their other bits from `random`.
constexpr uint64_t WriterOf(uint64_t owner, uint64_t random) {
  return owner << (64 - kOwnerBits) | random >> kOwnerBits;
}
uint64_t NewOwner(uint64_t random, bool is_standby);
// Whether the owner runs with --standby. Such owners begin with a tag.
bool IsStandbyOwner(uint64_t owner);

std::string EncodeHead(const Head& head);
// kDataLoss: these bytes are no head. kUnimplemented: a newer release wrote it.
absl::StatusOr<Head> DecodeHead(std::string_view value);

// The first word of each key of a volume. 0 if the value is too short.
uint64_t GenerationOf(std::string_view value);

}  // namespace whale::volume

#endif  // WHALE_VOLUME_CORE_HEAD_H_
