#include "control/core/recovery/kept_pools.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/check.h"
#include "control/core/logs/kept_logs.h"
#include "control/core/logs/pool_judgment.h"
#include "control/core/recovery/forks.h"
#include "control/core/recovery/rebuild_shard.h"
#include "logstore/lineage_message.h"

namespace whale::control {
namespace {

std::string WhatOnlyItHas(const proto::KeptLog& kept) {
  const std::string server = absl::StrCat("server ", kept.server_id());
  if (kept.begin() == 0) {
    return absl::StrCat(server,
                        " may have writes that the shard has lost, because "
                        "the two no longer remember a common past");
  }
  return absl::StrCat(server, kept.is_skipped() ? " has" : " may have",
                      " acknowledged writes that the shard has lost, with "
                      "versions from ",
                      kept.begin(), " to ", kept.end() - 1);
}

std::string WhatOnlyTheyHave(const std::vector<proto::KeptLog>& all) {
  return absl::StrJoin(all, "; ", [](std::string* text, const auto& kept) {
    text->append(WhatOnlyItHas(kept));
  });
}

void Release(proto::KeptLog kept, proto::StoredShard* shard) {
  // The range also lets the server free a log of another branch.
  if (kept.is_skipped() && !logstore::IsRejected(Epoch(kept.epoch()), *shard)) {
    AddLost(kept.epoch() + 1, kept.begin(), kept.end(), shard);
  }
  kept.set_is_released(true);
  auto* const all = shard->mutable_kept_logs();
  const auto stored =
      std::ranges::find(*all, kept.server_id(), &proto::KeptLog::server_id);
  *(stored == all->end() ? all->Add() : &*stored) = kept;
}

}  // namespace

std::string KeptPoolsText(const ShardView& view) {
  const std::vector<proto::KeptLog> all = KeptLogsOf(view);
  if (all.empty()) return "";
  std::string text =
      absl::StrCat("shard ", view.shard, ": ", WhatOnlyTheyHave(all),
                   ". Such a pool is kept, and is no replica of the shard. ",
                   kHowToSaveAKeptPool);
  // Without a complete member, the kept pool may be the best one that is left.
  if (const auto members = CompleteMembers(view); !members.empty()) {
    absl::StrAppend(&text, ". `whale admin choose-branch ", view.shard, " ",
                    members.front(), "` releases it, to be overwritten");
  }
  return text;
}

absl::StatusOr<BranchChoice> ChooseBesideKeptPools(const ShardView& view,
                                                   uint32_t server) {
  WHALE_CHECK(!view.wanted().has_fork());
  std::vector<proto::KeptLog> all = KeptLogsOf(view);
  if (all.empty()) {
    return absl::FailedPreconditionError(absl::StrCat(
        "shard ", view.shard, " has one history; there is nothing to choose"));
  }
  BranchChoice choice{.state = view.cluster.wanted};
  proto::StoredShard* shard =
      choice.state.mutable_shards(static_cast<int>(view.shard));
  const auto named = std::ranges::find(all, server, &proto::KeptLog::server_id);
  if (named != all.end() && named->is_skipped() &&
      view.cluster.IsPresent(server) &&
      logstore::ForkFrom(logstore::TipOf(*view.ReportOf(server)), *shard)) {
    // The versions to skip are known only when the members have stopped.
    StopForFork({server, view.ReportOf(server)}, Lsn(named->begin()), shard);
    choice.loss = absl::StrCat(
        "shard ", view.shard,
        " stops, and nothing is chosen yet. To discard all its writes since "
        "the power loss, then run this command again");
    return choice;
  }
  if (named != all.end() || !view.IsMember(server)) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the shard cannot continue from server ", server,
        "; name one of its members. To get keys of a kept pool back, load them "
        "from a dump. The status says: ",
        KeptPoolsText(view)));
  }
  choice.loss = absl::StrCat("shard ", view.shard,
                             " keeps its data, and overwrites its kept pools: ",
                             WhatOnlyTheyHave(all));
  // The list of losses has the newest last.
  std::ranges::sort(all, {}, &proto::KeptLog::epoch);
  for (const proto::KeptLog& kept : all) Release(kept, shard);
  return choice;
}

}  // namespace whale::control
