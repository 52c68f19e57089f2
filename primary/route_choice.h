// Decides whether a server's primaries relay their records (protocol, section
// 5, "Relayed records"). All of them share one link, so they decide together.
//
// Relaying is tried when writes queue and it would spare the server more than
// it passes on for others, or when another server begins: one alone would only
// load the others. It continues only while it is faster than the direct route.
// So it ends when the load falls, and where a CPU, a disk or another link is
// the limit. Each attempt that fails makes the next one wait longer.
//
// Thread-safety: none.
#ifndef WHALE_PRIMARY_ROUTE_CHOICE_H_
#define WHALE_PRIMARY_ROUTE_CHOICE_H_

#include <cstdint>

namespace whale::primary {

// Of a whole server, since it started.
struct LinkTotals {
  uint64_t committed_bytes = 0;  // by its primaries
  uint64_t commits = 0;          // rounds of these
  uint64_t large_bytes = 0;      // ordered, and left to the chain anyway
  uint64_t spared_bytes = 0;     // copies that relaying spares its primaries
  uint64_t backup_bytes = 0;     // announced by its backups with a successor
  uint64_t tail_bytes = 0;       // by the others
  uint64_t ranges = 0;           // that other primaries began to relay to it
  uint64_t writes = 0;           // of clients
  // Regular looks at primaries that could relay and are not idle, and those at
  // which writes queued.
  uint64_t looks = 0;
  uint64_t queued_looks = 0;
};

// With primaries on all servers, the chain only moves bytes to other links that
// are as full.
inline bool ChainSparesLink(uint64_t spared_bytes, uint64_t backup_bytes) {
  return 3 * backup_bytes < 2 * spared_bytes;
}

class RouteChoice {
 public:
  bool relays() const { return relays_; }
  // Call it about every 10 ms while there are writes.
  void Turn(const LinkTotals& totals, int64_t now_ns);

 private:
  void JudgeDirect(const LinkTotals& period, double rate, int64_t now_ns);
  void Join(const LinkTotals& totals, int64_t now_ns);
  void JudgeRelayed(double rate, int64_t now_ns);

  bool relays_ = false;
  LinkTotals at_begin_;  // of the period
  int64_t begin_ns_ = 0;
  uint64_t queued_looks_ = 0;  // at the last turn
  uint64_t ranges_ = 0;        // the same
  int64_t queued_at_ns_ = 0;
  bool was_queued_ = false;  // in the last period
  bool may_join_ = false;    // by the last period
  double direct_rate_ = 0;
  int wins_ = 0;
  int losses_in_a_row_ = 0;
  int64_t relays_until_ns_ = 0;
  int64_t pause_ns_ = 0;
  int64_t paused_until_ns_ = 0;
};

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_ROUTE_CHOICE_H_
