#include "logstore/log.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>

#include "common/check.h"
#include "common/crc32c_inline.h"
#include "common/inline.h"
#include "common/prefetch.h"

namespace whale::logstore {
namespace {

// A header as the words that lie in the log. Made of its fields, it would be
// stored in pieces and read again as a whole, which waits for all stores before
// it, those of earlier records into the log too.
using HeaderWords = std::array<uint64_t, sizeof(RecordHeader) / 8>;

inline HeaderWords WordsOf(ShardId shard, Lsn lsn, const RecordFields& fields,
                           uint64_t key_bytes, uint64_t value_bytes) {
  static_assert(std::endian::native == std::endian::little);
  return {uint64_t{MagicOf(shard)} << 32 | fields.expiry >> 32 << 40 |
              uint64_t{static_cast<uint8_t>(fields.type)} << 48 |
              uint64_t{fields.flags} << 56,
          (fields.epoch.value() & UINT32_MAX) | key_bytes << 32 |
              uint64_t{fields.unsettled} << 48,
          value_bytes | fields.expiry << 32,
          lsn.value(),
          fields.session.value(),
          fields.request.value()};
}

// With a checksum of 0; returns that of the words.
[[gnu::always_inline]] inline uint32_t StoreHeader(std::byte* record,
                                                   const HeaderWords& header) {
#pragma GCC unroll 6
  for (size_t i = 0; i < header.size(); ++i) {
    std::memcpy(record + 8 * i, &header[i], 8);
  }
  // Each load is within one of these stores.
  const uint32_t crc = InlineExtendCrc32c(0, record + 4, 4);
  return InlineExtendCrc32c(crc, record + 8, sizeof(header) - 8);
}

// How far ahead of the log's end memory is fetched: a few small records.
constexpr size_t kFetchAheadBytes = 1024;

// Zeros behind the value: replicas compare byte by byte.
void ZeroPadding(std::byte* record, uint64_t used_bytes) {
  std::memset(record + used_bytes, 0,
              RoundUp(used_bytes, kRecordAlignment) - used_bytes);
}

}  // namespace

Log::Log(Pool* pool, ShardId shard)
    : pool_(pool),
      shard_(shard),
      segments_(shard, pool->geometry().segment_bytes),
      end_(begin()) {
  for (const SegmentInfo& segment : pool->Segments(shard)) {
    segments_.Add(segment.number, pool->SlotBase(segment.slot));
  }
}

bool Log::AddSegment(uint64_t number) {
  if (HasSegment(number)) return true;
  if (pool_->free_slots(shard_) <= kCleanerSlots) return false;
  const absl::StatusOr<uint32_t> slot = pool_->AllocateSegment(shard_, number);
  if (!slot.ok()) return false;
  segments_.Add(number, pool_->SlotBase(*slot));
  return true;
}

std::vector<SegmentInfo> Log::RaiseFloor(uint64_t floor) {
  WHALE_CHECK(floor >= floor_);
  floor_ = floor;
  std::vector<SegmentInfo> settled;
  for (const SegmentInfo& segment : pool_->Segments(shard_)) {
    if (segment.number >= floor || !HasSegment(segment.number)) continue;
    segments_.Remove(segment.number);
    settled.push_back(segment);
  }
  end_ = std::max(end_, begin());
  return settled;
}

void Log::FreeSegmentsAfter(Lsn end) {
  while (segments_.Last() > SegmentOf(end)) {
    const uint64_t last = segments_.Last();
    segments_.Remove(last);
    pool_->FreeSegment(shard_, last);
  }
}

void Log::EnterNextSegment(Epoch epoch) {
  const uint64_t next = SegmentOf(end_) + 1;
  WHALE_CHECK(HasSegment(next));
  const uint64_t rest = segment_bytes() - segments_.OffsetIn(end_);
  if (rest >= sizeof(RecordHeader)) WritePad(end_, epoch, rest);
  end_ = SegmentStart(next);
}

Lsn Log::Reserve(uint64_t key_bytes, uint64_t value_bytes) {
  const uint64_t bytes = RecordBytes(key_bytes, value_bytes);
  WHALE_CHECK(Fits(bytes));
  const Lsn lsn = end_;
  end_ += bytes;
  return lsn;
}

void Log::WriteParts(Lsn lsn, const RecordFields& fields, std::string_view key,
                     std::span<const std::string_view> value) {
  size_t value_bytes = value[0].size();
  for (const std::string_view part : value.subspan(1)) {
    value_bytes += part.size();
  }
  WHALE_DCHECK(RecordBytes(key.size(), value_bytes) <= kMaxRecordBytes);
  std::byte* record = At(lsn);
  uint32_t checksum = StoreHeader(
      record, WordsOf(shard_, lsn, fields, key.size(), value_bytes));
  PrefetchForWrite(record + kFetchAheadBytes,
                   RecordBytes(key.size(), value_bytes));
  std::byte* to = record + sizeof(RecordHeader);
  checksum = CopyAndExtendCrc32c(checksum, to, key.data(), key.size());
  to += key.size();
  for (const std::string_view part : value) {
    checksum = CopyAndExtendCrc32c(checksum, to, part.data(), part.size());
    to += part.size();
  }
  ZeroPadding(record, sizeof(RecordHeader) + key.size() + value_bytes);
  std::memcpy(record, &checksum, sizeof(checksum));
}

WHALE_INLINE const RecordHeader* Log::TryAppend(const RecordFields& fields,
                                                std::string_view key,
                                                std::string_view value) {
  const uint64_t bytes = RecordBytes(key.size(), value.size());
  if (!Fits(bytes)) return nullptr;
  std::byte* const record = At(end_);
  // The padding first: it is a part of these bytes.
  std::memset(record + bytes - kRecordAlignment, 0, kRecordAlignment);
  uint32_t checksum = StoreHeader(
      record, WordsOf(shard_, end_, fields, key.size(), value.size()));
  end_ += bytes;
  PrefetchForWrite(record + kFetchAheadBytes, bytes);
  std::byte* const to = record + sizeof(RecordHeader);
  checksum = InlineCopyAndExtendCrc32c(checksum, to, key.data(), key.size());
  checksum = InlineCopyAndExtendCrc32c(checksum, to + key.size(), value.data(),
                                       value.size());
  std::memcpy(record, &checksum, sizeof(checksum));
  return reinterpret_cast<const RecordHeader*>(record);
}

void Log::WritePad(Lsn lsn, Epoch epoch, uint64_t record_bytes) {
  WHALE_CHECK(record_bytes >= sizeof(RecordHeader) &&
              record_bytes % kRecordAlignment == 0);
  const uint32_t checksum = StoreHeader(
      At(lsn), WordsOf(shard_, lsn, {.type = RecordType::kPad, .epoch = epoch},
                       0, record_bytes - sizeof(RecordHeader)));
  std::memcpy(At(lsn), &checksum, sizeof(checksum));
}

std::string_view Log::KeyAt(Lsn lsn) const { return KeyOf(HeaderAt(lsn)); }

std::string_view Log::ValueAt(Lsn lsn) const { return ValueOf(HeaderAt(lsn)); }

pmem::Ticket Log::Persist(Lsn begin, Lsn end) const {
  pmem::PersistenceDomain& domain = pool_->domain();
  if (domain.persist_is_free()) return 0;
  begin = std::max(begin, this->begin());
  while (begin < end) {
    const uint64_t rest = segment_bytes() - segments_.OffsetIn(begin);
    const uint64_t length = std::min(rest, end - begin);
    if (HasSegment(SegmentOf(begin))) domain.WriteBack(At(begin), length);
    begin += length;
  }
  return domain.Start();
}

}  // namespace whale::logstore
