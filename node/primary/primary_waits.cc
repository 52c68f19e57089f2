#include "node/primary/primary_waits.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>

#include "primary/wait_reason.h"

namespace whale::node {
namespace {

using BackupSpan = std::span<const BackupChannel>;

// Returns the first backup in the chain whose place matches, or else `self`.
ServerId FirstBackupOr(ServerId self, BackupSpan backups, auto matches) {
  for (size_t b = 0; b < backups.size(); ++b) {
    if (matches(b)) return backups[b].id();
  }
  return self;
}

// REQUIRES: the oldest record that is not committed is durable at `self`.
Wait WaitForBackups(const metadata_mcast::CommitTracker& tracker, ServerId self,
                    BackupSpan backups, bool relays) {
  const Lsn oldest = tracker.committed();
  const auto acked = [&](size_t b) { return tracker.acked(b + 1) > oldest; };
  const auto syncs = [&](size_t b) { return tracker.synced(b + 1) <= oldest; };
  const ServerId late = FirstBackupOr(self, backups, std::not_fn(acked));
  // With spare syncs, all members may have the record, and too few disks.
  if (late == self)
    return {WaitStage::kDisk, FirstBackupOr(self, backups, syncs)};
  // If no backup has replied, this server's own link is as likely the cause.
  // But relayed records reach each backup only through the one before it.
  const bool all_are_late = backups.size() > 1 && !relays &&
                            FirstBackupOr(self, backups, acked) == self;
  return {WaitStage::kCommit, all_are_late ? ServerId() : late};
}

Wait WaitOfDeferred(primary::WaitReason reason, const ShardParts& parts,
                    BackupSpan backups, ServerId least_replicated,
                    ServerId pacing_learner) {
  const ServerId self = parts.runtime->options.id;
  const logstore::Log& log = parts.state->log;
  const uint64_t next = log.SegmentOf(log.end()) + 1;
  switch (reason) {
    case primary::WaitReason::kPacing:
      return {WaitStage::kCpu, self};  // the turn's scan budget is used up
    case primary::WaitReason::kWindow:
      return {WaitStage::kWindow, least_replicated};
    case primary::WaitReason::kLearner:
      return {WaitStage::kLearner, pacing_learner};
    case primary::WaitReason::kSegment:
      return {WaitStage::kSegment, FirstBackupOr(self, backups, [&](size_t b) {
                return log.HasSegment(next) && !backups[b].HasSegment(next);
              })};
    case primary::WaitReason::kSpace:
      break;
  }
  const auto fullest =
      std::ranges::max_element(backups, {}, &BackupChannel::fullness);
  const bool is_backup = fullest != backups.end() &&
                         fullest->fullness() > parts.state->space.fullness();
  return {WaitStage::kSpace, is_backup ? fullest->id() : self};
}

}  // namespace

ShardWaits WaitsOfWrites(const ShardParts& parts, const PrimaryWrites& writes,
                         BackupSpan backups, bool waits_for_own_disk,
                         bool relays, ServerId pacing_learner) {
  const ServerId self = parts.runtime->options.id;
  const primary::Committer& committer = writes.committer();
  ShardWaits waits{.end = parts.state->log.end(),
                   .committed = committer.committed()};
  // Backups get no metadata of a record that is not durable here, so they are
  // not to blame before that.
  if (committer.tracker().acked(0) > waits.committed) {
    waits.commit = WaitForBackups(committer.tracker(), self, backups, relays);
  } else if (waits.committed < waits.end) {
    waits.commit = {waits_for_own_disk ? WaitStage::kDisk : WaitStage::kPacing,
                    self};
  }
  // If all that is committed is replicated, the commit is what is late.
  const Lsn replicated = committer.replicated();
  const ServerId least_replicated =
      waits.commit && replicated >= waits.committed
          ? waits.commit.server
          : FirstBackupOr(self, backups, [&](size_t b) {
              return committer.progress().replicated(b) <= replicated;
            });
  if (committer.awaits_replication()) {
    waits.replicas = {WaitStage::kReplicas, least_replicated};
  }
  if (writes.ordering().has_deferred()) {
    waits.unordered = WaitOfDeferred(
        writes.ordering().waits_for().value_or(primary::WaitReason::kSpace),
        parts, backups, least_replicated, pacing_learner);
  } else if (writes.gate().has_waiting()) {
    // With nothing in flight, writes wait at the gate only for their turn.
    waits.unordered = waits.commit
                          ? Wait{WaitStage::kPacing, waits.commit.server}
                          : Wait{WaitStage::kCpu, self};
  } else if (writes.has_holds()) {
    waits.unordered = {WaitStage::kConflict};
  }
  return waits;
}

}  // namespace whale::node
