// The value of a kBatch request: conditions, puts and deletes of one shard,
// which take effect together or not at all.
//
// Each entry is a BatchEntry, then its key, then its value. A key is written at
// most once. A batch without writes has request number 0 and needs no session.
//
// The reply's `version` is the LSN of the batch's head. The writes follow it in
// the log in their order, and each has its own LSN as its version. With
// kCompareFailed, `version` is the index of the first failed condition.
//
// From cluster version 22 on, a batch with the flag kInOrder is a sequence. It
// has only puts and increments, and may repeat keys. The primary carries them
// out in their order, and stops at an increment that it cannot do or whose sum
// does not fit into the reply. The reply has a varint for the number of entries
// that have taken effect, and then the sum of each of their increments.
// kCompareFailed: the first entry has stopped it.
//
// Thread-safety: pure functions.
#ifndef WHALE_PROTO_BATCH_H_
#define WHALE_PROTO_BATCH_H_

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "common/units.h"

namespace whale::wire {

enum class EntryKind : uint8_t {
  kIfVersion = 1,      // argument: the key's version; 0: it is absent
  kIfAbsentSince = 2,  // argument: a commit watermark
  kPut = 3,            // argument: as Request::lifetime_ms
  kDelete = 4,
  kIncrement = 5,  // argument: the number to add; the key keeps its TTL
};

// In Request::flags of a kBatch. In other writes, this bit is kReturnOld, which
// also means that the reply is stored with the record.
inline constexpr uint8_t kInOrder = 128;
// Sessions keep the reply for retries, as they keep an old value.
inline constexpr size_t kMaxSequenceReplyBytes = kMaxOldValueBytes;

// Each sum in the reply is this varint, which is short for small negative
// numbers too.
constexpr uint64_t ZigzagOf(int64_t sum) {
  const uint64_t doubled = static_cast<uint64_t>(sum) << 1;
  return sum < 0 ? ~doubled : doubled;
}
constexpr int64_t SumOfZigzag(uint64_t zigzag) {
  return static_cast<int64_t>((zigzag & 1) != 0 ? ~(zigzag >> 1) : zigzag >> 1);
}

struct BatchEntry {
  EntryKind kind;
  uint8_t flags;  // puts: kKeepLifetime and kTypedValue of proto/wire.h
  uint16_t key_bytes;
  uint32_t value_bytes;  // puts; else 0
  uint64_t argument;
};
static_assert(sizeof(BatchEntry) == 16);

// A batch and each of its entries count with kBatchOverheadBytes. So the limit
// holds for the request and for the log.
inline constexpr size_t kMaxBatchBytes = kMaxValueBytes;
inline constexpr size_t kBatchOverheadBytes = 64;

constexpr bool IsCondition(EntryKind kind) {
  return kind == EntryKind::kIfVersion || kind == EntryKind::kIfAbsentSince;
}

// Sets the lengths of `entry`. REQUIRES: they fit into its fields.
inline void AppendEntry(BatchEntry entry, std::string_view key,
                        std::string_view value, std::string* batch) {
  entry.key_bytes = static_cast<uint16_t>(key.size());
  entry.value_bytes = static_cast<uint32_t>(value.size());
  batch->append(reinterpret_cast<const char*>(&entry), sizeof(entry));
  batch->append(key);
  batch->append(value);
}

// Calls `visit(entry, key, value)` for each entry. Returns false as soon as the
// batch turns out to be malformed or above its limits.
template <typename Visitor>
bool ForEachEntry(std::string_view batch, const Visitor& visit) {
  size_t counted_bytes = kBatchOverheadBytes;
  while (!batch.empty()) {
    BatchEntry entry{};
    if (batch.size() < sizeof(entry)) return false;
    std::memcpy(&entry, batch.data(), sizeof(entry));
    batch.remove_prefix(sizeof(entry));
    const size_t bytes = size_t{entry.key_bytes} + entry.value_bytes;
    counted_bytes += kBatchOverheadBytes + bytes;
    const bool is_bare =
        (IsCondition(entry.kind) || entry.kind == EntryKind::kDelete ||
         entry.kind == EntryKind::kIncrement) &&
        entry.value_bytes == 0 && entry.flags == 0;
    if ((entry.kind != EntryKind::kPut && !is_bare) || entry.key_bytes == 0 ||
        entry.key_bytes > kMaxKeyBytes || bytes > batch.size() ||
        counted_bytes > kMaxBatchBytes) {
      return false;
    }
    visit(entry, batch.substr(0, entry.key_bytes),
          batch.substr(entry.key_bytes, entry.value_bytes));
    batch.remove_prefix(bytes);
  }
  return true;
}

}  // namespace whale::wire

#endif  // WHALE_PROTO_BATCH_H_
