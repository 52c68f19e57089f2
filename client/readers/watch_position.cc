#include "client/readers/watch_position.h"

#include <cstddef>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "common/crc32c.h"

namespace whale::client {
namespace {

constexpr uint32_t kPositionFormat = 1;
// Format, cluster, prefix and `with_reserved` come before the feeds.
constexpr size_t kFieldsBeforeFeeds = 4;

std::string ChecksumField(absl::string_view text) {
  return absl::StrCat(
      absl::Hex(ExtendCrc32c(0, text.data(), text.size()), absl::kZeroPad8));
}

std::string MarkText(const std::optional<RecordMark>& mark) {
  if (!mark) return "~";
  if (!mark->checksum) return absl::StrCat(mark->lsn, "~");
  return absl::StrCat(mark->lsn, "~", *mark->checksum);
}

bool ParseMark(absl::string_view lsn, absl::string_view checksum,
               std::optional<RecordMark>* mark) {
  if (lsn.empty()) return true;
  RecordMark& parsed = mark->emplace();
  return absl::SimpleAtoi(lsn, &parsed.lsn) &&
         (checksum.empty() ||
          absl::SimpleAtoi(checksum, &parsed.checksum.emplace()));
}

bool ParseFeed(absl::string_view text, FeedPlace* feed) {
  const std::vector<absl::string_view> parts = absl::StrSplit(text, '~');
  return parts.size() == 6 && absl::SimpleAtoi(parts[0], &feed->shard) &&
         absl::SimpleAtoi(parts[1], &feed->lsn) && feed->lsn != 0 &&
         ParseMark(parts[2], parts[3], &feed->last) &&
         ParseMark(parts[4], parts[5], &feed->last_write);
}

absl::Status NoPosition() {
  return absl::InvalidArgumentError(
      "this is not the position of a watch, or it is truncated or changed; "
      "give it exactly as the watch returned it, or start without one and read "
      "all keys");
}

}  // namespace

std::string PositionText(const WatchPosition& position) {
  std::string text =
      absl::StrCat("w", kPositionFormat, ".",
                   absl::WebSafeBase64Escape(position.cluster_uuid), ".",
                   absl::WebSafeBase64Escape(position.prefix),
                   position.with_reserved ? ".1." : ".0.");
  for (const FeedPlace& feed : position.feeds) {
    absl::StrAppend(&text, feed.shard, "~", feed.lsn, "~", MarkText(feed.last),
                    "~", MarkText(feed.last_write), ".");
  }
  return text + ChecksumField(text);
}

absl::StatusOr<WatchPosition> ParsePosition(const std::string& text) {
  // A position that was stored as a line still has its newline.
  const absl::string_view all = absl::StripAsciiWhitespace(text);
  const std::vector<absl::string_view> fields = absl::StrSplit(all, '.');
  uint32_t format = 0;
  if (all.empty() || all[0] != 'w' ||
      !absl::SimpleAtoi(fields[0].substr(1), &format)) {
    return NoPosition();
  }
  if (format > kPositionFormat) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the position has format ", format,
        ", which a later release has written; upgrade this program's Whale"));
  }
  WatchPosition position;
  if (fields.size() < kFieldsBeforeFeeds + 2 ||
      fields.back() !=
          ChecksumField(all.substr(0, all.size() - fields.back().size())) ||
      !absl::WebSafeBase64Unescape(fields[1], &position.cluster_uuid) ||
      !absl::WebSafeBase64Unescape(fields[2], &position.prefix)) {
    return NoPosition();
  }
  position.with_reserved = fields[3] == "1";
  std::set<uint32_t> shards;
  for (size_t i = kFieldsBeforeFeeds; i + 1 < fields.size(); ++i) {
    FeedPlace& feed = position.feeds.emplace_back();
    if (!ParseFeed(fields[i], &feed) || !shards.insert(feed.shard).second) {
      return NoPosition();
    }
  }
  return position;
}

}  // namespace whale::client
