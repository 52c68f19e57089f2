// How long a backup rests between turns while small records trickle in.
//
// Completions tell the primary all that it needs of records that go by value.
// So nobody waits for the backup's turn, which over TCP costs a wake-up, a
// progress cell and its acknowledgement. The rest doubles while turns find
// little, and is short again as soon as somebody waits.
//
// Pure. Thread-safety: none.
#ifndef WHALE_NODE_ROLES_BACKUP_PACE_H_
#define WHALE_NODE_ROLES_BACKUP_PACE_H_

#include <algorithm>
#include <cstdint>
#include <utility>

#include "common/ids.h"

namespace whale::node {

class BackupPace {
 public:
  static constexpr int64_t kMaxRestNs = 64'000'000;
  // Whoever has waited will probably do so again within this time.
  static constexpr int64_t kAwaitedForNs = 250'000'000;
  // What may gather during a rest. The primary counts it as live data, and the
  // backup grants no further segment meanwhile.
  static uint64_t MaxBytes(uint64_t segment_bytes) {
    return std::min<uint64_t>(64 << 10, segment_bytes / 8);
  }

  BackupPace(int64_t min_rest_ns, uint64_t segment_bytes)
      : min_rest_ns_(min_rest_ns),
        max_bytes_(MaxBytes(segment_bytes)),
        rest_ns_(min_rest_ns) {}

  // Somebody waits for the backup's turns.
  void OnAwaited(int64_t now_ns) {
    awaited_until_ns_ = now_ns + kAwaitedForNs;
    rest_ns_ = min_rest_ns_;
  }
  // The backup has taken all that was delivered, and begins a rest.
  void OnCaughtUp(Lsn announced, int64_t now_ns) {
    const uint64_t bytes = announced - std::exchange(announced_, announced);
    if (now_ns < awaited_until_ns_ || bytes > 2 * max_bytes_) {
      rest_ns_ = min_rest_ns_;
    } else if (bytes > max_bytes_) {
      rest_ns_ = std::max(rest_ns_ / 2, min_rest_ns_);
    } else if (2 * bytes <= max_bytes_ && 2 * rest_ns_ <= kMaxRestNs) {
      rest_ns_ *= 2;
    }
  }

  int64_t rest_ns() const { return rest_ns_; }
  bool is_slow() const { return rest_ns_ > min_rest_ns_; }

 private:
  const int64_t min_rest_ns_;
  const uint64_t max_bytes_;
  int64_t rest_ns_;
  int64_t awaited_until_ns_ = 0;
  Lsn announced_;  // at the last rest
};

}  // namespace whale::node

#endif  // WHALE_NODE_ROLES_BACKUP_PACE_H_
