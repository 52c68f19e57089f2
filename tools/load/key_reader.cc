#include "tools/load/key_reader.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/readers/changes.h"
#include "client/sdk/internals.h"
#include "client/sdk/sdk_impl.h"
#include "common/check.h"
#include "common/hash.h"
#include "common/outage.h"
#include "common/printable.h"
#include "common/status_macros.h"
#include "common/units.h"
#include "logstore/index.h"
#include "proto/shard_counts.h"

namespace whale::tools {
namespace {

constexpr uint32_t kWalkLanes = wire::kMaxListsPerClient;
constexpr size_t kMaxKeyReads = 256;
// Values that are being read, or wait behind a slow one. With the value that
// exceeds it, they fit into the memory that glibc keeps for the next ones
// (client/base/kept_pages.h).
constexpr size_t kMaxWaitingValueBytes = 2 * kMaxValueBytes;
// A page that has taken longer may have lain unread, so its TTLs are too long.
constexpr int64_t kMaxPageAgeForTtlNs = 1'000'000'000;
constexpr absl::Duration kMaxReplyWait = absl::Milliseconds(100);

}  // namespace

KeyReader::KeyReader(Client* client, absl::Duration timeout,
                     const ReadOptions& read, KeySink* sink)
    : client_(client),
      timeout_(timeout),
      read_(read),
      sink_(sink),
      bulk_(client, timeout) {}

absl::Status KeyReader::ReadAll(const KeyWalk& walk) {
  // An earlier walk may have ended early, and its pages must not count.
  if (!sink_->WantsMore()) return absl::OkStatus();
  WHALE_CHECK(asked_pages_ == 0);
  for (uint32_t i = 0; i < kWalkLanes; ++i) {
    const client::Lane lane = client::LaneOf(i, kWalkLanes);
    AskForPage(walk, lane,
               walk.shard ? client::CursorTo(
                                {.place = lane.first, .shard = *walk.shard})
                          : client::FirstCursorIn(lane));
  }
  while (asked_pages_ > 0 && sink_->WantsMore()) {
    WHALE_RETURN_IF_ERROR(
        Turn(pages_.empty() ? kMaxReplyWait : absl::ZeroDuration()));
    if (pages_.empty()) continue;
    const Page page = std::move(pages_.front());
    pages_.pop_front();
    --asked_pages_;
    WHALE_RETURN_IF_ERROR(TakePage(walk, page));
  }
  return Finish();
}

void KeyReader::AskForPage(const KeyWalk& walk, client::Lane lane,
                           std::string cursor) {
  ++asked_pages_;
  const auto page =
      std::make_shared<Page>(Page{.lane = lane,
                                  .cursor = std::move(cursor),
                                  .sent_ns = clock_.NowNs(),
                                  .waited_before_ns = waited_ns_});
  auto& impl = ClientInternals::ImplOf(*client_);
  client::Done later =
      impl.Later([this, page](client::OperationResult&& result) {
        page->arrived_ns = clock_.NowNs();
        page->result = std::move(result);
        pages_.push_back(std::move(*page));
      });
  // The client's map may be a newer one by the time of the first callback.
  impl.current_core().Submit({.type = client::OperationType::kList,
                              .key = walk.prefix,
                              .value = page->cursor,
                              .with_values = walk.lists_values,
                              .until_place = lane.end,
                              .timeout_ns = impl.timeout_ns(),
                              .with_reserved = walk.with_reserved},
                             [&impl, page, later = std::move(later)](
                                 client::OperationResult&& result) mutable {
                               page->counts = CountsOf(impl.core().map());
                               later(std::move(result));
                             });
}

absl::Status KeyReader::TakePage(const KeyWalk& walk, const Page& page) {
  if (!page.result.status.ok()) {
    // Requests advance only while this thread polls.
    const int64_t away_ns =
        clock_.NowNs() - page.sent_ns - (waited_ns_ - page.waited_before_ns);
    if (!IsOutage(page.result.status) ||
        absl::Nanoseconds(away_ns) <= timeout_ / 2) {
      return page.result.status;
    }
    AskForPage(walk, page.lane, page.cursor);
    return absl::OkStatus();
  }
  const std::string_view bytes = page.result.value;
  const wire::ListPosition next = client::HeaderOf(bytes).next;
  const bool leaves_shard =
      next.shard !=
      client::ParseCursor(page.cursor).value_or(wire::ListPosition{}).shard;
  std::string cursor =
      client::CursorAfterPageIn(page.lane, page.cursor, next, page.counts);
  if (!cursor.empty() && !(walk.shard && leaves_shard)) {
    AskForPage(walk, page.lane, std::move(cursor));
  }
  const bool passes_lane = leaves_shard || next.place >= page.lane.end;
  absl::Status status;
  client::ForEachEntry(bytes, [&](const client::ListedEntry& entry) {
    if (!status.ok() ||
        (passes_lane &&
         !page.lane.Has(logstore::Index::PositionOfHash(HashKey(entry.key))))) {
      return;
    }
    status = TakeEntry(entry, page);
  });
  return status;
}

absl::Status KeyReader::TakeEntry(const client::ListedEntry& entry,
                                  const Page& page) {
  const wire::ListedKey& listed = entry.listed;
  WHALE_ASSIGN_OR_RETURN(const bool is_needed,
                         sink_->NeedsValue(entry.key, listed.version));
  if (!is_needed) return absl::OkStatus();
  const bool has_ttl = entry.ttl.lifetime_ms != 0;
  if ((listed.flags & wire::kListedValue) == 0 ||
      (has_ttl && page.arrived_ns - page.sent_ns > kMaxPageAgeForTtlNs)) {
    return Add(std::string(entry.key), listed.value_bytes);
  }
  FoundKey found{.key = entry.key,
                 .value = entry.value,
                 .version = listed.version,
                 .typed = (listed.flags & wire::kListedTyped) != 0};
  if (has_ttl) {
    found.ttl =
        LeftOf(absl::Milliseconds(entry.ttl.lifetime_ms), page.arrived_ns);
    found.expires = client::ExpiryOfGet(absl::ToInt64Milliseconds(found.ttl),
                                        entry.ttl.expires_ms);
  }
  return sink_->Take(found);
}

absl::Status KeyReader::Add(std::string key, size_t listed_bytes) {
  while (reads_.size() >= kMaxKeyReads ||
         waiting_bytes_ > kMaxWaitingValueBytes) {
    WHALE_RETURN_IF_ERROR(Turn(kMaxReplyWait));
  }
  Read* read = &reads_.emplace_back();  // stays there until it is delivered
  read->key = std::move(key);
  read->bytes = listed_bytes;
  waiting_bytes_ += listed_bytes;
  bulk_.GetAsync(
      read->key, read_, [this, read](absl::StatusOr<ReadResult> result) {
        waiting_bytes_ -= read->bytes;
        read->bytes = result.ok() ? result->value.size() : 0;
        waiting_bytes_ += read->bytes;
        if (result.ok() && result->lifetime != absl::InfiniteDuration()) {
          read->arrived_ns = clock_.NowNs();
        }
        read->result = std::move(result);
      });
  return absl::OkStatus();
}

absl::Status KeyReader::Finish() {
  while (!reads_.empty()) WHALE_RETURN_IF_ERROR(Turn(kMaxReplyWait));
  return absl::OkStatus();
}

void KeyReader::Abandon() {
  while (client_->in_flight() > 0) bulk_.Poll(kMaxReplyWait);
}

absl::Status KeyReader::Turn(absl::Duration max_wait) {
  const auto has_value = [this] {
    return !reads_.empty() && reads_.front().result.has_value();
  };
  // A call of the sink to the client may have brought the value.
  if (has_value()) max_wait = absl::ZeroDuration();
  const int64_t began_ns = clock_.NowNs();
  bulk_.Poll(max_wait);
  // If it has taken longer, the process was stopped.
  waited_ns_ += std::min(clock_.NowNs() - began_ns,
                         absl::ToInt64Nanoseconds(2 * kMaxReplyWait));
  for (; has_value(); reads_.pop_front()) {
    waiting_bytes_ -= reads_.front().bytes;
    WHALE_RETURN_IF_ERROR(Deliver(reads_.front()));
  }
  return sink_->OnTurn();
}

absl::Status KeyReader::Deliver(const Read& read) {
  const absl::StatusOr<ReadResult>& result = *read.result;
  if (absl::IsNotFound(result.status())) {
    ++absent_;
    return absl::OkStatus();
  }
  if (!result.ok()) {
    return absl::Status(result.status().code(),
                        absl::StrCat("reading key ", QuotedInput(read.key),
                                     " failed: ", result.status().message()));
  }
  FoundKey found{.key = read.key,
                 .value = result->value,
                 .version = result->version,
                 .typed = result->typed};
  if (result->lifetime != absl::InfiniteDuration()) {
    found.ttl = LeftOf(result->lifetime, read.arrived_ns);
    found.expires = result->expires;
  }
  return sink_->Take(found);
}

absl::Duration KeyReader::LeftOf(absl::Duration ttl, int64_t arrived_ns) {
  const int64_t age_ms = (clock_.NowNs() - arrived_ns) / 1'000'000;
  return std::max(ttl - absl::Milliseconds(age_ms), absl::Milliseconds(1));
}

}  // namespace whale::tools
