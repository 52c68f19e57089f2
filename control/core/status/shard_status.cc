#include "control/core/status/shard_status.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/check.h"
#include "control/core/health/fitness.h"
#include "control/core/health/suspicions.h"
#include "control/core/logs/kept_logs.h"
#include "control/core/members/activation.h"
#include "control/core/members/damage.h"
#include "control/core/members/links.h"
#include "control/core/members/member_health.h"
#include "control/core/members/missing.h"
#include "control/core/members/second_member.h"
#include "control/core/members/stand_ins.h"
#include "control/core/recovery/kept_pools.h"
#include "control/core/recovery/not_serving.h"
#include "control/core/state/next_policy.h"

namespace whale::control {
namespace {

// Servers learn of a change only once its epoch is stored, and serve until
// then. After a failure clients had better wait quietly, unless that write is
// not about to happen.
bool ServesUntilReserved(const ShardView& view) {
  const Change* change = view.change();
  return change != nullptr && !view.is_reserved() &&
         change->In<Change::Reserving>() &&
         (change->is_planned || !view.cluster.store_trouble.empty()) &&
         view.state.activation.may_serve && AllMembersServe(view);
}

uint32_t SourceOfCopies(const ShardView& view) {
  const Refill* refill = RefillUnderWay(view);
  return refill != nullptr ? refill->source : view.stored().members(0);
}

void AddComing(const ShardView& view, uint32_t server,
               const CopyProgress& progress, proto::ClusterStatus* status) {
  const Copied copied = CopiedBy(view, server, SourceOfCopies(view));
  proto::ShardMove* move = status->add_moves();
  move->set_shard(view.shard);
  move->set_server_id(server);
  move->set_total_bytes(copied.total_bytes);
  move->set_waits_for(WhyUnfit(view, server));
  const proto::ShardReport* own = view.ReportOf(server);
  if (own == nullptr || own->phase() != proto::SHARD_LEARNING) return;
  move->set_copied_bytes(copied.bytes);
  move->set_bytes_per_second(progress.BytesPerSecond(server, view.shard));
}

void AddLeaving(const ShardView& view, uint32_t server,
                proto::ClusterStatus* status) {
  proto::ShardMove* move = status->add_moves();
  move->set_shard(view.shard);
  move->set_server_id(server);
  move->set_leaving(true);
  if (!AllPlacedAreWhole(view)) {
    move->set_waits_for("the replicas that stay are not whole yet");
  }
}

// How far a server is that is to become a member; empty: it has not begun.
std::string TextOfLearner(const ShardView& view, uint32_t server) {
  std::string text = WhyUnfit(view, server);
  const proto::ShardReport* own = view.ReportOf(server);
  const proto::ShardReport* primary = view.ReportOf(view.stored().members(0));
  if (!text.empty() || own == nullptr || primary == nullptr) return text;
  text = CopiedText(view, server, SourceOfCopies(view));
  const auto add_pause = [&](const Pauses& pauses, const char* why) {
    if (!IsPaused(pauses, server, view.now_ns())) return;
    const int64_t left_ns = pauses.at(server).until_ns - view.now_ns();
    absl::StrAppend(&text, "; it was ", why, " and becomes a member in ",
                    left_ns / 1'000'000'000 + 1, " s at the earliest");
  };
  add_pause(view.state.health.damage_pauses, "damaged");
  add_pause(view.state.health.link_pauses, "unreachable or stalled");
  const Suspect& suspect = view.cluster.suspicions.Of(server);
  if (suspect.recovers_from != Cause::kNone) {
    add_pause({{server, suspect.rest}},
              suspect.recovers_from == Cause::kSlow ? "slow" : "stalled");
  }
  return text;
}

}  // namespace

proto::ShardEntry EntryFor(const ShardView& view) {
  const proto::StoredShard& stored = view.stored();
  proto::ShardEntry entry;
  entry.set_shard(view.shard);
  entry.set_epoch(stored.epoch());
  *entry.mutable_members() = stored.members();
  *entry.mutable_policy() = stored.policy();
  entry.set_peer_lease_us(stored.peer_lease_us());
  entry.set_spare_syncs(stored.spare_syncs());
  *entry.mutable_placed() = stored.placed();
  *entry.mutable_fixed_chain() = stored.fixed_chain();
  entry.set_active(view.serves() || ServesUntilReserved(view));
  if (!entry.active()) entry.set_why_not(WhyNotServing(view));
  return entry;
}

bool IsPausedAsPlanned(const ShardView& view) {
  if (!view.cluster.store_trouble.empty() ||
      !std::ranges::all_of(view.stored().members(),
                           [&](uint32_t id) { return IsFit(view, id); })) {
    return false;
  }
  // The child of a split has not taken over its keys yet. Its copy says that it
  // waits only if space or values are missing.
  if (view.serves()) {
    const proto::ShardReport* primary = view.ReportOf(view.stored().members(0));
    return primary != nullptr && primary->split_copy().waits_for().empty();
  }
  // A member may report, and still never do its part.
  const auto is_timely = [&](const ChangeProgress& progress) {
    return !TookTooLong(view, progress.counted_until_ns);
  };
  if (const Change* change = view.change()) {
    return change->is_planned && is_timely(change->progress);
  }
  const Activation& activation = view.state.activation;
  return activation.is_planned && activation.progress &&
         is_timely(*activation.progress);
}

std::string WhyFewerReplicas(const ShardView& view) {
  const auto has = static_cast<uint32_t>(view.stored().members_size());
  const uint32_t wanted = view.cluster.stored.replicas();
  if (has >= wanted) return "";
  std::vector<std::string> others;
  for (const uint32_t server : Learners(view)) {
    std::string text = TextOfLearner(view, server);
    if (!text.empty()) others.push_back(std::move(text));
  }
  for (const uint32_t server : view.stored().placed()) {
    if (FateOfLog(view, server) == LogFate::kOrdinary) continue;
    const std::string unfit = WhyUnfit(view, server);
    others.push_back(unfit.empty() ? absl::StrCat("server ", server,
                                                  " frees its released log")
                                   : unfit);
  }
  // A recovery has known too few servers.
  if (static_cast<uint32_t>(view.stored().placed_size()) < wanted) {
    others.emplace_back(
        "too few are planned; add servers, and run `whale admin set-replicas`");
  }
  return absl::StrCat(has, " of ", wanted,
                      " replicas: ", absl::StrJoin(others, ", "));
}

std::string WhyFewerCopies(const proto::StoredShard& shard) {
  WHALE_CHECK(HasTooFewMembers(shard));
  return absl::StrCat(
      "writes have fewer copies than asked: ", shard.members_size(),
      " instead of the ", PlannedPolicy(shard).min_replicas(),
      " of --min-replicas, until more replicas have joined");
}

std::string WhyStillDamaged(const ShardView& view) {
  if (!view.state.activation.may_serve || !DamageForbidsChange(view)) return "";
  const uint32_t whole = WholeMembers(view);
  std::string text = absl::StrCat(
      "server ", DamagedMember(view),
      " is damaged and cannot be replaced: that takes ", LeastSurvivors(view),
      " whole replicas, and there are ", whole,
      ". Start the other servers of this shard and let them copy it");
  if (whole > 0) {
    absl::StrAppend(&text, ", or let fewer replicas go on: `whale admin ",
                    "set-policy --min-replicas ", whole, " --shards ",
                    view.shard, "`");
  }
  return text;
}

void AddMoves(const ShardView& view, const CopyProgress& progress,
              proto::ClusterStatus* status) {
  for (const uint32_t server : view.stored().placed()) {
    if (view.IsMember(server) || FateOfLog(view, server) == LogFate::kKept) {
      continue;
    }
    AddComing(view, server, progress, status);
  }
  if (std::string kept = KeptPoolsText(view); !kept.empty()) {
    status->add_warnings(std::move(kept));
  }
  for (const uint32_t member : view.stored().members()) {
    if (!view.IsPlaced(member)) AddLeaving(view, member, status);
  }
}

void AddMissing(const ShardView& view, proto::ClusterStatus* status) {
  const proto::StoredShard& stored = view.stored();
  uint64_t lost = 0;
  uint64_t missing = 0;
  for (const uint32_t member : stored.members()) {
    const proto::ShardReport* report = view.ReportOf(member);
    if (report == nullptr || report->epoch() != stored.epoch()) continue;
    lost = std::max(lost, report->lost_values());
    missing = std::max(missing, report->missing_values());
  }
  if (!stored.lacks_values() && lost == 0) return;
  proto::ShardMissing* entry = status->add_missing();
  entry->set_shard(view.shard);
  entry->set_lost_values(lost);
  entry->set_lacks_values(stored.lacks_values());
  *entry->mutable_may_be_at() = stored.missing_at();
  for (const auto& [lsn, value] : MissingAtMembers(view).by_lsn) {
    *entry->add_first() = value;
  }
  entry->set_values(
      std::max(missing, static_cast<uint64_t>(entry->first_size())));
}

}  // namespace whale::control
