#include "primary/whole_lines.h"

#include <utility>

#include "common/rare_branch.h"

namespace whale::primary {
namespace {

// The worker commits nothing and replies to nobody while it waits for the fence
// of a round.
constexpr uint64_t kMaxRoundBytes = 64 << 10;

}  // namespace

RoundSize WholeLines::SizeOf(const UnsentRecords& unsent, Lsn by_value_from,
                             int64_t wait_ns, int64_t now_ns) {
  due_ns_ = 0;
  if (unsent.last - unsent.first >= kMaxRoundBytes) return {kMaxRoundBytes};
  const Lsn line = LineOf(unsent.end);
  // Waiting is of no use for a large record, which cannot be written in parts.
  if (wait_ns == 0 || line == unsent.end || unsent.open < by_value_from)
    return {};
  if (std::exchange(held_, unsent.open) != unsent.open) held_at_ns_ = now_ns;
  if (now_ns >= held_at_ns_ + wait_ns) {
    RareBranch<"deliver: a record waits for its line in vain">();
    return {};
  }
  due_ns_ = held_at_ns_ + wait_ns;
  return {unsent.open - unsent.first,
          line > unsent.open ? line - unsent.open : 0};
}

}  // namespace whale::primary
