// Filters of log reads, and the gaps and stubs that they leave in replies
// (node/README.md, section 18).
//
// A filter is a list of key prefixes, each after one byte with its length. It
// is only a hint: a reply may have any other record, too.
//
// Thread-safety: pure functions.
#ifndef WHALE_LOGSTORE_LOG_FILTER_H_
#define WHALE_LOGSTORE_LOG_FILTER_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "common/crc32c.h"
#include "logstore/record.h"

namespace whale::logstore {

inline constexpr size_t kMaxFilterPrefixes = 16;
inline constexpr size_t kMaxFilterPrefixBytes = 255;

inline bool IsValidFilter(std::string_view filter) {
  size_t at = 0;
  for (size_t i = 0; i < kMaxFilterPrefixes && at < filter.size(); ++i) {
    at += size_t{1} + static_cast<uint8_t>(filter[at]);
  }
  return at == filter.size();
}

// REQUIRES: IsValidFilter(filter).
inline bool FilterMatches(std::string_view filter, std::string_view key) {
  while (!filter.empty()) {
    const size_t length = static_cast<uint8_t>(filter.front());
    if (key.starts_with(filter.substr(1, length))) return true;
    filter.remove_prefix(1 + length);
  }
  return false;
}

// Stands in a reply for the records from `lsn` to `end`. It is never stored.
struct LogGap {
  static constexpr uint8_t kType = 255;

  uint32_t Checksum() const {
    return ExtendCrc32c(0,
                        reinterpret_cast<const char*>(this) + sizeof(checksum),
                        sizeof(LogGap) - sizeof(checksum));
  }

  uint32_t checksum = 0;
  uint16_t zero16 = 0;
  uint8_t type = kType;
  uint8_t zero8 = 0;
  // The last record and the last write (0: none) in the gap. By these, a reader
  // notices that the cluster was put back to an earlier state.
  uint64_t last_lsn = 0;
  uint64_t write_lsn = 0;
  uint64_t lsn = 0;
  uint64_t end = 0;
  uint32_t last_checksum = 0;
  uint32_t write_checksum = 0;
};
static_assert(sizeof(LogGap) == sizeof(RecordHeader));
static_assert(offsetof(LogGap, type) == offsetof(RecordHeader, type));
static_assert(offsetof(LogGap, lsn) == offsetof(RecordHeader, lsn));

// Stands in a reply for a record without its value. The record's header follows
// it, and then its key, which is padded like a record. After the head of a
// batch, each member follows in the same form. It is never stored.
struct LogStub {
  static constexpr uint8_t kType = 254;

  // The step from a header inside a stub to the next one.
  static uint64_t StepOf(const RecordHeader& header) {
    return RecordBytes(IsKeyed(header) ? header.key_bytes : 0, 0);
  }
  // REQUIRES: `stub` has the bytes of a whole stub.
  static uint32_t ChecksumOf(std::string_view stub) {
    stub.remove_prefix(sizeof(checksum));
    return ExtendCrc32c(0, stub.data(), stub.size());
  }

  uint32_t checksum = 0;
  uint16_t zero16 = 0;
  uint8_t type = kType;
  uint8_t zero8 = 0;
  uint64_t length_bytes = 0;  // with all that follows
};
static_assert(sizeof(LogStub) == kRecordAlignment);
static_assert(offsetof(LogStub, type) == offsetof(RecordHeader, type));

}  // namespace whale::logstore

#endif  // WHALE_LOGSTORE_LOG_FILTER_H_
