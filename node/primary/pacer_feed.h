// Shows the pacer copies of the primary's positions, and hands out its advice
// (primary/README.md). It only reads the commit path.
//
// Thread-safety: none. Ownership: all that it is given outlives it.
#ifndef WHALE_NODE_PRIMARY_PACER_FEED_H_
#define WHALE_NODE_PRIMARY_PACER_FEED_H_

#include <cstddef>
#include <cstdint>
#include <span>

#include "node/base/configuration.h"
#include "node/primary/backup_channel.h"
#include "node/primary/primary_route.h"
#include "node/primary/primary_writes.h"
#include "node/primary/replication.h"
#include "node/roles/shard_parts.h"
#include "primary/pacer.h"
#include "primary/unsent_records.h"

namespace whale::node {

class PacerFeed {
 public:
  PacerFeed(const ShardParts& parts, const Configuration* configuration,
            std::span<const BackupChannel> backups, const PrimaryWrites* writes,
            const PrimaryRoute* route, const Replication* replication);

  // Each result is valid until the next call.
  // `may_wait`: records may be left for a later round.
  const primary::Advice& AdviseRound(bool may_wait) {
    if (route_->relayed().exists()) [[unlikely]] {
      ShowRelayedRound();
    } else if (fence_waits_ && replication_->has_unsent()) {
      ShowRound(may_wait);
    }
    return advice();
  }
  // Call it for the backup's first message.
  const primary::Advice& AdviseBackup(size_t backup);
  // Call it every few milliseconds.
  const primary::Advice& AdviseRoute();
  // Call it more often, as long as `follows_host` or the limit is raised.
  const primary::Advice& AdviseLimit();
  bool follows_host() const { return pacer_.follows_host(); }

  void OnBackupReady(size_t backup);
  // REQUIRES: `sent` has a round.
  void OnRound(const Replication::Sent& sent) {
    if (pacer_.shapes_rounds()) pacer_.OnShapedRound(sent.round.end, now_ns());
    if (sent.waits_for_disk && pacer_.follows_disks()) TimeDisks(sent.round);
  }
  void OnCommitted() {
    if (pacer_.shapes_rounds())
      pacer_.OnCommitted(parts_.state->committed, now_ns());
  }
  void OnTurnEnd() {
    if (pacer_.is_timing()) ShowReached();
  }

  bool spares_syncs() const { return pacer_.spares_syncs(now_ns()); }
  bool shapes_rounds() const { return pacer_.shapes_rounds(); }
  // Returns when records that wait for a later round need new advice.
  int64_t NextRoundNs() const {
    if (!replication_->has_unsent()) return INT64_MAX;
    if (is_misadvised_) return now_ns();
    return pacer_.shapes_rounds() ? pacer_.NextRoundNs(positions()) : INT64_MAX;
  }

 private:
  int64_t now_ns() const { return parts_.runtime->now_ns; }
  const primary::Advice& advice() {
    return is_misadvised_ ? Misadvised() : pacer_.advice();
  }
  [[gnu::noinline]] const primary::Advice& Misadvised();
  primary::Pacer::Positions positions() const;
  [[gnu::noinline]] void ShowRound(bool may_wait);
  [[gnu::noinline]] void ShowRelayedRound();
  [[gnu::noinline]] void TimeDisks(replica::LsnRange round);
  [[gnu::noinline]] void ShowReached();
  // Adds this shard's load to the server's, and returns the verdict on that.
  bool LinkWantsRelay();

  const ShardParts parts_;
  const Configuration* const configuration_;
  const std::span<const BackupChannel> backups_;
  const PrimaryWrites* const writes_;
  const PrimaryRoute* const route_;
  const Replication* const replication_;
  const bool fence_waits_;
  const bool is_misadvised_;  // see ServerOptions::misadvise

  primary::Pacer pacer_;
  primary::UnsentFinder unsent_;
  uint64_t counted_large_bytes_ = 0;  // in LinkLoad::totals
  primary::Advice misadvice_;
};

}  // namespace whale::node

#endif  // WHALE_NODE_PRIMARY_PACER_FEED_H_
