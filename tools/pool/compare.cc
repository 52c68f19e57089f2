#include "tools/pool/compare.h"

#include <memory>
#include <optional>

#include "absl/strings/str_cat.h"
#include "common/hash.h"
#include "common/status_macros.h"
#include "tools/pool/keys.h"
#include "tools/pool/view.h"

namespace whale::tools {
namespace {

using Views = std::map<uint32_t, std::unique_ptr<PoolView>>;

// The commit watermark of a shard by its primary's newest report.
absl::StatusOr<Lsn> CommittedOf(const proto::ClusterStatus& status,
                                const proto::ShardEntry& shard) {
  for (const proto::ServerReport& report : status.reports()) {
    if (report.server_id() != shard.members(0)) continue;
    for (const proto::ShardReport& s : report.shards()) {
      if (s.shard() == shard.shard()) return Lsn(s.committed());
    }
  }
  return absl::UnavailableError(
      absl::StrCat("no report of the primary of shard ", shard.shard()));
}

// The newest record of each key, as numbers that do not depend on where or in
// which order a replica stores them.
struct Contents {
  uint64_t keys = 0;
  uint64_t bytes = 0;
  uint64_t digest = 0;
  bool operator==(const Contents&) const = default;
};

absl::StatusOr<Contents> ContentsOf(const PoolView& pool, uint32_t server,
                                    ShardId shard, Lsn committed) {
  WHALE_ASSIGN_OR_RETURN(const ShardKeys keys,
                         ReadShardKeys(pool, shard, committed));
  const ShardView& view = keys.view;
  if (view.walk.end < committed || view.damaged_places() > 0 ||
      !view.walk.holes.empty() || view.state.incomplete) {
    return absl::DataLossError(absl::StrCat(
        "server ", server, ": the log of shard ", shard.value(),
        " is not whole below LSN ", committed.value(), " (whole up to ",
        view.walk.end.value(), ", ", view.damaged_places(), " damaged places, ",
        view.walk.holes.size(), " holes)"));
  }
  Contents contents;
  for (const logstore::RecordHeader* record : keys.records) {
    const uint64_t bytes = logstore::RecordBytes(*record);
    ++contents.keys;
    contents.bytes += bytes;
    contents.digest += HashKey({reinterpret_cast<const char*>(record), bytes});
  }
  return contents;
}

absl::StatusOr<uint64_t> CompareShard(const Views& views,
                                      const proto::ShardEntry& shard,
                                      Lsn committed) {
  const ShardId id(static_cast<uint16_t>(shard.shard()));
  std::optional<Contents> first;
  for (const uint32_t server : shard.members()) {
    WHALE_ASSIGN_OR_RETURN(
        const Contents contents,
        ContentsOf(*views.at(server), server, id, committed));
    if (!first) first = contents;
    if (contents == *first) continue;
    return absl::DataLossError(absl::StrCat(
        "servers ", shard.members(0), " and ", server, " differ in shard ",
        shard.shard(), ": they have ", first->keys, " and ", contents.keys,
        " keys with ", first->bytes, " and ", contents.bytes, " bytes"));
  }
  return first ? first->bytes : 0;
}

}  // namespace

absl::StatusOr<uint64_t> ComparePools(
    const std::map<uint32_t, std::string>& pools,
    const proto::ClusterStatus& status) {
  Views views;
  for (const auto& [server, path] : pools) {
    WHALE_ASSIGN_OR_RETURN(views[server], PoolView::Open(path));
  }
  uint64_t bytes = 0;
  for (const proto::ShardEntry& shard : status.map().shards()) {
    for (const uint32_t server : shard.members()) {
      if (!views.contains(server)) {
        return absl::NotFoundError(
            absl::StrCat("no pool file of server ", server, " is given"));
      }
    }
    WHALE_ASSIGN_OR_RETURN(const Lsn committed, CommittedOf(status, shard));
    WHALE_ASSIGN_OR_RETURN(const uint64_t shard_bytes,
                           CompareShard(views, shard, committed));
    bytes += shard_bytes;
  }
  return bytes;
}

}  // namespace whale::tools
