#include "primary/whole_lines.h"

#include <algorithm>
#include <utility>

#include "common/check.h"
#include "common/rare_branch.h"
#include "metadata_mcast/log_walk.h"

namespace whale::primary {
namespace {

// The worker commits nothing and replies to nobody while it waits for the fence
// of a round.
constexpr uint64_t kMaxRoundBytes = 64 << 10;

Lsn NextRecord(const logstore::Log& log, Lsn lsn) {
  return log.After(lsn, logstore::RecordBytes(log.HeaderAt(lsn)));
}

}  // namespace

RoundEnd WholeLines::EndOf(const logstore::Log& log, Lsn begin,
                           Lsn by_value_from, int64_t wait_ns, int64_t now_ns) {
  const Lsn end = log.end();
  WHALE_DCHECK(begin < end);
  due_ns_ = 0;
  // The last round may have left a rest of its segment that has no header.
  const Lsn first = metadata_mcast::SkipImplicitPad(log, begin, end);
  if (end - first > kMaxRoundBytes) {
    Lsn bound = first;
    while (bound - first < kMaxRoundBytes) bound = NextRecord(log, bound);
    if (bound < end) return {bound, bound};
  }
  const Lsn line(end.value() / kLineBytes * kLineBytes);
  if (wait_ns == 0 || line == end) return {end, end};
  Lsn open = first;  // the first record that ends in the last line
  while (NextRecord(log, open) <= line) open = NextRecord(log, open);
  // Chain backups get a large record from their predecessors, and only whole.
  if (open < by_value_from) return {end, end};
  if (std::exchange(held_, open) != open) held_at_ns_ = now_ns;
  if (now_ns >= held_at_ns_ + wait_ns) {
    RareBranch<"deliver: a record waits for its line in vain">();
    return {end, end};
  }
  due_ns_ = held_at_ns_ + wait_ns;
  if (open == first) return {begin, begin};
  return {open, std::max(open, line)};
}

}  // namespace whale::primary
