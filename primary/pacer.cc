#include "primary/pacer.h"

#include <algorithm>
#include <utility>

#include "common/check.h"
#include "common/units.h"
#include "primary/relayed_rounds.h"

namespace whale::primary {
namespace {

constexpr uint64_t kMaxGatheredBytes = 8 * kKiB;
// A batch has what the link carries in this time, and at least so many bytes.
constexpr int64_t kDeliveryBatchNs = 250'000'000;
constexpr uint64_t kMinDeliveryBatchBytes = 256 * kKiB;
// The same for a piece of a value, because each piece costs every hop a turn.
constexpr double kPieceNs = 500'000;
constexpr uint64_t kMinPieceBytes = 8 * kKiB;
constexpr int64_t kFarRoundTripNs = 250'000;
// Relayed records wait behind the values that the chain still has to carry. So
// relaying begins only if those are at most this part of the window.
constexpr uint64_t kBacklogWindowPart = 16;

}  // namespace

Pacer::Pacer(const PacerOptions& options)
    : options_(options),
      shapes_rounds_(options.fence_waits && !options.has_costly_packets) {
  WHALE_CHECK(options.mirrors <= options.backups &&
              options.backups <= backups_.size());
}

// On persistent memory, the primary's fence takes as long as a delivery, so the
// two should overlap. But metadata must wait for the fence. A chain backup that
// needs some gets the whole round afterwards, which saves it a cell and a
// flush.
void Pacer::AdviseWholeRound(const Positions& seen) {
  WHALE_DCHECK(options_.fence_waits);
  is_shaped_ = false;
  advice_.round_bytes = UINT64_MAX;
  advice_.ahead_bytes = 0;
  advice_.early_backups =
      seen.by_value_from <= seen.sent ? options_.backups : options_.mirrors;
}

void Pacer::AdviseShapedRound(const Positions& seen,
                              const UnsentRecords& unsent, uint64_t gets,
                              uint64_t writes, int64_t now_ns) {
  AdviseWholeRound(seen);
  is_shaped_ = true;
  line_wait_.OnRequests(gets, writes);
  line_wait_.OnLogEnd(seen.end, seen.committed, seen.waiting_writes, now_ns);
  const RoundSize size = Gathers(seen)
                             ? RoundSize{.round_bytes = 0}
                             : lines_.SizeOf(unsent, seen.by_value_from,
                                             line_wait_.wait_ns(), now_ns);
  advice_.round_bytes = size.round_bytes;
  advice_.ahead_bytes = size.ahead_bytes;
}

// A round costs a doorbell, cells and flushes for every backup. So under load,
// a short one waits for the round in flight. That commit brings a turn.
bool Pacer::Gathers(const Positions& seen) const {
  // With two backups, three writers lose more by waiting than rounds cost.
  const size_t min_writes = options_.backups > 2 ? 3 : 4;
  return seen.waiting_writes >= min_writes &&
         seen.end - seen.sent < kMaxGatheredBytes && seen.committed < seen.sent;
}

void Pacer::AdviseRelayedRound(Lsn committed, Lsn end,
                               std::span<const Lsn> posted, bool is_open) {
  is_shaped_ = false;
  advice_.round_bytes = UINT64_MAX;
  advice_.ahead_bytes = 0;
  const RelayedRounds rounds(options_.relay_hops, committed, end);
  advice_.relayed_batch_bytes = rounds.max_bytes();
  for (size_t b = 0; b < posted.size(); ++b)
    advice_.backups[b].gathers_relayed = is_open && rounds.Gathers(posted[b]);
}

void Pacer::OnShapedRound(Lsn end, int64_t now_ns) {
  if (is_shaped_) line_wait_.OnRound(end, now_ns);
}

void Pacer::OnCommitted(Lsn committed, int64_t now_ns) {
  line_wait_.OnCommitted(committed, cpus_flush_, now_ns);
}

int64_t Pacer::NextRoundNs(const Positions& seen) const {
  return Gathers(seen) ? INT64_MAX : lines_.due_ns();
}

void Pacer::OnRoundTrip(size_t backup, int64_t round_trip_ns) {
  backups_[backup].round_trip_ns = round_trip_ns;
  advice_.backups[backup].is_far = round_trip_ns > kFarRoundTripNs;
}

void Pacer::OnBackupReady(size_t backup, Lsn acked, bool cpu_flushes,
                          int64_t now_ns) {
  cpus_flush_ |= cpu_flushes;
  backups_[backup].sized_at = acked;
  backups_[backup].sized_at_ns = now_ns;
  AdviseSizes(backup, /*bytes_per_ns=*/0);
}

void Pacer::SizeBatches(size_t backup, Lsn acked, int64_t now_ns) {
  Backup& own = backups_[backup];
  if (now_ns - own.sized_at_ns < kDeliveryBatchNs / 8 || acked == own.sized_at)
    return;
  AdviseSizes(backup, static_cast<double>(acked - own.sized_at) /
                          static_cast<double>(now_ns - own.sized_at_ns));
  own.sized_at = acked;
  own.sized_at_ns = now_ns;
}

void Pacer::AdviseSizes(size_t backup, double bytes_per_ns) {
  Advice::Backup& advice = advice_.backups[backup];
  // Only cells show that a backup works. So on a slow link, batches are short
  // enough to complete often.
  advice.batch_bytes =
      std::max(kMinDeliveryBatchBytes,
               static_cast<uint64_t>(bytes_per_ns * kDeliveryBatchNs));
  // A piece costs each hop a turn, so a busy fast link should have none. Only
  // the segments of tests lower the least size, along with their values.
  advice.piece_bytes =
      std::max(std::min(kMinPieceBytes, options_.segment_bytes / 128),
               static_cast<uint64_t>(bytes_per_ns * kPieceNs));
}

void Pacer::AdviseRoute(const Route& seen, int64_t now_ns) {
  follows_disks_ = seen.follows_disks;
  follows_host_ = seen.follows_host;
  const bool chain_keeps_up =
      seen.chain_backlog_bytes <= options_.window_bytes / kBacklogWindowPart;
  advice_.relays =
      (seen.link_relays || (follows_disks_ && spares_syncs(now_ns))) &&
      (seen.is_relaying || chain_keeps_up);
}

void Pacer::AdviseLimit(bool host_sends_by_value, bool is_raised,
                        uint64_t large_bytes) {
  const bool has_large_records =
      std::exchange(seen_large_bytes_, large_bytes) != large_bytes;
  // A shard with small records alone never needs a mark.
  advice_.raises_limit =
      follows_host_ && host_sends_by_value && (is_raised || has_large_records);
}

void Pacer::TimeDisks(const DiskRoute::Round& round, Lsn end, int64_t now_ns) {
  WHALE_CHECK(follows_disks_ && !is_timing());
  timed_ = round;
  timed_end_ = end;
  timed_since_ns_ = now_ns;
}

void Pacer::OnReached(const Reached& reached, int64_t now_ns) {
  const auto note = [&](Lsn lsn, int64_t* took_ns) {
    if (*took_ns == 0 && lsn >= timed_end_) *took_ns = now_ns - timed_since_ns_;
  };
  note(reached.own_disk, &timed_.own_ns);
  note(reached.last_mirror, &timed_.mirror_ns);
  note(reached.committed, &timed_.commit_ns);
  if (timed_.commit_ns == 0) return;
  timed_end_ = Lsn();
  const auto farthest =
      std::ranges::max_element(backups_, {}, &Backup::round_trip_ns);
  disk_.OnCommitted(timed_, {options_.relay_hops - 1, farthest->round_trip_ns},
                    now_ns);
}

}  // namespace whale::primary
