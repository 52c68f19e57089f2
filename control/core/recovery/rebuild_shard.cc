#include "control/core/recovery/rebuild_shard.h"

#include <algorithm>
#include <tuple>

#include "control/core/logs/pool_judgment.h"
#include "control/core/state/epochs.h"
#include "control/core/state/loss_mark.h"
#include "control/core/state/options.h"
#include "control/core/state/server_list.h"

namespace whale::control {
namespace {

// Takes epoch, history, A and T from the newest epoch that is known.
void TakeNewestEpoch(const std::vector<SealedMember>& reports,
                     uint64_t first_lsn, RebuiltShard* rebuilt) {
  proto::StoredShard& shard = rebuilt->shard;
  for (const SealedMember& holder : reports) {
    const proto::ShardReport& report = *holder.report;
    if (report.epoch() <= shard.epoch() || report.history().empty()) continue;
    AdoptEpoch(report.epoch(), &shard);
    *shard.mutable_history() = report.history();
    *shard.mutable_lineage() = report.lineage();
    shard.set_start(report.history().rbegin()->start());
  }
  uint64_t committed = std::max(shard.committed(), first_lsn);
  for (const SealedMember& holder : reports) {
    const proto::ShardReport& report = *holder.report;
    if (report.epoch() != shard.epoch()) continue;
    shard.set_spare_syncs(report.spare_syncs());
    committed = std::max(committed, report.epoch_committed());
    if (report.damaged()) continue;
    committed = std::max(committed, report.committed());
  }
  rebuilt->known_committed = committed;
  shard.set_committed(std::min(committed, shard.start()));
}

// Pools below version 15 do not mark an unfinished copy, so their log may be a
// learner's. The cut lets no such log count against a longer one.
bool MayBeMember(const proto::ShardReport& report,
                 const RebuiltShard& rebuilt) {
  const uint64_t epoch = rebuilt.shard.epoch();
  if (report.epoch() == 0 || report.incomplete() ||
      (report.is_learner() && report.epoch() == epoch)) {
    return false;
  }
  switch (report.phase()) {
    case proto::SHARD_RECOVERED:
      return report.epoch() == epoch &&
             (report.damaged() || report.restored() || report.may_lag() ||
              report.announced() >= rebuilt.known_committed);
    case proto::SHARD_SEALED:
      return report.epoch() == epoch || report.ended_epoch() == epoch;
    case proto::SHARD_STOPPED:
    case proto::SHARD_ADOPTED:
    case proto::SHARD_ACTIVE:
      return report.epoch() == epoch;
    default:
      return false;
  }
}

// Adds those of `reports` of which `is_member` is true.
template <typename Predicate>
void AddMembers(const std::vector<SealedMember>& reports, uint64_t first_lsn,
                Predicate is_member, RebuiltShard* rebuilt) {
  proto::StoredShard& shard = rebuilt->shard;
  for (const SealedMember& holder : reports) {
    if (!is_member(*holder.report) ||
        Contains(shard.members(), holder.server) ||
        shard.members_size() == static_cast<int>(kMaxReplicas)) {
      continue;
    }
    shard.add_members(holder.server);
    const uint64_t end = AnnouncedInHistory(*holder.report, shard, first_lsn);
    rebuilt->longest_log = std::max(rebuilt->longest_log, end);
    // A process that kept running may not have announced the last commits yet.
    const bool may_be_short = holder.report->has_adopted() ||
                              holder.report->restored() ||
                              holder.report->may_lag() ||
                              holder.report->phase() == proto::SHARD_ACTIVE;
    const LogFacts facts{
        .first_lsn = first_lsn,
        .committed = may_be_short ? 0 : rebuilt->known_committed};
    rebuilt->is_complete |= JudgePool(holder, shard, facts).is_complete();
  }
}

// The newest epoch below the shard's that a pool has; 0: none.
uint64_t EpochBefore(const std::vector<SealedMember>& reports, uint64_t epoch) {
  uint64_t before = 0;
  for (const SealedMember& holder : reports) {
    if (holder.report->epoch() >= epoch) continue;
    before = std::max(before, holder.report->epoch());
  }
  return before;
}

// The newest epoch first, then the primary that serves. The cut takes the first
// member for the primary, which a running backup is known not to be.
std::vector<SealedMember> BestFirst(std::vector<SealedMember> reports) {
  const auto rank = [](const SealedMember& holder) {
    const proto::ShardReport& report = *holder.report;
    return std::tuple(report.epoch(), report.replicated() > 0,
                      report.phase() != proto::SHARD_ACTIVE, report.durable());
  };
  std::stable_sort(
      reports.begin(), reports.end(),
      [&](const auto& a, const auto& b) { return rank(a) > rank(b); });
  return reports;
}

// A learner's copy shows that its server has adopted no later epoch, but not
// where the log ends. Only a member that kept running makes up for that.
uint32_t CountWitnesses(const std::vector<SealedMember>& reports,
                        const proto::StoredShard& shard) {
  const bool end_is_known =
      std::ranges::any_of(reports, [&](const auto& holder) {
        return holder.report->adopted_epoch() == shard.epoch();
      });
  return static_cast<uint32_t>(
      std::ranges::count_if(reports, [&](const auto& holder) {
        return holder.report->epoch() != 0 &&
               (end_is_known || !holder.report->is_learner());
      }));
}

}  // namespace

RebuiltShard RebuildShard(const proto::StoredShard& old,
                          const std::vector<SealedMember>& reports,
                          uint64_t first_lsn) {
  RebuiltShard rebuilt;
  proto::StoredShard& shard = rebuilt.shard;
  shard.set_shard(old.shard());
  AdoptEpoch(old.epoch(), &shard);
  shard.set_committed(old.committed());
  shard.set_start(old.start());
  shard.set_reached(old.reached());
  shard.set_unused_from(old.unused_from());
  *shard.mutable_history() = old.history();
  *shard.mutable_lineage() = old.lineage();
  *shard.mutable_lost() = old.lost();
  shard.set_proven_loss_epoch(old.proven_loss_epoch());
  TakeNewestEpoch(reports, first_lsn, &rebuilt);
  uint64_t highest = std::max(shard.epoch(), old.reserved_epoch());
  for (const SealedMember& holder : reports) {
    highest = std::max(highest, holder.report->ended_epoch());
  }
  ReserveEpoch(highest + 1, &shard);

  const std::vector<SealedMember> best = BestFirst(reports);
  const uint64_t epoch = shard.epoch();
  const auto add = [&](auto is_member) {
    AddMembers(best, first_lsn, is_member, &rebuilt);
  };
  add([&](const auto& report) { return MayBeMember(report, rebuilt); });
  if (!rebuilt.is_complete) {
    // The epoch was stored, and its members had not adopted it yet.
    const uint64_t before = EpochBefore(reports, epoch);
    add([&](const auto& report) {
      return before != 0 && report.epoch() == before &&
             report.ended_epoch() >= epoch;
    });
  }
  const bool has_a_member = rebuilt.is_complete;
  if (!has_a_member) {
    add([&](const auto& report) {
      return epoch != 0 && report.epoch() == epoch;
    });
    rebuilt.is_complete = false;  // a learner's copy may end anywhere
  }

  rebuilt.holders.assign(shard.members().begin(), shard.members().end());
  for (const SealedMember& holder : best) {
    if (holder.report->epoch() != 0 &&
        !Contains(rebuilt.holders, holder.server)) {
      rebuilt.holders.push_back(holder.server);
    }
  }
  rebuilt.witnesses = CountWitnesses(reports, shard);
  return rebuilt;
}

void AddLost(uint64_t epoch, uint64_t begin, uint64_t end,
             proto::StoredShard* shard) {
  proto::LostWrites* lost = shard->add_lost();
  lost->set_epoch(epoch);
  lost->set_begin(begin);
  lost->set_end(end);
}

void AllowForLoss(uint64_t segment_bytes, bool is_lossy,
                  RebuiltShard* rebuilt) {
  proto::StoredShard& shard = rebuilt->shard;
  ReserveEpoch(shard.reserved_epoch() + kEpochsSkipped, &shard);
  AddLost(shard.reserved_epoch(), rebuilt->known_committed,
          std::max({rebuilt->longest_log, rebuilt->known_committed,
                    shard.start(), shard.unused_from()}) +
              shard.policy().window_bytes() + 2 * segment_bytes,
          &shard);
  shard.mutable_lost()->rbegin()->set_only_skipped(!is_lossy);
  // The operator has accepted the loss, and is not asked a second time.
  if (is_lossy) shard.clear_spare_syncs();
}

}  // namespace whale::control
