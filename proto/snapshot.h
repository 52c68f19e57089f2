// A snapshot: many keys of one shard as they were at one moment. Clients ask
// for one from cluster version 22 on.
//
// The primary describes the keys by one string of bytes, and sends that in
// pages. A page may end at any byte.
//
//   request   value                argument   lifetime_ms
//   first     names, or a prefix   0          a SnapshotTerms
//   later     none                 the id     the offset of the page
//
//   the value of a reply:     SnapshotPage, bytes
//   all bytes, for names:     for each name, an entry as in a bundle's reply
//   all bytes, for a prefix:  a name for each key that has it, in any order
//
// A later request may grant a buffer, as a get does. An offset past the end
// drops the snapshot, and so does the last page.
//
// kNotFound for the first request: only gets can tell what one of the keys has,
// or why the shard has no such key. For a later one: the snapshot is gone, with
// its connection or epoch, or because its client was silent. kMoved: a split
// has changed the shard's keys since the client's map.
//
// Thread-safety: pure functions.
#ifndef WHALE_PROTO_SNAPSHOT_H_
#define WHALE_PROTO_SNAPSHOT_H_

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "common/check.h"
#include "common/units.h"

namespace whale::wire {

// In Request::flags of the first request, perhaps with kWithReserved.
inline constexpr uint8_t kOfPrefix = 32;

// The primary looks up all names in one turn.
inline constexpr size_t kMaxSnapshotNames = 1 << 17;
// Of their values together.
inline constexpr uint64_t kMaxSnapshotValueBytes = 64 << 20;
inline constexpr size_t kMaxSnapshotPageBytes = 1 << 20;

struct SnapshotTerms {
  uint32_t shards;           // in the client's map
  uint32_t max_value_bytes;  // together; at most kMaxSnapshotValueBytes count
};

struct SnapshotPage {
  // 0: no page follows. If bytes are left then, the values exceed their limit.
  uint64_t id;
  // After this page. For a prefix, it is a lower bound that is 0 only at the
  // end.
  uint64_t rest_bytes;
  uint64_t shard;
};
static_assert(sizeof(SnapshotPage) == 24);

// A name is a uint16_t with the key's length, and then the key. With this bit
// in the length, it asks only for the value's head (proto/get_bundle.h).
inline constexpr uint16_t kNameWantsHead = 1 << 15;

inline void AppendName(std::string_view key, bool wants_head,
                       std::string* names) {
  WHALE_DCHECK(key.size() < kNameWantsHead);
  const size_t length = key.size() | (wants_head ? kNameWantsHead : 0);
  names->push_back(static_cast<char>(length));
  names->push_back(static_cast<char>(length >> 8));
  names->append(key);
}

struct Name {
  std::string_view key;  // empty: there was no complete and valid name
  bool wants_head = false;
};

// Removes the first name, unless the result is empty.
inline Name TakeName(std::string_view* names) {
  uint16_t length = 0;
  if (names->size() < sizeof(length)) return {};
  std::memcpy(&length, names->data(), sizeof(length));
  const size_t bytes = length & (kNameWantsHead - 1);
  if (bytes == 0 || bytes > kMaxKeyBytes ||
      bytes > names->size() - sizeof(length)) {
    return {};
  }
  const std::string_view key(names->data() + sizeof(length), bytes);
  names->remove_prefix(sizeof(length) + bytes);
  return {key, (length & kNameWantsHead) != 0};
}

}  // namespace whale::wire

#endif  // WHALE_PROTO_SNAPSHOT_H_
