// Cuts large values so that the chain forwards them while they still arrive
// (protocol, section 5, "Pieces").
//
// The primary cuts its WRITE to the last mirror, and a hint follows each piece.
// The receiver writes these bytes ahead to its successor, with the same hint.
// No cell covers them, so they are like any WRITE in flight: a value counts
// only after each replica before has checked it, and has sent its cell.
//
// Thread-safety: pure functions.
#ifndef WHALE_CHAIN_PIECES_H_
#define WHALE_CHAIN_PIECES_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "common/units.h"
#include "logstore/log.h"
#include "metadata_mcast/delivery_rule.h"
#include "metadata_mcast/log_walk.h"
#include "replica/backup_log.h"

namespace whale::chain {

// Pieces are not signaled. They leave so much of a send queue to the requests
// that are.
inline constexpr size_t kSlotsBesidePieces = 16;

// Returns the first adjacent records of `round` that the chain carries. They
// are in one segment, because each ends with a pad (logstore::Log::Fits).
inline replica::LsnRange FirstChainRun(
    const logstore::Log& log, replica::LsnRange round,
    const metadata_mcast::DeliveryRule& rule) {
  replica::LsnRange run;
  Lsn lsn = metadata_mcast::SkipImplicitPad(log, round.begin, round.end);
  while (lsn < round.end && (run.empty() || run.end == lsn)) {
    const logstore::RecordHeader& header = log.HeaderAt(lsn);
    const uint64_t bytes = logstore::RecordBytes(header);
    if (!rule.GoesByValue(header))
      run = {run.empty() ? lsn : run.begin, lsn + bytes};
    lsn = log.After(lsn, bytes);
  }
  return run;
}

// A piece costs each hop a turn. So it has what the link has lately carried in
// half a millisecond, and a busy fast link has none.
inline uint64_t PieceCount(uint64_t run_bytes, double bytes_per_ns,
                           uint64_t segment_bytes) {
  constexpr double kPieceNs = 500'000;
  constexpr uint64_t kMaxPieces = 32;
  // Only the segments of tests lower it, along with their values.
  const uint64_t min_bytes = std::min(8 * kKiB, segment_bytes / 128);
  const auto recent_bytes = static_cast<uint64_t>(bytes_per_ns * kPieceNs);
  return std::min(run_bytes / std::max(min_bytes, recent_bytes), kMaxPieces);
}

}  // namespace whale::chain

#endif  // WHALE_CHAIN_PIECES_H_
