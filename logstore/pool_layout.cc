#include "logstore/pool_layout.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "common/check.h"
#include "common/crc32c.h"
#include "common/pool_advice.h"
#include "common/remote_memory.h"
#include "common/units.h"
#include "common/version.h"
#include "logstore/record.h"

namespace whale::logstore {
namespace {

// Both page formats have their checksum at bytes 12 .. 15.
constexpr size_t kChecksumOffset = 12;
static_assert(offsetof(SuperblockPage, checksum) == kChecksumOffset);
static_assert(offsetof(StatePage, checksum) == kChecksumOffset);

uint32_t PageChecksum(const void* page) {
  const auto* bytes = static_cast<const std::byte*>(page);
  const uint32_t crc = ExtendCrc32c(0, bytes, kChecksumOffset);
  return ExtendCrc32c(crc, bytes + kChecksumOffset + 4,
                      kPageBytes - kChecksumOffset - 4);
}

bool AllZero(std::span<const std::byte> bytes) {
  return std::all_of(bytes.begin(), bytes.end(),
                     [](std::byte byte) { return byte == std::byte{0}; });
}

Geometry GeometryOf(const SuperblockPage& page) {
  Geometry geometry;
  std::memcpy(geometry.pool_uuid.data(), page.pool_uuid, 16);
  std::memcpy(geometry.cluster_uuid.data(), page.cluster_uuid, 16);
  geometry.server = ServerId(page.server);
  geometry.shard_count = page.shard_count;
  geometry.segment_bytes = page.segment_bytes;
  geometry.segment_slots = page.segment_slots;
  geometry.ring_slots = page.ring_slots;
  geometry.added_slots = page.added_slots;
  geometry.workers = std::max(1u, page.workers);
  geometry.key_tags = page.key_tags != 0;
  return geometry;
}

ShardCounts CountsOfPage(const SuperblockPage& page) {
  if (page.first_shards == 0) return ShardCounts::Unsplit(page.shard_count);
  return {.first = page.first_shards,
          .named = page.named_shards,
          .routed = page.routed_shards,
          .kept = page.kept_shards};
}

Lineage LineageOf(const StatePage& page) {
  Lineage lineage;
  for (size_t i = 0; i < page.lineage_count; ++i) {
    const StatePage::Entry* pair = &page.history[page.history_count + 2 * i];
    lineage.push_back(
        {Epoch(pair[0].epoch), pair[1].epoch, Lsn(pair[0].start)});
  }
  return lineage;
}

// The page is full, so the window is the last word of the newest entry.
uint64_t WindowOf(const StatePage& page) {
  if (page.lineage_count == 0) return 0;
  return page.history[page.history_count + 2 * page.lineage_count - 1].start;
}

// REQUIRES: `page` has its history.
void AddLineage(std::span<const EpochId> lineage, uint64_t window_bytes,
                StatePage* page) {
  size_t at = page->history_count;
  const size_t count =
      std::min(lineage.size(), (History::kMaxEntries - at) / 2);
  page->lineage_count = static_cast<uint16_t>(count);
  for (const EpochId& entry : lineage.last(count)) {
    page->history[at++] = {entry.first_epoch.value(), entry.start.value()};
    page->history[at++] = {entry.id, 0};
  }
  if (count > 0) page->history[at - 1].start = window_bytes;
}

ShardState StateOf(const StatePage& page) {
  std::vector<EpochStart> entries(page.history_count);
  for (uint32_t i = 0; i < page.history_count; ++i) {
    entries[i] = {Epoch(page.history[i].epoch), Lsn(page.history[i].start)};
  }
  return ShardState{
      .epoch = Epoch(page.epoch),
      .ended_epoch = Epoch(page.ended_epoch),
      .committed_start = Lsn(page.committed_start),
      .start = Lsn(page.start),
      .history = History(entries),
      .ring = page.ring,
      .announced = Lsn(page.announced),
      .durable = Lsn(page.durable),
      .committed = Lsn(page.committed),
      .floor = page.floor,
      .incomplete = page.incomplete != 0,
      .restored = page.restored != 0,
      .is_learner = (page.flags & kLearnerFlag) != 0,
      .syncs_majority = (page.flags & kSyncsMajorityFlag) != 0,
      .spare_syncs = uint32_t{page.flags} >> kSpareSyncsShift,
      .may_lag = (page.flags & kMayLagFlag) != 0,
      .lineage = LineageOf(page),
      .window_bytes = WindowOf(page),
  };
}

bool IsWholeState(const StatePage& page, ShardId shard) {
  return page.magic == kStateMagic && page.shard == shard.value() &&
         page.checksum == PageChecksum(&page) && page.ring < 2 &&
         page.floor > 0 &&
         page.history_count + size_t{2} * page.lineage_count <=
             History::kMaxEntries;
}

absl::Status Bad(const char* what, uint64_t value, const char* allowed) {
  return absl::InvalidArgumentError(absl::StrCat(
      "pool geometry: ", what, " is ", value, ", allowed is ", allowed));
}

}  // namespace

uint64_t EncodeTableWord(const Uuid& pool_uuid, uint32_t slot,
                         const TableEntry& entry) {
  WHALE_CHECK(entry.value <= kMaxTableValue);
  const uint64_t content = entry.value | uint64_t{entry.taker} << 37 |
                           uint64_t{static_cast<uint8_t>(entry.kind)} << 46;
  uint32_t crc = ExtendCrc32c(0, pool_uuid.data(), pool_uuid.size());
  crc = ExtendCrc32c(crc, &slot, sizeof(slot));
  crc = ExtendCrc32c(crc, &content, 6);
  return content | uint64_t{(crc ^ (crc >> 16)) & 0xffff} << 48;
}

std::optional<TableEntry> DecodeTableWord(const Uuid& pool_uuid, uint32_t slot,
                                          uint64_t word) {
  const TableEntry entry{
      .kind = static_cast<TableEntry::Kind>(word >> 46 & 3),
      .value = word & kMaxTableValue,
      .taker = static_cast<uint32_t>(word >> 37 & 0x1ff),
  };
  if (word != EncodeTableWord(pool_uuid, slot, entry)) return std::nullopt;
  return entry;
}

namespace {

bool MakesSense(const TableEntry& entry, const Geometry& geometry) {
  if (entry.taker > std::max<uint32_t>(geometry.shard_count, kShardMarks) ||
      (entry.taker != 0 &&
       !CanHold(geometry.workers, geometry.server.value(), entry.taker - 1))) {
    return false;
  }
  switch (entry.kind) {
    case TableEntry::Kind::kFree:
      return entry.value == 0;
    case TableEntry::Kind::kSegment:
      return entry.value > 0;
    case TableEntry::Kind::kGathered:
      return entry.value <= geometry.segment_bytes &&
             entry.value % kRecordAlignment == 0;
    case TableEntry::Kind::kArea:
      return entry.value == 0 && entry.taker > geometry.shard_count;
  }
  return false;
}

}  // namespace

std::optional<TableEntry> ReadTable(std::span<const std::byte> memory,
                                    const PoolLayout& layout,
                                    const Geometry& geometry, uint32_t slot) {
  for (int copy = 0; copy < 2; ++copy) {
    const uint64_t word =
        LoadRemoteWord(memory.data() + layout.TableWord(copy, slot));
    const auto entry = DecodeTableWord(geometry.pool_uuid, slot, word);
    if (entry.has_value() && MakesSense(*entry, geometry)) return entry;
  }
  return std::nullopt;
}

absl::Status CheckGeometry(const Geometry& geometry) {
  if (geometry.shard_count < 1 || geometry.shard_count > 4096) {
    return Bad("shard count", geometry.shard_count, "1 to 4096");
  }
  if (!std::has_single_bit(geometry.segment_bytes) ||
      geometry.segment_bytes < kPageBytes || geometry.segment_bytes > kGiB) {
    return Bad("segment size", geometry.segment_bytes,
               "a power of two from 4 KiB to 1 GiB");
  }
  if (!std::has_single_bit(geometry.ring_slots) || geometry.ring_slots < 2 ||
      geometry.ring_slots > (1u << 24)) {
    return Bad("ring slots", geometry.ring_slots,
               "a power of two from 2 to 2^24");
  }
  if (geometry.workers != 1 &&
      (geometry.workers > std::min(kMaxWorkers, geometry.shard_count) ||
       !IsWorkerServer(geometry.workers, geometry.server.value()))) {
    return Bad("workers of a host", geometry.workers,
               "1, or up to 99 and one shard for each");
  }
  if (geometry.added_slots > geometry.segment_slots ||
      (geometry.segment_slots - geometry.added_slots) / ShardsHeld(geometry) <=
          kCleanerSlots) {
    return Bad("segment slots", geometry.segment_slots,
               "at least three per shard");
  }
  if (geometry.segment_slots > kMaxPoolBytes / geometry.segment_bytes ||
      LayoutOf(geometry).total_bytes > kMaxPoolBytes) {
    return Bad("segment slots", geometry.segment_slots,
               "as many as make a pool of at most 1 TiB");
  }
  return absl::OkStatus();
}

PoolLayout LayoutOf(const Geometry& geometry) {
  PoolLayout layout;
  layout.areas = 2 * kPageBytes;
  layout.ring_bytes =
      RoundUp(uint64_t{geometry.ring_slots} * kRingSlotBytes, kPageBytes);
  layout.area_bytes = kAreaRingsOffset + 2 * layout.ring_bytes;
  const auto table_bytes = [](uint64_t slots) {
    return RoundUp(slots * sizeof(uint64_t), kPageBytes);
  };
  layout.first_slots = geometry.segment_slots - geometry.added_slots;
  layout.tables[0] = layout.areas + geometry.shard_count * layout.area_bytes;
  layout.tables[1] = layout.tables[0] + table_bytes(layout.first_slots);
  layout.segments = layout.tables[1] + table_bytes(layout.first_slots);
  layout.added_tables[0] =
      layout.segments + geometry.segment_slots * geometry.segment_bytes;
  layout.added_tables[1] =
      layout.added_tables[0] + table_bytes(geometry.added_slots);
  layout.total_bytes =
      layout.added_tables[1] + table_bytes(geometry.added_slots);
  return layout;
}

Geometry GrownGeometry(Geometry geometry, uint32_t segment_slots) {
  geometry.added_slots += segment_slots - geometry.segment_slots;
  geometry.segment_slots = segment_slots;
  return geometry;
}

uint32_t SlotsAfterGrowth(const Geometry& geometry, uint64_t bytes) {
  const PoolLayout present = LayoutOf(geometry);
  bytes = std::min(bytes, kMaxPoolBytes);
  if (bytes <= present.total_bytes) return geometry.segment_slots;
  for (auto slots = static_cast<uint32_t>((bytes - present.segments) /
                                          geometry.segment_bytes);
       slots > geometry.segment_slots; --slots) {
    const PoolLayout grown = LayoutOf(GrownGeometry(geometry, slots));
    // The present tables must stay intact until the new ones count.
    if (grown.added_tables[0] < present.total_bytes) break;
    if (grown.total_bytes <= bytes) return slots;
  }
  return geometry.segment_slots;
}

void FillSuperblock(const Geometry& geometry, uint32_t version,
                    uint64_t generation, SuperblockPage* page,
                    const std::optional<ShardCounts>& counts,
                    uint64_t loss_mark, uint32_t replicas) {
  *page = SuperblockPage{};
  page->magic = kPoolMagic;
  page->version = version;
  page->generation = generation;
  page->pool_bytes = LayoutOf(geometry).total_bytes;
  std::memcpy(page->pool_uuid, geometry.pool_uuid.data(), 16);
  std::memcpy(page->cluster_uuid, geometry.cluster_uuid.data(), 16);
  page->server = geometry.server.value();
  page->shard_count = geometry.shard_count;
  page->segment_bytes = geometry.segment_bytes;
  page->segment_slots = geometry.segment_slots;
  page->ring_slots = geometry.ring_slots;
  page->added_slots = geometry.added_slots;
  page->workers = geometry.workers == 1 ? 0 : geometry.workers;
  page->key_tags = geometry.key_tags ? 1 : 0;
  if (counts && *counts != ShardCounts::Unsplit(geometry.shard_count)) {
    page->first_shards = counts->first;
    page->named_shards = counts->named;
    page->routed_shards = counts->routed;
    page->kept_shards = counts->kept;
  }
  page->loss_mark = loss_mark;
  page->replicas = replicas;
  page->checksum = PageChecksum(page);
}

absl::StatusOr<Superblock> ReadSuperblock(std::span<const std::byte> memory) {
  const size_t head = std::min<size_t>(memory.size(), 2 * kPageBytes);
  // A pool in the making has no magic yet and no second copy; a damaged one
  // has either.
  if (AllZero(memory.first(std::min<size_t>(head, sizeof(uint64_t)))) &&
      AllZero(memory.subspan(std::min<size_t>(head, kPageBytes),
                             head - std::min<size_t>(head, kPageBytes)))) {
    return absl::NotFoundError("no pool here yet: it must be formatted first");
  }
  if (head < 2 * kPageBytes) {
    return absl::DataLossError(absl::StrCat("the pool is cut off after ",
                                            memory.size(),
                                            " bytes" WHALE_REFILL_ADVICE));
  }
  SuperblockPage pages[2];
  std::memcpy(pages, memory.data(), sizeof(pages));
  const SuperblockPage* best = nullptr;
  for (const SuperblockPage& page : pages) {
    if (page.magic != kPoolMagic || page.checksum != PageChecksum(&page)) {
      continue;
    }
    if (best == nullptr || page.generation > best->generation) best = &page;
  }
  if (best == nullptr) {
    return absl::DataLossError(
        "neither copy of the superblock is whole: this is no pool, or it is "
        "damaged" WHALE_REFILL_ADVICE);
  }
  if (!IsReadableVersion(best->version)) {
    return absl::FailedPreconditionError(
        WhyUnreadable("the pool", best->version));
  }
  Superblock result{.geometry = GeometryOf(*best),
                    .counts = CountsOfPage(*best),
                    .loss_mark = best->loss_mark,
                    .replicas = best->replicas,
                    .version = best->version,
                    .generation = best->generation};
  if (absl::Status status = CheckGeometry(result.geometry); !status.ok()) {
    return absl::DataLossError(status.message());
  }
  if (!result.counts.is_valid()) {
    return absl::DataLossError(
        "the superblock's numbers of shards make no sense" WHALE_REFILL_ADVICE);
  }
  const uint64_t needed = LayoutOf(result.geometry).total_bytes;
  if (best->pool_bytes != needed || memory.size() < needed) {
    return absl::DataLossError(absl::StrCat(
        "the pool should have ", needed, " bytes, its superblock says ",
        best->pool_bytes, " and there are ", memory.size(),
        ": the file was cut off" WHALE_REFILL_ADVICE));
  }
  for (int copy = 0; copy < 2; ++copy) {
    result.copy_whole[copy] =
        std::memcmp(&pages[copy], best, sizeof(*best)) == 0;
  }
  return result;
}

void FillState(ShardId shard, const ShardState& state, uint64_t generation,
               StatePage* page) {
  *page = StatePage{};
  page->magic = kStateMagic;
  page->shard = shard.value();
  page->generation = generation;
  page->epoch = state.epoch.value();
  page->ended_epoch = state.ended_epoch.value();
  page->committed_start = state.committed_start.value();
  page->start = state.start.value();
  page->announced = state.announced.value();
  page->durable = state.durable.value();
  page->committed = state.committed.value();
  page->floor = state.floor;
  page->ring = static_cast<uint8_t>(state.ring);
  page->incomplete = state.incomplete ? 1 : 0;
  page->restored = state.restored ? 1 : 0;
  WHALE_CHECK(state.spare_syncs <= UINT8_MAX >> kSpareSyncsShift);
  page->flags =
      static_cast<uint8_t>((state.is_learner ? kLearnerFlag : 0) |
                           (state.syncs_majority ? kSyncsMajorityFlag : 0) |
                           (state.may_lag ? kMayLagFlag : 0) |
                           state.spare_syncs << kSpareSyncsShift);
  const auto entries = state.history.entries();
  page->history_count = static_cast<uint16_t>(entries.size());
  for (size_t i = 0; i < entries.size(); ++i) {
    page->history[i] = {entries[i].epoch.value(), entries[i].start.value()};
  }
  AddLineage(state.lineage, state.window_bytes, page);
  page->checksum = PageChecksum(page);
}

absl::StatusOr<StoredShardState> ReadState(ShardId shard,
                                           const std::byte* copy0,
                                           const std::byte* copy1) {
  StatePage pages[2];
  std::memcpy(&pages[0], copy0, kPageBytes);
  std::memcpy(&pages[1], copy1, kPageBytes);
  const StatePage* best = nullptr;
  for (const StatePage& page : pages) {
    if (!IsWholeState(page, shard)) continue;
    if (best == nullptr || page.generation > best->generation) best = &page;
  }
  if (best == nullptr) {
    return absl::DataLossError(
        absl::StrCat("neither copy of the state of shard ", shard.value(),
                     " is whole: the pool is damaged" WHALE_REFILL_ADVICE));
  }
  StoredShardState result{.state = StateOf(*best),
                          .generation = best->generation};
  for (int copy = 0; copy < 2; ++copy) {
    result.copy_whole[copy] =
        std::memcmp(&pages[copy], best, sizeof(*best)) == 0;
  }
  return result;
}

}  // namespace whale::logstore
