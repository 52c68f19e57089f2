#include "control/core/logs/kept_logs.h"

#include <algorithm>

#include "common/check.h"
#include "control/core/state/epochs.h"
#include "control/core/state/loss_mark.h"
#include "control/core/state/plan_revision.h"
#include "control/core/view/facts.h"
#include "logstore/history_message.h"
#include "logstore/lineage_message.h"

namespace whale::control {
namespace {

const proto::KeptLog* StoredVerdictOn(uint32_t server,
                                      const proto::StoredShard& shard) {
  const auto found =
      std::ranges::find(shard.kept_logs(), server, &proto::KeptLog::server_id);
  return found == shard.kept_logs().end() ? nullptr : &*found;
}

logstore::Lineage LineageAcrossLosses(const proto::StoredShard& shard) {
  logstore::Lineage all = logstore::LineageFrom(shard.lineage_before_loss());
  // A coordinator of 0.20.0 drops entries from the middle of the two lists.
  if (all.size() + shard.lineage_size() > logstore::kMaxLineageEntries) {
    all.clear();
  }
  const logstore::Lineage newer = logstore::LineageFrom(shard.lineage());
  all.insert(all.end(), newer.begin(), newer.end());
  return all;
}

// Returns the LSN below which both have the same commits; 0: none is proven.
Lsn EndOfCommonPast(const logstore::Lineage& log,
                    const logstore::Lineage& shard) {
  Lsn end = kMaxLsn;
  for (auto own = log.rbegin(); own != log.rend(); ++own) {
    const auto common = std::ranges::find(shard, *own);
    if (common == shard.end()) {
      end = std::min(end, own->start);
      continue;
    }
    for (auto later = common + 1; later != shard.end(); ++later) {
      end = std::min(end, later->start);
    }
    return end;
  }
  return Lsn();
}

// Returns true if an ordinary cut has ended `epoch` before that loss.
bool EndedBefore(uint64_t epoch, const proto::LostWrites& loss,
                 const proto::StoredShard& shard) {
  const auto is_between = [&](const proto::EpochStart& entry) {
    return epoch < entry.epoch() && entry.epoch() < loss.epoch();
  };
  return std::ranges::any_of(shard.history(), is_between) ||
         std::ranges::any_of(shard.forgotten_history(), is_between);
}

bool ReachesInto(const proto::LostWrites& loss, const proto::ShardReport& log,
                 const proto::StoredShard& shard) {
  if (loss.epoch() <= log.epoch() || loss.begin() == loss.end()) return false;
  const uint64_t committed = std::min(log.committed(), log.announced());
  if (loss.only_skipped()) {
    // The recovery had all acknowledged writes, unless this server continued in
    // an epoch that the recovery has skipped.
    return committed > loss.begin() &&
           log.epoch() + kEpochsSkipped >= loss.epoch();
  }
  // A pool learns late of a commit, so its last records may be acknowledged.
  const uint64_t end =
      EndedBefore(log.epoch(), loss, shard) ? committed : log.announced();
  return end > loss.begin();
}

// An unfinished copy cannot be read. A log from before version 15 has no
// lineage. Emptying a shard, or choosing a branch, discards all earlier logs.
bool IsNeverKept(const proto::ShardReport& log,
                 const proto::StoredShard& shard) {
  return log.epoch() == 0 || log.incomplete() || log.lineage().empty() ||
         log.epoch() < std::max(shard.empty_epoch(), shard.chosen_epoch());
}

// Returns the LSN from which on the log may have acknowledged writes that the
// shard does not have; 0: from its beginning. Returns nothing if it has none.
std::optional<Lsn> OwnWritesFrom(const proto::ShardReport& log,
                                 const proto::StoredShard& shard,
                                 bool is_ahead) {
  if (IsNeverKept(log, shard)) return std::nullopt;
  const logstore::LogTip tip = logstore::TipOf(log);
  // A cut beside a running survivor has no entry in the lineage, but it removes
  // commits if the only mirror has an old pool.
  const Lsn common =
      std::min(EndOfCommonPast(tip.lineage, LineageAcrossLosses(shard)),
               logstore::HistoryFrom(shard.history()).EndOfLogIn(tip.epoch));
  Lsn from = tip.committed > common ? common : kMaxLsn;
  // A refill copies the survivor's log, which may reach into the named range.
  if (log.phase() != proto::SHARD_LEARNING || is_ahead) {
    for (const proto::LostWrites& loss : shard.lost()) {
      if (ReachesInto(loss, log, shard)) {
        from = std::min(from, Lsn(loss.begin()));
      }
    }
  }
  return from == kMaxLsn ? std::nullopt : std::optional(from);
}

std::optional<proto::KeptLog> VerdictOn(uint32_t server,
                                        const proto::ShardReport& log,
                                        const proto::StoredShard& shard,
                                        bool is_ahead = false) {
  const std::optional<Lsn> from = OwnWritesFrom(log, shard, is_ahead);
  if (!from) return std::nullopt;
  proto::KeptLog kept;
  kept.set_server_id(server);
  kept.set_epoch(log.epoch());
  kept.set_begin(from->value());
  kept.set_is_skipped(HasOnlySkippedCommits(server, log, shard));
  kept.set_end(kept.is_skipped() ? shard.unused_from() : log.announced());
  return kept;
}

// After a recovery, only the first cut shows how much the shard has.
bool AwaitsCutAfterLoss(const proto::StoredShard& shard) {
  return logstore::IsRejected(Epoch(shard.epoch()), shard);
}

// Returns true if the first cut after a loss is due, and the log has commits
// that no refill can have brought, because all members' logs end before them.
bool IsAheadOfSurvivors(const proto::ShardReport& log, const ShardView& view) {
  if (!AwaitsCutAfterLoss(view.stored())) return false;
  uint64_t end = 0;
  for (const uint32_t member : view.stored().members()) {
    const proto::ShardReport* own = view.ReportOf(member);
    if (own == nullptr || own->epoch() == 0) continue;
    if (own->phase() == proto::SHARD_ACTIVE) return false;  // it still grows
    end = std::max({end, own->announced(), own->committed()});
  }
  return end != 0 && log.committed() > end;
}

std::optional<proto::KeptLog> VerdictOn(uint32_t server,
                                        const ShardView& view) {
  const proto::ShardReport* log = view.ReportOf(server);
  const proto::KeptLog* stored = StoredVerdictOn(server, view.wanted());
  if (stored == nullptr && (log == nullptr || log->epoch() == 0)) {
    return std::nullopt;
  }
  // A member's own pool takes part in each cut. What the child of a split loses
  // before it takes over, it copies again.
  if ((view.IsMember(server) && !HasNewPool(view, server)) ||
      static_cast<int>(view.shard) >= ShardsWithKeys(view.cluster.stored)) {
    return std::nullopt;
  }
  if (stored != nullptr &&
      (log == nullptr || log->epoch() == stored->epoch())) {
    return *stored;
  }
  return VerdictOn(server, *log, view.stored(), IsAheadOfSurvivors(*log, view));
}

void ForgetGoneLogs(const proto::ServerReport& report, StateWriter* state) {
  for (int s = 0; s < state->wanted().shards_size(); ++s) {
    const proto::StoredShard& shard = state->wanted().shards(s);
    const proto::KeptLog* stored = StoredVerdictOn(report.server_id(), shard);
    if (stored == nullptr ||
        std::ranges::any_of(report.shards(), [&](const auto& log) {
          return log.shard() == shard.shard() && log.epoch() == stored->epoch();
        })) {
      continue;
    }
    auto* const all = state->Edit()->mutable_shards(s)->mutable_kept_logs();
    all->erase(std::ranges::find(*all, report.server_id(),
                                 &proto::KeptLog::server_id));
  }
}

}  // namespace

LogFate FateOfLog(const ShardView& view, uint32_t server) {
  const std::optional<proto::KeptLog> kept = VerdictOn(server, view);
  if (!kept) return LogFate::kOrdinary;
  return kept->is_released() ? LogFate::kReleased : LogFate::kKept;
}

bool MustKeepLog(const ShardView& view, uint32_t server) {
  const LogFate fate = FateOfLog(view, server);
  if (fate != LogFate::kOrdinary) return fate == LogFate::kKept;
  // A silent server may have gained the lost writes after its last report, and
  // obeys this directive when it wakes up.
  const proto::ShardReport* log = view.ReportOf(server);
  return log != nullptr && !view.IsMember(server) &&
         !IsNeverKept(*log, view.stored()) &&
         logstore::IsRejected(Epoch(log->epoch()), view.stored()) &&
         !view.cluster.IsPresent(server);
}

std::vector<proto::KeptLog> KeptLogsOf(const ShardView& view) {
  std::vector<proto::KeptLog> all;
  if (view.wanted().has_fork()) return all;
  for (const proto::StoredServer& server : view.cluster.wanted.servers()) {
    std::optional<proto::KeptLog> kept = VerdictOn(server.server_id(), view);
    if (kept && !kept->is_released()) all.push_back(*std::move(kept));
  }
  return all;
}

bool HasOnlySkippedCommits(uint32_t server, const proto::ShardReport& log,
                           const proto::StoredShard& shard) {
  // No change expects another branch at a member.
  if (shard.unused_from() == 0 || shard.has_fork() ||
      log.epoch() >= shard.epoch() || Contains(shard.members(), server)) {
    return false;
  }
  // A later skip has moved `unused_from`, but has used none of these versions.
  const proto::KeptLog* stored = StoredVerdictOn(server, shard);
  if (stored != nullptr && stored->epoch() == log.epoch()) {
    return stored->is_skipped();
  }
  const logstore::LogTip tip = logstore::TipOf(log);
  const logstore::Lineage lineage = logstore::LineageFrom(shard.lineage());
  const Lsn skipped_end(shard.unused_from());
  // A cut that skips versions has no running survivor, and so has an entry.
  const auto cut = std::find_if(lineage.rbegin(), lineage.rend(),
                                [&](const logstore::EpochId& entry) {
                                  return entry.start < skipped_end;
                                });
  return cut != lineage.rend() && cut->first_epoch > tip.epoch &&
         logstore::ForkFrom(tip, shard) == cut->start &&
         tip.committed <= skipped_end &&
         logstore::IdOf(tip.lineage, tip.epoch) ==
             logstore::IdOf(lineage, tip.epoch);
}

void NoteKeptLogs(const proto::ServerReport& report, StateWriter* state) {
  WHALE_CHECK(state->exists());
  ForgetGoneLogs(report, state);
  const uint32_t server = report.server_id();
  for (const proto::ShardReport& log : report.shards()) {
    const auto number = static_cast<int>(log.shard());
    if (number >= ShardsWithKeys(state->wanted())) continue;
    const proto::StoredShard& shard = state->wanted().shards(number);
    if (Contains(shard.members(), server) || shard.has_fork() ||
        AwaitsCutAfterLoss(shard) ||
        StoredVerdictOn(server, shard) != nullptr) {
      continue;
    }
    if (auto kept = VerdictOn(server, log, shard)) {
      *state->Edit()->mutable_shards(number)->add_kept_logs() =
          *std::move(kept);
      // A release that was decided before must not cover this log.
      RaisePlanRevision(state->Edit());
    }
  }
}

}  // namespace whale::control
