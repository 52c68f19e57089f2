#include "tools/backup/losses.h"

#include <algorithm>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "common/hash_range.h"

namespace whale::tools {
namespace {

// A manifest has at most 4 MiB, and each restart of a cache empties all shards.
constexpr size_t kMaxLossesInBreaks = 10'000;

// A shard that the backup does not have comes from a later split.
bool EndsBelow(const Manifest& manifest, uint32_t shard, uint64_t lsn) {
  return shard >= manifest.shards.size() || manifest.shards[shard].lsn < lsn;
}

bool HappenedAt(const BackupHistory& history, const OpenBreak& gap,
                const std::string& cluster, const EmptiedShard& loss) {
  const auto before = LastWithLostRange(history, gap.position, cluster, loss);
  if (before && !PrecedesLoss(*history.ManifestOf(*before), loss)) return false;
  if (gap.position == history.backups().size()) return true;
  const Manifest* after = history.ManifestOf(gap.position);
  return after != nullptr && after->cluster == cluster &&
         !PrecedesLoss(*after, loss);
}

}  // namespace

bool PrecedesLoss(const Manifest& manifest, const EmptiedShard& loss) {
  return EndsBelow(manifest, loss.shard, loss.lsn);
}

bool OverlapsLoss(const Manifest& manifest, uint32_t shard,
                  const EmptiedShard& loss) {
  const uint32_t first = FirstShardsOf(manifest);
  const auto count = static_cast<uint32_t>(manifest.shards.size());
  const HashRange own = RangeOf(shard, first, count);
  const HashRange lost =
      RangeOf(loss.shard, first, loss.shards != 0 ? loss.shards : count);
  return own.first <= lost.last && lost.first <= own.last;
}

bool HasLostRange(const Manifest& manifest, const EmptiedShard& loss) {
  return std::ranges::none_of(SkippedShardsOf(manifest), [&](size_t shard) {
    return manifest.shards[shard].names_all_keys &&
           OverlapsLoss(manifest, static_cast<uint32_t>(shard), loss);
  });
}

std::optional<std::string> OtherLossSince(const Manifest& manifest,
                                          const ClusterFacts& facts) {
  if (facts.lost_values > manifest.lost_values) {
    return "single values were declared lost, whose keys are not known";
  }
  for (const LostVersions& lost : facts.lost) {
    const EmptiedShard whole{.shard = lost.shard, .lsn = lost.end};
    if (!lost.is_power_loss && !absl::c_linear_search(facts.emptied, whole) &&
        EndsBelow(manifest, lost.shard, lost.end)) {
      return absl::StrCat("shard ", lost.shard,
                          " has lost its last writes in a recovery or by the "
                          "choice of a branch");
    }
  }
  const LossMarks then =
      manifest.history ? manifest.history->marks : LossMarks();
  if (facts.marks.all < then.all) return "the cluster was rolled back";
  if (facts.marks.all > then.all && facts.marks.unlisted > then.unlisted) {
    return "the cluster has lost writes, and neither its store nor the backup "
           "shows which";
  }
  return std::nullopt;
}

const Manifest* ManifestBefore(const BackupHistory& history,
                               const OpenBreak& gap,
                               const std::string& cluster) {
  const std::optional<size_t> index = history.LastReadableBefore(gap.position);
  if (!index) return nullptr;
  const Manifest* manifest = history.ManifestOf(*index);
  return manifest->cluster == cluster ? manifest : nullptr;
}

std::optional<size_t> LastWithLostRange(const BackupHistory& history,
                                        size_t position,
                                        const std::string& cluster,
                                        const EmptiedShard& loss) {
  while (position-- > 0) {
    const Manifest* manifest = history.ManifestOf(position);
    if (manifest != nullptr && manifest->cluster == cluster &&
        HasLostRange(*manifest, loss)) {
      return position;
    }
  }
  return std::nullopt;
}

void ExplainBreaks(const BackupHistory& history, const ClusterFacts& facts,
                   std::vector<OpenBreak>* open) {
  // A partial backup repeats a shard from before its loss, which must not count
  // for the next break, too.
  std::vector<EmptiedShard> explained;
  for (OpenBreak& gap : *open) {
    const Manifest* before = ManifestBefore(history, gap, facts.cluster);
    if (gap.cause != BreakCause::kLostData || before == nullptr) continue;
    if (gap.emptied.empty() && !gap.has_other_cause &&
        explained.size() < kMaxLossesInBreaks) {
      for (const EmptiedShard& loss : facts.emptied) {
        if (!absl::c_linear_search(explained, loss) &&
            HappenedAt(history, gap, facts.cluster, loss)) {
          gap.emptied.push_back(loss);
        }
      }
      gap.has_other_cause =
          gap.emptied.empty() || OtherLossSince(*before, facts).has_value();
    }
    explained.insert(explained.end(), gap.emptied.begin(), gap.emptied.end());
  }
}

}  // namespace whale::tools
