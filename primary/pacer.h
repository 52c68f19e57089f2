// Decides when, how much and by which route a primary sends
// (primary/README.md).
//
// The pacer is shown copies of positions, and keeps its current advice. It
// cannot reach a link, the log or the committer, so no change here can affect
// safety. A new rule must replace an old one.
//
// Pure. Thread-safety: none. Lives as long as the primary role.
#ifndef WHALE_PRIMARY_PACER_H_
#define WHALE_PRIMARY_PACER_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "common/ids.h"
#include "primary/advice.h"
#include "primary/disk_route.h"
#include "primary/line_wait.h"
#include "primary/whole_lines.h"

namespace whale::primary {

struct PacerOptions {
  size_t backups = 0;
  size_t mirrors = 0;
  int relay_hops = 1;  // that a relayed record takes before it commits
  uint64_t segment_bytes = 0;
  uint64_t window_bytes = 0;
  bool fence_waits = false;  // see pmem::PersistenceDomain
  bool has_costly_packets = false;
};

class Pacer {
 public:
  struct Positions {
    Lsn committed;
    Lsn sent;           // earlier rounds end here
    Lsn end;            // of the log
    Lsn by_value_from;  // see Ordering
    size_t waiting_writes = 0;
  };
  struct Route {
    // The rules that apply to this shard, and their verdicts on the whole
    // server (RouteChoice) and the whole host (HostRoute).
    bool link_relays = false;
    bool follows_disks = false;
    bool follows_host = false;
    bool is_relaying = false;
    uint64_t chain_backlog_bytes = 0;  // committed, but not at every backup
  };
  // How far a round has come.
  struct Reached {
    Lsn own_disk;
    Lsn last_mirror;
    Lsn committed;
  };

  explicit Pacer(const PacerOptions& options);

  const Advice& advice() const { return advice_; }

  // --- Rounds ---
  // Returns true on persistent memory, unless a packet costs more than a line
  // of the media.
  bool shapes_rounds() const { return shapes_rounds_; }
  // Each of these three advises on the next round.
  void AdviseWholeRound(const Positions& seen);
  // `gets` and `writes`: the worker's totals. REQUIRES: shapes_rounds().
  void AdviseShapedRound(const Positions& seen, const UnsentRecords& unsent,
                         uint64_t gets, uint64_t writes, int64_t now_ns);
  // `posted`: for each mirror. `is_open`: further records will be relayed.
  void AdviseRelayedRound(Lsn committed, Lsn end, std::span<const Lsn> posted,
                          bool is_open);
  // A round that ends at `end` has left. REQUIRES: shapes_rounds().
  void OnShapedRound(Lsn end, int64_t now_ns);
  // REQUIRES: shapes_rounds().
  void OnCommitted(Lsn committed, int64_t now_ns);
  // Returns when unsent records need new advice. REQUIRES: shapes_rounds().
  int64_t NextRoundNs(const Positions& seen) const;

  // --- Batches ---
  // Call it before the first delivery to the backup.
  void OnRoundTrip(size_t backup, int64_t round_trip_ns);
  // `cpu_flushes`: the backup's CPU takes part in each delivery.
  void OnBackupReady(size_t backup, Lsn acked, bool cpu_flushes,
                     int64_t now_ns);
  // Call it regularly for each backup that is ready.
  void SizeBatches(size_t backup, Lsn acked, int64_t now_ns);

  // --- Routes ---
  void AdviseRoute(const Route& seen, int64_t now_ns);
  // For the simulator, whose runs are too short for the disks to change a
  // route.
  void MisleadOnDisks(const DiskRoute& route) { disk_ = route; }
  bool follows_disks() const { return follows_disks_; }
  bool follows_host() const { return follows_host_; }
  // `large_bytes`: all that this primary has ordered in large records.
  void AdviseLimit(bool host_sends_by_value, bool is_raised,
                   uint64_t large_bytes);
  // Returns true while the disks are a reason to relay.
  bool spares_syncs(int64_t now_ns) const { return disk_.relays(now_ns); }
  // Begins to time the round that ends at `end`, and that the primary's disk
  // has just got. REQUIRES: follows_disks(), and !is_timing().
  void TimeDisks(const DiskRoute::Round& round, Lsn end, int64_t now_ns);
  bool is_timing() const { return timed_end_ != Lsn(); }
  // Call it after each turn. REQUIRES: is_timing().
  void OnReached(const Reached& reached, int64_t now_ns);

 private:
  struct Backup {
    int64_t round_trip_ns = 0;
    Lsn sized_at;  // acknowledged when its batches were last sized
    int64_t sized_at_ns = 0;
  };

  bool Gathers(const Positions& seen) const;
  void AdviseSizes(size_t backup, double bytes_per_ns);

  const PacerOptions options_;
  const bool shapes_rounds_;
  Advice advice_;

  LineWait line_wait_;
  WholeLines lines_;
  bool is_shaped_ = false;  // the advice on the round is
  bool cpus_flush_ = false;
  std::array<Backup, logstore::kMaxBackups> backups_;

  bool follows_disks_ = false;
  bool follows_host_ = false;
  uint64_t seen_large_bytes_ = 0;
  DiskRoute disk_;
  // One round at a time is timed for it.
  DiskRoute::Round timed_;
  Lsn timed_end_;  // 0: none
  int64_t timed_since_ns_ = 0;
};

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_PACER_H_
