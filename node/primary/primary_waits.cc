#include "node/primary/primary_waits.h"

#include <cstddef>
#include <cstdint>

#include "primary/wait_reason.h"

namespace whale::node {

ShardWaits PrimaryWaits::Find() const {
  ShardWaits waits{.end = parts.state->log.end(),
                   .committed = writes.committer().committed()};
  if (waits.committed < waits.end) waits.commit = OfCommit();
  if (writes.committer().awaits_replication()) {
    waits.replicas = {WaitStage::kReplicas, LeastReplicated()};
  }
  if (writes.ordering().has_deferred()) {
    waits.unordered = OfDeferred();
  } else if (writes.gate().has_waiting()) {
    // With nothing in flight, writes wait at the gate only for their turn.
    waits.unordered = waits.commit
                          ? Wait{WaitStage::kPacing, waits.commit.server}
                          : Wait{WaitStage::kCpu, self()};
  } else if (writes.has_holds()) {
    waits.unordered = {WaitStage::kConflict};
  }
  return waits;
}

Wait PrimaryWaits::OfCommit() const {
  const metadata_mcast::CommitTracker& tracker = writes.committer().tracker();
  const Lsn committed = tracker.committed();
  // Backups get no metadata of a record that is not durable here, so they are
  // not to blame before that.
  if (tracker.acked(0) <= committed) {
    return {waits_for_own_disk ? WaitStage::kDisk : WaitStage::kPacing, self()};
  }
  size_t late = 0;
  ServerId first;
  for (size_t b = 0; b < backups.size(); ++b) {
    if (tracker.acked(b + 1) > committed) continue;
    if (late++ == 0) first = backups[b].id();
  }
  // If no backup has replied, this server's own link is as likely the cause.
  // But relayed records reach each backup only through the one before it.
  const bool all_are_late = late > 1 && late == backups.size() && !relays;
  if (late > 0) return {WaitStage::kCommit, all_are_late ? ServerId() : first};
  // With spare syncs, all members have the record, and too few disks do.
  for (size_t b = 0; b < backups.size(); ++b) {
    if (tracker.synced(b + 1) <= committed) {
      return {WaitStage::kDisk, backups[b].id()};
    }
  }
  return {WaitStage::kDisk, self()};
}

Wait PrimaryWaits::OfDeferred() const {
  using primary::WaitReason;
  switch (writes.ordering().waits_for().value_or(WaitReason::kSpace)) {
    case WaitReason::kPacing:
      return {WaitStage::kCpu, self()};  // the turn's scan budget is used up
    case WaitReason::kWindow:
      return {WaitStage::kWindow, LeastReplicated()};
    case WaitReason::kLearner:
      return {WaitStage::kLearner};
    case WaitReason::kSegment:
      return {WaitStage::kSegment, WithoutSegment()};
    case WaitReason::kSpace:
      break;
  }
  return {WaitStage::kSpace, Fullest()};
}

ServerId PrimaryWaits::LeastReplicated() const {
  const primary::Committer& committer = writes.committer();
  // All that is committed is replicated, so the commit is what is late.
  if (committer.replicated() >= committer.committed() &&
      committer.committed() < parts.state->log.end()) {
    return OfCommit().server;
  }
  for (size_t b = 0; b < backups.size(); ++b) {
    if (committer.progress().replicated(b) <= committer.replicated()) {
      return backups[b].id();
    }
  }
  return self();
}

ServerId PrimaryWaits::WithoutSegment() const {
  const logstore::Log& log = parts.state->log;
  const uint64_t next = log.SegmentOf(log.end()) + 1;
  if (!log.HasSegment(next)) return self();
  for (const BackupChannel& backup : backups) {
    if (!backup.HasSegment(next)) return backup.id();
  }
  return self();
}

ServerId PrimaryWaits::Fullest() const {
  ServerId fullest = self();
  uint32_t fullness = parts.state->space.fullness();
  for (const BackupChannel& backup : backups) {
    if (backup.fullness() <= fullness) continue;
    fullness = backup.fullness();
    fullest = backup.id();
  }
  return fullest;
}

}  // namespace whale::node
