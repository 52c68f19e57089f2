// Decides when a primary wakes its backups, repeats the commit watermark, and
// takes its next turn (primary/README.md).
//
// Deliveries are one-sided, so they do not wake a backup. A backup that sleeps
// works off its deliveries on a timer. This class wakes it earlier whenever
// somebody waits for that. A missing or needless wake-up only costs time.
//
// Thread-safety: none. Ownership: all that it is given outlives it.
#ifndef WHALE_NODE_PRIMARY_WAKEUPS_H_
#define WHALE_NODE_PRIMARY_WAKEUPS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "chain/steady_flow.h"
#include "node/base/configuration.h"
#include "node/primary/backup_channel.h"
#include "node/primary/primary_writes.h"
#include "node/primary/replication.h"
#include "node/roles/shard_parts.h"
#include "primary/relayed_range.h"

namespace whale::node {

class Wakeups {
 public:
  // `feeds_eagerly`: see chain::MirrorFeed.
  Wakeups(const ShardParts& parts, const Configuration* configuration,
          std::span<BackupChannel> backups, const PrimaryWrites* writes,
          const primary::RelayedRange* relayed, Replication* replication,
          bool feeds_eagerly);

  // The backup serves reads, so it needs commit watermarks early.
  void OnReaders(size_t backup);
  // Reads the progress cells if that is due. Returns true if there was news.
  bool ReadProgress();
  void OnReplicated(Lsn replicated) {
    if (replicated >= replication_->sendable()) lag_since_ns_ = now_ns();
  }
  // Call it after each Replication::Send. `spares_syncs`: see primary::Pacer.
  void OnSent(const Replication::Sent& sent, bool spares_syncs);

  // When the next turn is due without an event, and when a server that is
  // awake anyway should take one.
  int64_t NextTurnNs() const;
  int64_t NextLookNs() const;
  // All backups had everything until then.
  int64_t lag_since_ns() const { return lag_since_ns_; }

 private:
  struct Backup {
    int64_t readers_until_ns = 0;
    int64_t told_at_ns = 0;  // of its newest progress cell
    int64_t woken_at_ns = 0;
    Lsn acked_at_wake;
    int64_t acked_at_ns = 0;  // when a wake-up first saw it
  };

  int64_t now_ns() const { return parts_.runtime->now_ns; }
  void RepeatCommit();
  int64_t CommitDueNs(size_t backup) const;
  void FeedChain(bool spares_syncs);
  void WakeWhereNeeded();
  // Returns true if the backup holds something up and may be asleep.
  // `lag_since_ns`: since when it may have had something to tell.
  bool NeedsWaking(size_t backup, int64_t lag_since_ns) const;
  // Returns true if the last wake-up is too recent for another.
  bool IsWakeInVain(size_t backup);
  void Wake(size_t backup);
  // Returns true if nobody waits for a turn of any backup, and turns are
  // costly.
  bool MayBackupsRest() const {
    return parts_.runtime->delays_news && CompletionsSuffice();
  }
  [[gnu::noinline]] bool CompletionsSuffice() const;

  const ShardParts parts_;
  const Configuration* const configuration_;
  const std::span<BackupChannel> channels_;
  const PrimaryWrites* const writes_;
  const primary::RelayedRange* const relayed_;
  Replication* const replication_;
  // A commit watermark that no delivery carries is sent after this long, if
  // somebody may wait for it.
  const int64_t idle_commit_ns_;
  const BackupChannel* const hinted_;  // the one that may get hints, or null

  std::array<Backup, logstore::kMaxBackups> backups_;
  chain::MirrorFeed feed_;
  Lsn seen_hint_;
  int64_t last_delivery_ns_ = 0;
  int64_t progress_read_at_ns_ = 0;
  int64_t lag_since_ns_;
};

}  // namespace whale::node

#endif  // WHALE_NODE_PRIMARY_WAKEUPS_H_
