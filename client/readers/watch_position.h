// The position of a watch, and the text in which programs store it.
//
// Programs keep the text for any time, so every release must read all earlier
// formats (docs/internals/formats.md). Thread-safety: pure functions.
#ifndef WHALE_CLIENT_READERS_WATCH_POSITION_H_
#define WHALE_CLIENT_READERS_WATCH_POSITION_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace whale::client {

// Recognizes a record in the log.
struct RecordMark {
  uint64_t lsn = 0;
  // None if cleaning or a missing value has changed the record.
  std::optional<uint32_t> checksum = std::nullopt;

  bool operator==(const RecordMark&) const = default;
};

// How far the feed of one shard has been passed.
struct FeedPlace {
  uint32_t shard = 0;
  uint64_t lsn = 0;  // where the next read begins; 0: not known yet
  // The last record that was passed, and the last write. Two histories may have
  // equal records of the first kind, such as the start of an epoch. Inside a
  // batch, `lsn` is its head, and the members up to `last_write` are passed.
  std::optional<RecordMark> last = std::nullopt;
  std::optional<RecordMark> last_write = std::nullopt;

  bool operator==(const FeedPlace&) const = default;
};

struct WatchPosition {
  std::string cluster_uuid = {};
  std::string prefix = {};
  bool with_reserved = false;
  std::vector<FeedPlace> feeds = {};

  bool operator==(const WatchPosition&) const = default;
};

// The text has only letters, digits and the characters - . _ and ~.
std::string PositionText(const WatchPosition& position);
// Errors: kInvalidArgument, also for a text that is truncated or changed.
absl::StatusOr<WatchPosition> ParsePosition(const std::string& text);

}  // namespace whale::client

#endif  // WHALE_CLIENT_READERS_WATCH_POSITION_H_
