// The keys of a volume, and the sizes of their values
// (volume/README.md).
#ifndef WHALE_VOLUME_CORE_LAYOUT_H_
#define WHALE_VOLUME_CORE_LAYOUT_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace whale::volume {

inline constexpr uint64_t kMaxVolumeBytes = uint64_t{1} << 40;

struct PageName {
  uint64_t born;
  uint64_t number;
};

// Only tests change the sizes, to reach the limits soon. `slots` and
// `page_bytes` are part of the stored format.
struct Layout {
  std::string name;
  uint64_t slots = 4096;
  uint64_t page_bytes = 4096;
  uint64_t record_bytes = 256 << 10;   // of the data and the table of a record
  uint64_t short_slot_bytes = 1024;    // longer slots are shortened when folded
  uint64_t unfolded_bytes = 32 << 20;  // from which writers wait
  // From so many pages on, a listing is cheaper than a get of each.
  uint64_t min_listed_pages = 1024;
  // Must fit into half of the slots, so that the ring always has a transaction
  // that can be folded before it is full.
  uint64_t transaction_bytes = uint64_t{500} << 20;

  // The last folded record keeps its slot, because the next one's link is
  // compared with it.
  uint64_t max_unfolded_records() const { return slots - 1; }

  std::string HeadKey() const;
  // See standby.h.
  std::string BeatKey() const;
  // Of the slot that record `number` uses.
  std::string SlotKey(uint64_t number) const;
  // `born`: see Contents.
  std::string PageKey(uint64_t born, uint64_t page) const;
  // Of the pages of all volumes that have had this name.
  std::string PagesPrefix() const;
  // Returns nullopt if this is no key of a page.
  std::optional<PageName> ParsePageKey(std::string_view key) const;
};

// kInvalidArgument says what a name must be.
absl::Status CheckName(std::string_view name);

// The first 256 slots of each volume begin with this. They outlast the loss of
// a head, so they name all volumes.
std::string FirstSlotsPrefix();
// REQUIRES: `key` begins with FirstSlotsPrefix().
std::string_view NameInSlotKey(std::string_view key);

}  // namespace whale::volume

#endif  // WHALE_VOLUME_CORE_LAYOUT_H_
