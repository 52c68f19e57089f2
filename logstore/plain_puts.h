// Checks the plain puts of one stretch of a log: the short path of
// SegmentMap::Check for a backup that reads record after record. The segment
// and the epoch are looked up once, not for each record.
//
// Thread-safety: none; peers may write to the log meanwhile. Valid until the
// history changes or the segment is freed.
#ifndef WHALE_LOGSTORE_PLAIN_PUTS_H_
#define WHALE_LOGSTORE_PLAIN_PUTS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "common/crc32c_inline.h"
#include "common/ids.h"
#include "common/remote_memory.h"
#include "logstore/history.h"
#include "logstore/log.h"
#include "logstore/record.h"
#include "proto/wire.h"

namespace whale::logstore {

class PlainPuts {
 public:
  // The stretch is the part of [begin, end) in the segment of `begin`. It is
  // empty unless `begin` is in the newest epoch.
  PlainPuts(const Log& log, const History& history, Lsn begin, Lsn end)
      : magic_(MagicOf(log.shard())), begin_(begin), end_(begin) {
    const uint64_t number = log.SegmentOf(begin);
    if (history.empty() || begin < history.entries().back().start ||
        begin.value() % kRecordAlignment != 0 || !log.HasSegment(number)) {
      return;
    }
    epoch_low_ = static_cast<uint32_t>(history.entries().back().epoch.value());
    bytes_ = log.At(begin);
    end_ = std::min(end, log.SegmentStart(number + 1));
  }

  // Returns the key of the record at `lsn`, and copies its header, if it is a
  // valid put without flags that lies within the stretch. Else returns nullptr,
  // and Check decides. REQUIRES: `lsn` is `begin`, or after a record from
  // there.
  [[gnu::always_inline]] const char* Read(Lsn lsn, RecordHeader* header) const {
    if (lsn + sizeof(RecordHeader) > end_) return nullptr;
    const std::byte* const record = bytes_ + (lsn - begin_);
    *header = LoadRemote<RecordHeader>(record);
    const bool is_plain =
        header->magic == magic_ && header->type == RecordType::kPut &&
        header->flags == 0 && header->epoch_low == epoch_low_ &&
        header->lsn == lsn.value() && header->key_bytes >= 1 &&
        header->key_bytes <= kMaxKeyBytes &&
        header->unsettled < wire::kSessionWindow &&
        header->value_bytes <= kMaxValueBytes &&
        OwnBytes(*header) <= end_ - lsn;
    if (!is_plain) return nullptr;
    // In two parts, so that no load spans two of the stores above.
    const auto* const copy = reinterpret_cast<const std::byte*>(header);
    uint32_t checksum = InlineExtendCrc32c(0, copy + 4, 4);
    checksum = InlineExtendCrc32c(checksum, copy + 8, sizeof(*header) - 8);
    const std::byte* const body = record + sizeof(RecordHeader);
    checksum = InlineExtendCrc32c(
        checksum, body, size_t{header->key_bytes} + header->value_bytes);
    return checksum == header->checksum ? reinterpret_cast<const char*>(body)
                                        : nullptr;
  }

 private:
  const uint8_t magic_;
  uint32_t epoch_low_ = 0;
  const std::byte* bytes_ = nullptr;  // of `begin_`
  const Lsn begin_;
  Lsn end_;
};

}  // namespace whale::logstore

#endif  // WHALE_LOGSTORE_PLAIN_PUTS_H_
