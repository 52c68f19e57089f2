#include "tools/pool/salvage.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/status_macros.h"
#include "logstore/index.h"
#include "logstore/missing.h"
#include "replica/backup_log.h"
#include "replica/missing_values.h"
#include "replica/shard_time.h"

namespace whale::tools {
namespace {

using logstore::RecordHeader;

// One pool's copy of the shard.
struct PoolCopy {
  const PoolView* pool = nullptr;
  ShardView view;
  Lsn end;                              // its records count below this
  std::vector<replica::LsnRange> gaps;  // of its run: corrupt, or holes
  std::unique_ptr<logstore::Index> newest;

  Lsn floor() const { return view.walk.begin; }
  bool settled_is_intact() const { return view.damaged_slots.empty(); }
  bool RunHas(Lsn begin, Lsn until) const {
    return until <= end &&
           std::none_of(gaps.begin(), gaps.end(), [&](const auto& gap) {
             return gap.begin < until && gap.end > begin;
           });
  }
};
using PoolCopies = std::vector<PoolCopy>;

absl::Status CheckOneBranch(const PoolCopies& copies, ShardId shard) {
  const auto tip = [](const PoolCopy& copy) {
    const ShardView& view = copy.view;
    return logstore::LogTip{view.state.lineage, view.state.epoch,
                            std::min(view.committed, view.walk.end)};
  };
  for (const PoolCopy& a : copies) {
    for (const PoolCopy& b : copies) {
      if (!logstore::ForkOf(tip(a), tip(b))) continue;
      return absl::InvalidArgumentError(
          absl::StrCat(a.pool->path(), " and ", b.pool->path(),
                       " have different branches of shard ", shard.value(),
                       "; dump the pools of each branch separately"));
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<PoolCopies> FindCopies(std::span<const PoolView* const> pools,
                                      ShardId shard) {
  PoolCopies copies;
  absl::Status error = absl::NotFoundError(
      absl::StrCat("shard ", shard.value(),
                   " is in none of these pools; give those of all servers"));
  for (const PoolView* pool : pools) {
    if (!pool->HasShard(shard)) continue;
    absl::StatusOr<ShardView> view =
        pool->Walk(shard, [](Lsn, const RecordHeader&) {});
    if (!view.ok()) error = view.status();
    // A copy that is not finished lacks records.
    if (!view.ok() || view->state.epoch == Epoch() || view->state.incomplete) {
      continue;
    }
    PoolCopy& copy = copies.emplace_back();
    copy.pool = pool;
    copy.view = *std::move(view);
    for (const logstore::Damage& damage : copy.view.walk.damage) {
      copy.gaps.push_back({damage.begin, damage.end});
    }
    for (const logstore::Hole& hole : copy.view.walk.holes) {
      copy.gaps.push_back(
          {hole.lsn, hole.lsn + logstore::RecordBytes(hole.header)});
    }
  }
  if (copies.empty()) return error;
  WHALE_RETURN_IF_ERROR(CheckOneBranch(copies, shard));
  return copies;
}

// Returns true if only learners know the newest epoch.
bool EndsInAnUnfinishedCopy(const PoolCopies& copies) {
  const auto rank = [](const PoolCopy& copy) {
    return std::pair(copy.view.state.epoch, !copy.view.state.is_learner);
  };
  return std::ranges::max_element(copies, {}, rank)->view.state.is_learner;
}

uint32_t PoolsNeeded(const PoolCopies& copies) {
  const auto epoch = [](const PoolCopy& copy) { return copy.view.state.epoch; };
  const logstore::ShardState& newest =
      std::ranges::max_element(copies, {}, epoch)->view.state;
  uint32_t lagging = 0;
  for (const PoolCopy& copy : copies) {
    const logstore::ShardState& state = copy.view.state;
    if (state.epoch != newest.epoch || state.is_learner) continue;
    if (!state.may_lag) return 0;
    lagging += copy.view.walk.damage.empty() ? 1 : 0;
  }
  return newest.spare_syncs > 0 && lagging <= newest.spare_syncs
             ? newest.spare_syncs + 1
             : 0;
}

// Sets the end of each copy, and returns that of the log.
//
// After a crash, writes may have been acknowledged although no pool says that
// they committed. So the log reaches as far as any pool of the newest epoch has
// it without a gap.
Lsn SetEnds(PoolCopies* copies) {
  const logstore::ShardState& newest =
      std::max_element(copies->begin(), copies->end(),
                       [](const PoolCopy& a, const PoolCopy& b) {
                         return a.view.state.epoch < b.view.state.epoch;
                       })
          ->view.state;
  Lsn end;
  for (PoolCopy& copy : *copies) {
    const ShardView& view = copy.view;
    copy.end = view.walk.end;
    if (view.state.epoch < newest.epoch) {
      copy.end = std::min({copy.end, view.committed,
                           newest.history.EndOfLogIn(view.state.epoch)});
      continue;
    }
    // Where a disk lagged, a cell may be there without its records.
    const Lsn committed =
        view.disk_lagged ? view.state.committed : view.committed;
    const Lsn proven = std::max(committed, view.state.durable);
    Lsn reach = view.walk.end;
    for (const replica::LsnRange& gap : copy.gaps) {
      if (gap.begin >= proven) reach = std::min(reach, gap.begin);
    }
    end = std::max({end, proven, reach});
  }
  for (PoolCopy& copy : *copies) copy.end = std::min(copy.end, end);
  return end;
}

// A pool with corrupt settled records has most of them. It takes two such pools
// to count on one of them for any record.
bool IsAnywhere(const PoolCopies& copies, Lsn begin, Lsn until) {
  int pools_with_most = 0;
  for (const PoolCopy& copy : copies) {
    if (begin >= copy.floor()) {
      if (copy.RunHas(begin, until)) return true;
    } else if (until <= copy.end &&
               (copy.settled_is_intact() || ++pools_with_most == 2)) {
      return true;
    }
  }
  return false;
}

void FindLostRanges(const PoolCopies& copies, Lsn end,
                    std::vector<std::string>* lost) {
  std::set<Lsn> borders = {Lsn(copies[0].pool->geometry().segment_bytes), end};
  for (const PoolCopy& copy : copies) {
    borders.insert({copy.floor(), copy.end});
    for (const replica::LsnRange& gap : copy.gaps) {
      borders.insert({gap.begin, gap.end});
    }
  }
  Lsn begin(copies[0].pool->geometry().segment_bytes);
  for (const Lsn until : borders) {
    if (until <= begin || until > end) continue;
    if (!IsAnywhere(copies, begin, until)) {
      lost->push_back(absl::StrCat("records between LSN ", begin.value(),
                                   " and ", until.value()));
    }
    begin = until;
  }
}

// Corruption rarely hits both the LSN and the checksum of a header.
void FindLostSettled(const PoolCopies& copies, std::vector<std::string>* lost) {
  if (copies.size() < 2) return;  // IsAnywhere has judged a single pool
  for (const RecordHeader& header : copies[0].view.corrupt_settled) {
    const auto is_same = [&header](const RecordHeader& other) {
      return (header.lsn != 0 && header.lsn == other.lsn) ||
             (header.checksum != 0 && header.checksum == other.checksum);
    };
    if (std::all_of(copies.begin(), copies.end(), [&](const PoolCopy& copy) {
          return std::ranges::any_of(copy.view.corrupt_settled, is_same);
        })) {
      lost->push_back(absl::StrCat("the record at LSN ", header.lsn));
    }
  }
}

absl::Status IndexCopy(ShardId shard, PoolCopy* copy,
                       replica::MissingValues* missing,
                       replica::ShardTime* time) {
  copy->newest = std::make_unique<logstore::Index>(copy->pool->base());
  const auto take = [&](Lsn lsn, const RecordHeader& record) {
    if (lsn >= copy->end) return;
    if (logstore::IsKeyed(record)) {
      copy->newest->Apply(logstore::KeyHashOf(record), &record);
    } else if (record.type == logstore::RecordType::kMissing) {
      missing->OnMissing(record);
    } else if (record.type == logstore::RecordType::kLost) {
      missing->OnLost(record);
    } else if (record.type == logstore::RecordType::kTime) {
      time->LearnCommitted(record.request, /*lag_ms=*/record.session);
    }
  };
  return copy->pool->Walk(shard, take).status();
}

// Returns true if `record` of `own` is its key's newest, and no earlier copy
// has it.
bool IsNewestOfAll(const PoolCopies& copies, const PoolCopy& own, uint64_t hash,
                   const RecordHeader& record) {
  return std::ranges::none_of(copies, [&](const PoolCopy& copy) {
    const RecordHeader* other = copy.newest->Find(hash, KeyOf(record));
    if (other == nullptr) return false;
    const uint64_t version = logstore::VersionOf(*other);
    return version > logstore::VersionOf(record) ||
           (version == logstore::VersionOf(record) && &copy < &own);
  });
}

// A pool that has cleaned past `put` and has no record of its key may have
// dropped a tombstone, together with the put.
bool WasDeleted(const PoolCopies& copies, uint64_t hash,
                const RecordHeader& put, SalvagedShard* salvaged) {
  const Lsn lsn(put.lsn);
  int lacking = 0;
  Lsn cleaned;
  for (const PoolCopy& copy : copies) {
    if (copy.floor() <= lsn || copy.end < copy.floor() ||
        copy.newest->Find(hash, KeyOf(put)) != nullptr) {
      continue;
    }
    if (copy.settled_is_intact()) return true;
    ++lacking;
    cleaned = std::max(cleaned, copy.floor());
  }
  if (lacking == 0) return false;
  int having = 0;
  for (const PoolCopy& copy : copies) {
    if (copy.end < cleaned || copy.newest->Find(hash, KeyOf(put)) == nullptr) {
      continue;
    }
    const bool would_have_tombstone =
        (lsn >= copy.floor() || copy.settled_is_intact()) &&
        copy.RunHas(lsn, cleaned);
    if (would_have_tombstone) return false;
    ++having;
  }
  salvaged->disputed.push_back(KeyOf(put));
  return lacking > having;
}

}  // namespace

ShardCounts NewestCounts(std::span<const PoolView* const> pools) {
  ShardCounts newest = pools.front()->shard_counts();
  for (const PoolView* pool : pools) {
    // A server that was added later may not have heard of any split yet.
    const ShardCounts& counts = pool->shard_counts();
    if (std::pair(counts.was_split(), counts.kept) >
        std::pair(newest.was_split(), newest.kept)) {
      newest = counts;
    }
  }
  return newest;
}

absl::StatusOr<SalvagedShard> SalvageShard(
    std::span<const PoolView* const> pools, ShardId shard, uint64_t wall_ms) {
  WHALE_ASSIGN_OR_RETURN(PoolCopies copies, FindCopies(pools, shard));
  SalvagedShard salvaged;
  FindLostRanges(copies, SetEnds(&copies), &salvaged.lost);
  FindLostSettled(copies, &salvaged.lost);
  salvaged.pools_needed = PoolsNeeded(copies);
  if (EndsInAnUnfinishedCopy(copies)) {
    salvaged.lost.emplace_back("the writes after an unfinished copy");
  }
  replica::MissingValues missing;
  replica::ShardTime time;
  for (PoolCopy& copy : copies) {
    WHALE_RETURN_IF_ERROR(IndexCopy(shard, &copy, &missing, &time));
    salvaged.has_corruption |= copy.view.damaged_places() > 0;
  }
  const replica::ShardTime::Stamp last = time.ordered();
  salvaged.time_ms =
      std::max(last.time_ms, wall_ms - std::min(wall_ms, last.lag_ms));
  const ShardCounts counts = NewestCounts(pools);
  const bool all_have_left =
      std::ranges::all_of(copies, [](const PoolCopy& copy) {
        return copy.view.state.ended_epoch > copy.view.state.epoch;
      });
  for (const PoolCopy& copy : copies) {
    copy.newest->ForEach([&](const RecordHeader& record) {
      const uint64_t hash = logstore::KeyHashOf(record);
      if (!IsNewestOfAll(copies, copy, hash, record)) return;
      missing.OnKeyed(hash, record);
      const bool has_moved = !copy.pool->Keeps(counts, shard, record);
      const bool is_absent =
          (has_moved && !all_have_left) || logstore::IsTombstone(record) ||
          logstore::HasExpired(record, salvaged.time_ms) ||
          missing.Hiding(hash, record.key_bytes, logstore::VersionOf(record)) !=
              nullptr ||
          WasDeleted(copies, hash, record, &salvaged);
      if (is_absent) return;
      (has_moved ? salvaged.moved : salvaged.records).push_back(&record);
    });
  }
  missing.Expire(salvaged.time_ms);
  salvaged.missing_values = missing.missing_count();
  return salvaged;
}

}  // namespace whale::tools
