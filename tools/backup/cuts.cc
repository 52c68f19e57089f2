#include "tools/backup/cuts.h"

#include <algorithm>

#include "absl/algorithm/container.h"
#include "common/check.h"
#include "logstore/lineage_message.h"

namespace whale::tools {
namespace {

const proto::ShardEntry& EntryOf(const proto::ClusterStatus& status,
                                 uint32_t shard) {
  WHALE_CHECK(static_cast<int>(shard) < status.map().shards_size());
  return status.map().shards(static_cast<int>(shard));
}

// Empty if no member has reported the present epoch yet.
logstore::Lineage LineageOfMembers(const proto::ClusterStatus& status,
                                   const proto::ShardEntry& entry) {
  for (const proto::ServerReport& report : status.reports()) {
    if (!absl::c_linear_search(entry.members(), report.server_id())) continue;
    for (const proto::ShardReport& own : report.shards()) {
      if (own.shard() == entry.shard() && own.epoch() == entry.epoch()) {
        return logstore::LineageFrom(own.lineage());
      }
    }
  }
  return {};
}

}  // namespace

void NoteEpoch(const proto::ClusterStatus& status, uint32_t shard,
               ShardBackup* copied) {
  if (copied->is_skipped) return;
  const proto::ShardEntry& entry = EntryOf(status, shard);
  copied->epoch = entry.epoch();
  copied->epoch_id =
      logstore::IdOf(LineageOfMembers(status, entry), Epoch(entry.epoch()));
}

bool EndsInNamedLoss(const proto::ClusterStatus& status, uint32_t shard,
                     const ShardBackup& earlier) {
  return absl::c_any_of(status.lost(), [&](const proto::ShardLost& lost) {
    return lost.shard() == shard && lost.writes().begin() < earlier.lsn &&
           earlier.lsn < lost.writes().end();
  });
}

std::optional<uint64_t> UnnamedCutBelow(const proto::ClusterStatus& status,
                                        uint32_t shard,
                                        const ShardBackup& earlier) {
  if (earlier.epoch == 0 || EndsInNamedLoss(status, shard, earlier)) {
    return std::nullopt;
  }
  const proto::ShardEntry& entry = EntryOf(status, shard);
  uint64_t cut = earlier.lsn;
  for (const proto::EpochStart& later : entry.epoch_starts()) {
    if (later.epoch() > earlier.epoch) cut = std::min(cut, later.start());
  }
  // A few failovers push the cut out of the map. They add nothing to the
  // lineage, which has only the epochs that may have cut commits.
  const logstore::Lineage lineage = LineageOfMembers(status, entry);
  for (auto one = lineage.rbegin(); one != lineage.rend(); ++one) {
    const bool is_later = one->first_epoch > Epoch(earlier.epoch);
    // If the store went back too, the epoch's number was used a second time.
    if (is_later || (earlier.epoch_id != 0 && one->id != earlier.epoch_id)) {
      cut = std::min(cut, one->start.value());
    }
    if (!is_later) break;
  }
  return cut < earlier.lsn ? std::optional(cut) : std::nullopt;
}

}  // namespace whale::tools
