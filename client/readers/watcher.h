// Runs a FeedFollower on the client's core: one read in flight for each shard,
// so that a shard which does not reply holds no other up.
//
// Reads begin only while somebody waits, so the results that pile up are at
// most one for each shard, and the open gets of a PrefixMirror
// (watcher_mirror.cc). whale/watch.h says what is promised.
//
// Thread-safety: as the core. Ownership: make it by std::make_shared; its reads
// keep it alive. It may outlive the core, but is of no use then.
#ifndef WHALE_CLIENT_READERS_WATCHER_H_
#define WHALE_CLIENT_READERS_WATCHER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/core/core.h"
#include "client/readers/bookmark.h"
#include "client/readers/feed_follower.h"
#include "client/readers/prefix_mirror.h"
#include "client/readers/shared_reads.h"
#include "whale/watch.h"

namespace whale::client {

class Watcher : public std::enable_shared_from_this<Watcher> {
 public:
  using Done = absl::AnyInvocable<void(const absl::Status&)>;

  // `reads`: of the core; it lives as long.
  Watcher(Core* core, SharedReads* reads, WatchOptions options);

  // `done` of these two runs once, inside the call or inside Core::Step.
  //
  // Ends when all changes that commit afterwards will come, or with the first
  // failure.
  void Begin(Done done);
  // Ends when Pop has something, or after `wait_ns`.
  void Wait(int64_t wait_ns, Done done);

  // Returns the oldest result, or an empty one.
  absl::StatusOr<WatchResult> Pop();
  // As Watch::position. Once the watcher has begun, only Pop changes it, so
  // another thread may step the core meanwhile.
  std::string position(size_t unhandled = 0) const {
    return options_.with_expiry ? "" : bookmark_.Text(unhandled);
  }
  // Returns false once it has failed.
  bool is_running() const { return end_.ok(); }

 private:
  struct Reader {
    int64_t& at_ns(bool hurries) { return hurries ? hurry_at_ns : read_at_ns; }

    int64_t read_at_ns = 0;  // INT64_MAX: a read is in flight
    bool may_wait = false;   // that read
    bool is_stalled = false;
    // A filtered read waits at its server although the log grows. While the
    // mirror awaits the feed, a second one that does not wait runs beside it.
    int64_t hurry_at_ns = 0;  // as read_at_ns
    uint64_t replies = 0;     // that the follower has taken
  };
  struct Waiter {
    int64_t until_ns = 0;
    Done done;
  };
  struct Result {
    WatchResult news;
    Trail trail;
  };

  absl::Status Resume();
  void Advance();
  bool MustHurry(size_t feed) const;
  void StartRead(size_t feed, bool hurries);
  // Returns what a SharedReads::Done does.
  bool OnReply(size_t feed, bool hurries, int64_t sent_ns,
               const FeedFollower::Reply& reply);
  void OnFailure(size_t feed, int64_t sent_ns, const absl::Status& status);
  void EndWaits();
  void SetAlarm();

  // These require a mirror.
  void AdvanceMirror();
  void OnPage(const std::string& cursor, int64_t sent_ns,
              const OperationResult& result);
  void OnGet(PrefixMirror::Get get, int64_t sent_ns, OperationResult&& result);
  void OnMirrorFailure(uint32_t shard, int64_t sent_ns,
                       const absl::Status& status);
  void ReleaseMirrored(size_t feed);
  std::optional<size_t> FeedOf(uint32_t shard) const;

  Core* const core_;
  SharedReads* const reads_;
  const WatchOptions options_;
  const WatchFilter::Hold prefix_;
  FeedFollower follower_;
  const std::unique_ptr<PrefixMirror> mirror_;  // null without `with_expiry`
  std::vector<Reader> readers_;                 // by feed
  Done on_begun_;
  std::vector<Waiter> waiters_;
  std::deque<Result> results_;
  Bookmark bookmark_;
  absl::Status end_;  // comes after `results_`, and stays
  int64_t alarm_ns_ = INT64_MAX;
  int64_t waited_ns_ = 0;    // when somebody last waited
  int64_t returned_ns_ = 0;  // when somebody came back after a long time
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_READERS_WATCHER_H_
