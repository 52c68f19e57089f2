// One step of cleaning a shard's log, whatever the replica's role (protocol,
// section 10).

#include "node/shard/replica.h"

namespace whale::node {
namespace {

// More than cleaning copies of short records in one turn.
constexpr uint64_t kLongBytes = 128 << 10;
// A pool with few free slots may have nothing to clean for a long time.
constexpr int64_t kCleanerRestNs = 200'000;

}  // namespace

bool Replica::CleanIfDue() {
  if (runtime_->now_ns < clean_at_ns_ && state_.limit == cleaned_limit_) {
    return false;
  }
  const bool busy = Clean();
  clean_at_ns_ = busy ? 0 : runtime_->now_ns + kCleanerRestNs;
  cleaned_limit_ = state_.limit;
  return busy;
}

bool Replica::Clean() {
  if (!state_.filling && durable_.saved().incomplete) durable_.EndFilling();
  replica::Cleaner& cleaner = state_.cleaner;
  const replica::Cleaner::Readers readers{.posted = answers_.from_logs().posted,
                                          .done = answers_.from_logs().done};
  cleaner.Recycle(runtime_->now_ns, readers);
  cleaner.RecycleOverdue([this](uint32_t slot) {
    answers_.EndAnswersFrom(
        {runtime_->pool->SlotBase(slot), state_.log.segment_bytes()});
  });
  const auto save_committed = [this] { durable_.SaveCommitted(state_); };
  const bool sweeps = cleaner.Expire(save_committed);
  if (!cleaner.NeedsRoom()) return sweeps;
  if (const std::optional<uint64_t> floor = cleaner.WantedFloor()) {
    cleaner.RaiseFloor(*floor, [&] { durable_.SetFloor(*floor); });
  }
  // One long record in a turn is enough: everybody waits while it is copied.
  const uint64_t turn = runtime_->counters.turns;
  if (runtime_->long_clean_turn == turn ||
      (runtime_->CopiedBytes() > kLongBytes && !cleaner.IsScarce())) {
    return true;
  }
  const uint64_t copied_bytes = cleaner.counters().copied_bytes;
  const bool busy = cleaner.Turn(save_committed) || sweeps;
  if (cleaner.counters().copied_bytes - copied_bytes > kLongBytes) {
    runtime_->long_clean_turn = turn;
  }
  if (cleaner.damage()) news_.OnDamage(runtime_, *cleaner.damage());
  return busy;
}

}  // namespace whale::node
