// Follows the change feeds of all shards, across splits.
//
// The follower says what to read next in each feed, and turns the replies into
// changes. It changes only with a reply, so a read that fails or is never sent
// loses nothing. Each change comes once, and those of one key come in order: a
// child is read only when its parent has been read up to the split.
//
// A cluster that is put back to a snapshot uses LSNs again. So the follower
// remembers records that it has passed, and looks at them again whenever a feed
// comes from another source.
//
// Pure: no I/O and no clock. Thread-safety: none.
#ifndef WHALE_CLIENT_READERS_FEED_FOLLOWER_H_
#define WHALE_CLIENT_READERS_FEED_FOLLOWER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/base/log_part.h"
#include "client/core/core.h"
#include "client/readers/watch_position.h"
#include "logstore/record.h"
#include "proto/control.pb.h"

namespace whale::client {

class FeedFollower {
 public:
  // The arguments of Core::ReadLog.
  struct Read {
    uint32_t shard = 0;
    uint64_t from = 0;
    uint64_t max_bytes = 0;      // 0: one message is enough
    bool may_wait = false;       // the feed was at its end
    bool may_be_shared = false;  // the reply to an earlier equal read will do
    bool may_be_filtered = false;
    bool keys_only = false;  // the caller sets it, if it needs no values
  };
  // The records of a reply. They point into it.
  struct Parsed {
    LogPart part;
    absl::Status status = {};
    std::vector<const logstore::RecordHeader*> records = {};
  };
  struct Reply {
    const OperationResult& result;
    const proto::ClusterMap& map;  // the core's, when the reply came
    uint64_t source = 0;           // Core::SourceOf the shard, likewise
    int64_t now_ns = 0;
    // Followers that share the reply keep their common work here.
    std::optional<Parsed>* parsed = nullptr;
    bool keys_only = false;  // as in the Read; visit no value then
  };
  struct Progress {
    bool has_moved = false;     // the next read is another one
    bool is_current = false;    // the feed has all that the shard had committed
    uint64_t needed_bytes = 0;  // of a record that did not fit into the reply
  };
  using Visit = absl::FunctionRef<void(const logstore::RecordHeader&)>;

  // Follows from the moment of the first replies on. `map` may be old.
  explicit FeedFollower(const proto::ClusterMap& map);
  // Follows the first shards of a cluster from `lsn` on.
  FeedFollower(uint32_t shards, uint64_t lsn);
  // Continues from the places of an earlier follower, once it has verified
  // their records. REQUIRES: that follower had begun.
  explicit FeedFollower(const std::vector<FeedPlace>& places);

  // Feeds have the indexes below it. Take may add some.
  size_t size() const { return feeds_.size(); }
  // All changes that commit from now on will come.
  bool has_begun() const;
  bool has_begun(size_t feed) const {
    return feeds_[feed].position != 0 && feeds_[feed].search_from == 0;
  }
  uint32_t shard(size_t feed) const { return feeds_[feed].shard; }
  // All changes of the feed below this LSN have come.
  uint64_t position(size_t feed) const { return feeds_[feed].position; }
  FeedPlace place(size_t feed) const;
  std::vector<FeedPlace> places() const;
  // The place of a feed that has passed this put or delete, and no later one.
  static FeedPlace PlaceAfter(uint32_t shard,
                              const logstore::RecordHeader& write);

  Read NextRead(size_t feed) const;
  // Takes the reply to NextRead(feed), and visits its puts and deletes.
  // Errors, besides those of the reply:
  //   kOutOfRange  changes were missed, or some that came are undone
  //   kDataLoss    the log is corrupt
  absl::StatusOr<Progress> Take(size_t feed, const Reply& reply, Visit visit);
  // Returns true for an error of Take that says that changes are undone.
  static bool IsUndone(const absl::Status& status);

 private:
  struct Feed {
    uint32_t shard = 0;
    uint64_t position = 0;  // 0: not known yet
    uint64_t max_bytes = 0;
    // Not 0: the feed has just begun, and looks for `last` from this LSN on.
    uint64_t search_from = 0;
    std::optional<uint64_t> source;
    std::optional<RecordMark> last, last_write;  // as in FeedPlace
    std::vector<RecordMark> unverified;          // at this source
    bool is_resumed = false;                     // and has had no reply yet
    std::optional<int64_t> short_since_ns;  // the log ends before `position`
  };

  static void Distrust(Feed* feed);
  void Locate(Feed* feed, const Reply& reply);
  static void Search(Feed* feed, const Reply& reply);
  static absl::Status Verify(Feed* feed, const Reply& reply);
  static absl::Status WaitForLog(Feed* feed, const Reply& reply);
  absl::StatusOr<Progress> Follow(Feed* feed, const Reply& reply, Visit visit);
  bool Follows(uint32_t shard) const;
  const proto::Handover* NextSplit(const proto::ClusterMap& map,
                                   const Feed& feed) const;

  std::deque<Feed> feeds_;  // its elements never move
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_READERS_FEED_FOLLOWER_H_
