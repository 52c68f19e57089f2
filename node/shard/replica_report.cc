// The report of one shard to the coordinator.

#include <algorithm>

#include "logstore/history_message.h"
#include "logstore/lineage_message.h"
#include "node/shard/replica.h"

namespace whale::node {
namespace {

// The others are reported once these are settled.
constexpr int kMaxReportedMissing = 1024;

void ReportMissing(const replica::MissingValues& missing,
                   proto::ShardReport* report) {
  report->set_missing_values(missing.missing_count());
  report->set_lost_values(missing.lost_count());
  missing.ForEachMissing([report](const replica::MissingValue& value) {
    if (report->missing_size() == kMaxReportedMissing) return false;
    proto::MissingValue* added = report->add_missing();
    added->set_lsn(value.version);
    added->set_key_hash(value.hash);
    added->set_checksum(value.checksum);
    added->set_record_bytes(value.record_bytes);
    return true;
  });
}

// Neighbours are reported as one range.
void ReportHoles(const replica::BackupLog& log, proto::ShardReport* report) {
  log.ForEachHole([report](replica::LsnRange hole) {
    const int last = report->holes_size() - 1;
    if (last >= 0 && report->holes(last).end() == hole.begin.value()) {
      report->mutable_holes(last)->set_end(hole.end.value());
      return;
    }
    proto::LsnRange* added = report->add_holes();
    added->set_begin(hole.begin.value());
    added->set_end(hole.end.value());
  });
}

}  // namespace

proto::ShardPhase Replica::ReportedPhase() const {
  switch (phase_ == Phase::kStopping ? reported_while_stopping_ : phase_) {
    case Phase::kAbsent:
      return proto::SHARD_ABSENT;
    case Phase::kRecovered:
      return proto::SHARD_RECOVERED;
    case Phase::kStopping:
    case Phase::kStopped:
      return proto::SHARD_STOPPED;
    case Phase::kSealed:
      return proto::SHARD_SEALED;
    case Phase::kAdopted:
      return proto::SHARD_ADOPTED;
    case Phase::kActive:
      return proto::SHARD_ACTIVE;
    case Phase::kLearning:
      return proto::SHARD_LEARNING;
    case Phase::kReleased:
      return proto::SHARD_RELEASED;
  }
  return proto::SHARD_ABSENT;
}

void Replica::FillLoad(proto::ShardLoad* load) const {
  load->set_shard(shard_.value());
  load->set_reads(reads_ + answers_.bundled_gets());
  load->set_read_bytes(answers_.long_read_bytes());
  load->set_writes(writes_);
  load->set_committed(state_.committed.value());
}

void Replica::FillReport(proto::ShardReport* report) const {
  report->set_shard(shard_.value());
  report->set_phase(ReportedPhase());
  report->set_epoch(durable_.epoch().value());
  report->set_ended_epoch(durable_.ended_epoch().value());
  report->set_announced(state_.backup_log.announced().value());
  report->set_durable(state_.backup_log.durable().value());
  report->set_committed(state_.committed.value());
  report->set_applied(state_.Applied().value());
  report->set_damaged(!news_.damage.empty());
  report->set_damage(news_.damage);
  report->set_records(state_.index.size());
  report->set_time_ms(state_.time.committed_ms());
  // A restart forgets the limit. The floor shows how far it had come.
  report->set_limit(std::max(state_.limit, state_.log.begin()).value());
  report->set_claimed(claimed_.value());
  report->set_incomplete(durable_.saved().incomplete);
  report->set_has_adopted(durable_.has_adopted());
  report->set_is_learner(durable_.saved().is_learner);
  report->set_adopted_epoch(durable_.adopted_epoch().value());
  report->set_restored(durable_.saved().restored);
  report->set_fullness(state_.cleaner.fullness());
  report->set_slots(runtime_->pool->quota(shard_));
  report->set_capacity_bytes(state_.cleaner.capacity());
  report->set_live_bytes(state_.live.total().live);
  report->set_deleted_keys(state_.live.total().deleted_keys);
  report->set_reserved_keys(state_.live.reserved().keys);
  report->set_volumes(state_.live.reserved().volumes);
  report->set_tombstone_bytes(state_.live.total().tombstones);
  report->set_gathered_bytes(state_.cleaner.counters().copied_bytes);
  report->set_open_sessions(state_.sessions.size());
  // Needed to check the configuration store, and to rebuild it.
  state_.sessions.ForEach([report](SessionId session) {
    report->set_highest_client(
        std::max(report->highest_client(), wire::ClientOf(session.value())));
  });
  report->set_epoch_committed(durable_.saved().committed_start.value());
  if (wanted_.has_policy()) *report->mutable_policy() = wanted_.policy();
  report->set_log_bytes(uint64_t{state_.cleaner.UsedSlots()} *
                        state_.log.segment_bytes());
  report->set_history_bytes(state_.committed -
                            std::min(state_.committed, state_.log.begin()));
  report->set_has_lease(phase_ == Phase::kActive && gate_.HadLease());
  // Rounded up, because 0 stands for unknown.
  report->set_peer_round_trip_us((peer_leases_.round_trip_ns() + 999) / 1000);
  logstore::FillHistory(durable_.saved().history, report->mutable_history());
  logstore::FillLineage(durable_.saved().lineage, report->mutable_lineage());
  report->set_has_moved_keys(phase_ == Phase::kActive &&
                             state_.keys.is_serving() && state_.HasMovedKeys());
  if (phase_ == Phase::kActive && news_.split_epoch == durable_.epoch()) {
    *report->mutable_split_copy() = news_.split_copy;
  }
  report->set_has_all_values(state_.missing.missing_count() == 0 &&
                             state_.Applied() >=
                                 durable_.saved().committed_start);
  ReportHoles(state_.backup_log, report);
  if (phase_ == Phase::kActive) ReportMissing(state_.missing, report);
  for (const uint32_t peer : fetched_from_) report->add_fetched_from(peer);
  for (const ServerId peer : unreached_) report->add_unreached(peer.value());
  if (const Role* role = this->role()) role->FillReport(report);
}

}  // namespace whale::node
