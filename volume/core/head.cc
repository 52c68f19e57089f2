#include "volume/core/head.h"

#include <cstring>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "common/reserved_keys.h"

namespace whale::volume {
namespace {

constexpr uint64_t kHeadFormat = 1;
constexpr uint64_t kStandbyTag = 0x57b1;
constexpr int kBitsAfterTag = kOwnerBits - 16;

// Contents follow, if there are any.
struct StoredHead {
  uint64_t generation;
  uint64_t format;
  uint64_t writer;
  uint64_t folded;
  uint64_t folded_generation;
};
static_assert(sizeof(StoredHead) + sizeof(Contents) == kLiveVolumeHeadBytes);

}  // namespace

uint64_t NewOwner(uint64_t random, bool is_standby) {
  if (is_standby) {
    return kStandbyTag << kBitsAfterTag | random >> (64 - kBitsAfterTag);
  }
  // The highest bit tells it from kNoOwner and from the tag.
  return (random | uint64_t{1} << 63) >> (64 - kOwnerBits);
}

bool IsStandbyOwner(uint64_t owner) {
  return owner >> kBitsAfterTag == kStandbyTag;
}

std::string EncodeHead(const Head& head) {
  const StoredHead stored{.generation = head.generation,
                          .format = kHeadFormat,
                          .writer = head.writer,
                          .folded = head.folded,
                          .folded_generation = head.folded_generation};
  std::string value(reinterpret_cast<const char*>(&stored), sizeof(stored));
  if (head.contents) {
    value.append(reinterpret_cast<const char*>(&*head.contents),
                 sizeof(Contents));
  }
  return value;
}

absl::StatusOr<Head> DecodeHead(std::string_view value) {
  StoredHead stored{};
  if (value.size() >= sizeof(stored)) {
    std::memcpy(&stored, value.data(), sizeof(stored));
  }
  if (stored.format > kHeadFormat) {
    return absl::UnimplementedError(
        absl::StrCat("the volume has format ", stored.format,
                     ", which a newer release wrote: upgrade this program"));
  }
  const bool is_live = value.size() == kLiveVolumeHeadBytes;
  if (stored.format == 0 || (!is_live && value.size() != sizeof(stored))) {
    return absl::DataLossError("its head is corrupt");
  }
  Head head{.generation = stored.generation,
            .writer = stored.writer,
            .folded = stored.folded,
            .folded_generation = stored.folded_generation};
  if (is_live) {
    std::memcpy(&head.contents.emplace(), value.data() + sizeof(stored),
                sizeof(Contents));
  }
  return head;
}

uint64_t GenerationOf(std::string_view value) {
  uint64_t generation = 0;
  if (value.size() >= sizeof(generation)) {
    std::memcpy(&generation, value.data(), sizeof(generation));
  }
  return generation;
}

}  // namespace whale::volume
