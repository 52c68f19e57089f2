// The lists and gets that a Watcher makes for its PrefixMirror.
#include <algorithm>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/base/key_list.h"
#include "client/readers/changes.h"
#include "client/readers/list_walk.h"
#include "client/readers/watcher.h"
#include "common/hash.h"
#include "common/outage.h"
#include "proto/shard_counts.h"

namespace whale::client {
namespace {

uint32_t ShardOfKey(const proto::ClusterMap& map, std::string_view key) {
  return PlacementOf(map).ShardOf(key, HashKey(key)).value();
}

PrefixMirror::Reply MirrorReplyOf(const std::string& key, uint32_t shard,
                                  OperationResult&& result) {
  PrefixMirror::Reply reply{.shard = shard, .watermark = result.watermark};
  if (!result.status.ok()) return reply;
  reply.lifetime_ms = result.lifetime_ms;
  reply.found =
      Change{.key = key,
             .version = result.version,
             .value = std::move(result.value),
             .expires = ExpiryOfGet(result.lifetime_ms, result.expires_ms),
             .typed = result.typed};
  return reply;
}

}  // namespace

void Watcher::AdvanceMirror() {
  const int64_t now_ns = core_->NowNs();
  if (const std::optional<std::string> cursor = mirror_->NextPage(now_ns)) {
    core_->Submit({.type = OperationType::kList,
                   .key = options_.prefix,
                   .value = *cursor,
                   .timeout_ns = reads_->timeout_ns(),
                   .with_reserved = options_.with_reserved},
                  [self = shared_from_this(), cursor = *cursor,
                   now_ns](const OperationResult& result) {
                    if (self->end_.ok()) self->OnPage(cursor, now_ns, result);
                    self->Advance();
                  });
  }
  const auto shard_of = [this](std::string_view key) {
    return ShardOfKey(core_->map(), key);
  };
  for (PrefixMirror::Get& get : mirror_->NextGets(now_ns, shard_of)) {
    core_->Submit({.key = get.key, .timeout_ns = reads_->timeout_ns()},
                  [self = shared_from_this(), get,
                   now_ns](OperationResult&& result) mutable {
                    if (self->end_.ok()) {
                      self->OnGet(std::move(get), now_ns, std::move(result));
                    }
                    self->Advance();
                  });
  }
}

void Watcher::OnPage(const std::string& cursor, int64_t sent_ns,
                     const OperationResult& result) {
  if (!result.status.ok()) {
    mirror_->OnPageFailed(core_->NowNs());
    return OnMirrorFailure(
        ParseCursor(cursor).value_or(wire::ListPosition{}).shard, sent_ns,
        result.status);
  }
  ListResult page{.cursor = CursorAfterPage(cursor, HeaderOf(result.value).next,
                                            CountsOf(core_->map()))};
  ForEachKey(result.value, [&](const wire::ListedKey& listed,
                               std::string_view key) {
    page.keys.push_back({std::string(key), listed.version, listed.value_bytes});
  });
  mirror_->OnPage(std::move(page));
  ReleaseMirrored(/*feed=*/0);  // an empty last page may bring the mark
}

void Watcher::OnGet(PrefixMirror::Get get, int64_t sent_ns,
                    OperationResult&& result) {
  const uint32_t shard = ShardOfKey(core_->map(), get.key);
  if (!result.status.ok() && !absl::IsNotFound(result.status)) {
    mirror_->OnGetFailed(std::move(get), core_->NowNs());
    OnMirrorFailure(shard, sent_ns, result.status);
  } else {
    // A reply may have waited for a program that was busy, so its TTL counts
    // from the request.
    PrefixMirror::Reply reply =
        MirrorReplyOf(get.key, shard, std::move(result));
    mirror_->OnGet(std::move(get), std::move(reply), sent_ns);
  }
  const std::optional<size_t> feed = FeedOf(shard);
  if (feed.has_value() && end_.ok()) ReleaseMirrored(*feed);
}

void Watcher::OnMirrorFailure(uint32_t shard, int64_t sent_ns,
                              const absl::Status& status) {
  if (absl::IsDataLoss(status)) {
    end_ = absl::OutOfRangeError(
        absl::StrCat("the watch has missed changes: shard ", shard,
                     " has lost a value. Start a new watch"));
    return;
  }
  // One outage fails many gets, and is reported once.
  const std::optional<size_t> feed = FeedOf(shard);
  if (!IsOutage(status) || (feed && !readers_[*feed].is_stalled)) {
    OnFailure(feed.value_or(0), sent_ns, status);
  }
}

void Watcher::ReleaseMirrored(size_t feed) {
  const uint32_t shard = follower_.shard(feed);
  std::vector<Change> changes =
      mirror_->Release(shard, follower_.position(feed));
  if (changes.empty()) return;
  if (results_.empty() || results_.back().news.shard != shard ||
      !results_.back().news.stalled.ok()) {
    results_.push_back({{.shard = shard}, {}});
  }
  std::move(changes.begin(), changes.end(),
            std::back_inserter(results_.back().news.changes));
}

// A child has no feed until that of its parent has reached the split.
std::optional<size_t> Watcher::FeedOf(uint32_t shard) const {
  for (size_t feed = 0; feed < readers_.size(); ++feed) {
    if (follower_.shard(feed) == shard) return feed;
  }
  return std::nullopt;
}

}  // namespace whale::client
