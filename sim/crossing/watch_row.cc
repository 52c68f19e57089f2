// The row of watches. A step reads each feed to its end. Now and then a new
// watch begins, with the map that its client has from before.
#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/readers/feed_follower.h"
#include "client/readers/watch_filter.h"
#include "sim/crossing/row.h"

namespace whale::sim::crossing {
namespace {

constexpr double kNewWatchChance = 0.03;
constexpr uint64_t kMinPartBytes = 8 << 10;

class WatchRow final : public Row {
 public:
  explicit WatchRow(Stage* stage) : Row(stage, "watch", 60 * kMillisecond) {}

  bool watches() const override { return true; }
  void Finish(const FinalState&) override {
    for (const auto& [key, writes] : stage().ledger().writes()) {
      CheckNoneIsMissed(key, writes.size());
    }
  }

 private:
  void Step() override {
    if (client().core()->map().shards().empty()) {
      Read(absl::StrCat(kKeyPrefix, "none"),
           [this](const absl::Status&, Found, uint64_t) {
             Later([this] { Step(); });
           });
      return;
    }
    if (!feeds_ || stage().random().Chance(kNewWatchChance)) {
      feeds_.emplace(client().core()->map());
      origin_ns_ = stage().now_ns();
      followed_ns_ = INT64_MAX;
      next_.clear();
      look_alike_.clear();
    }
    ReadFeed(0);
  }

  void ReadFeed(size_t feed) {
    if (feed == feeds_->size()) return EndStep(absl::OkStatus());
    const client::FeedFollower::Read read = feeds_->NextRead(feed);
    client().core()->ReadLog(
        read.shard, read.from, std::max(read.max_bytes, kMinPartBytes),
        kTimeoutNs,
        [this, feed](const client::OperationResult& result) {
          OnReply(feed, result);
        },
        /*wait_ms=*/0,
        read.may_be_filtered ? filter_.Current() : std::string_view());
    client().Wake();
  }

  void OnReply(size_t feed, const client::OperationResult& result) {
    const client::Core& core = *client().core();
    const auto progress = feeds_->Take(
        feed,
        {.result = result,
         .map = core.map(),
         .source = core.SourceOf(feeds_->shard(feed)),
         .now_ns = stage().now_ns()},
        [this](const logstore::RecordHeader& record) { TakeChange(record); });
    if (absl::IsOutOfRange(progress.status())) {
      feeds_.reset();
      followed_ns_ = INT64_MAX;
      return EndStep(progress.status(), origin_ns_);
    }
    if (!progress.ok()) return EndStep(progress.status());
    if (feeds_->has_begun()) {
      followed_ns_ = std::min(followed_ns_, stage().now_ns());
    }
    const size_t next = feed + (progress->is_current ? 1 : 0);
    const int64_t pause_ns = progress->has_moved ? 1 : 5 * kMillisecond;
    stage().world().After(pause_ns, [this, next] { ReadFeed(next); });
  }

  void TakeChange(const logstore::RecordHeader& record) {
    const std::string key(logstore::KeyOf(record));
    if (!key.starts_with(kKeyPrefix)) return;
    const Found found = logstore::IsTombstone(record)
                            ? Found()
                            : NumberIn(std::string(logstore::ValueOf(record)));
    const auto& writes = stage().ledger().writes().at(key);
    bool may_be_late = false;
    std::optional<uint64_t> match;
    for (uint64_t number = 1; number < writes.size(); ++number) {
      const Ledger::Write& write = writes[number];
      const bool is_unknown = write.outcome == Ledger::Outcome::kUnknown;
      const bool fits =
          found == (write.is_delete ? Found() : Found(number)) &&
          write.span.end_ns >= origin_ns_ &&
          (is_unknown || write.outcome == Ledger::Outcome::kChanged);
      may_be_late |= fits && is_unknown;
      if (number < next_[key]) continue;
      // Deletes look alike. One that surely happened is the better guess.
      if (fits && (!match || !is_unknown)) match = number;
      if (match && write.outcome == Ledger::Outcome::kChanged &&
          (fits || write.span.begin_ns > followed_ns_)) {
        break;
      }
    }
    if (match) {
      CheckNoneIsMissed(key, *match);
      look_alike_[key] = !found && next_[key] == 0 ? FirstDueIfDelete(key) : 0;
      next_[key] = *match + 1;
      return;
    }
    if (may_be_late) return;
    Wrong(absl::StrCat(TextOf(found), " of ", key,
                       " comes out of order, or twice"));
  }

  // A key's first change may be taken for a delete from while the watch began,
  // and really be the first write that must come. Returns that one, or 0.
  uint64_t FirstDueIfDelete(const std::string& key) const {
    const auto& writes = stage().ledger().writes().at(key);
    for (uint64_t number = 1; number < writes.size(); ++number) {
      if (IsDue(writes[number])) return writes[number].is_delete ? number : 0;
    }
    return 0;
  }
  bool IsDue(const Ledger::Write& write) const {
    return write.outcome == Ledger::Outcome::kChanged &&
           write.span.begin_ns > followed_ns_;
  }

  void CheckNoneIsMissed(const std::string& key, uint64_t end) {
    const Ledger& ledger = stage().ledger();
    for (uint64_t number = next_[key]; number < end; ++number) {
      const Ledger::Write& write = ledger.writes().at(key)[number];
      if (IsDue(write) && number != look_alike_[key] &&
          !ledger.MayBeUndone(key, write.span.begin_ns)) {
        Wrong(absl::StrCat("write ", number, " of ", key, " has not come"));
      }
    }
  }

  client::WatchFilter filter_;
  const client::WatchFilter::Hold prefix_ = filter_.Add(kKeyPrefix);
  std::optional<client::FeedFollower> feeds_;
  int64_t origin_ns_ = 0;
  int64_t followed_ns_ = INT64_MAX;       // all later writes must come
  std::map<std::string, uint64_t> next_;  // the first write that may still come
  std::map<std::string, uint64_t> look_alike_;  // see FirstDueIfDelete
};

}  // namespace

std::unique_ptr<Row> MakeWatchRow(Stage* stage) {
  return std::make_unique<WatchRow>(stage);
}

}  // namespace whale::sim::crossing
