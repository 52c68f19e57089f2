#include "gateway/session/run_step.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "common/check.h"
#include "common/hash.h"
#include "gateway/call/arguments.h"
#include "gateway/exec/executor.h"
#include "gateway/session/replay.h"
#include "gateway/store/database_keys.h"

namespace whale::gateway {
namespace {

// With a condition and a write for each, they fit into a batch of any version.
constexpr size_t kMaxRunKeys = kMaxBatchEntries / 2;
// A run ends with the command after which it has written more. Its longest
// write does not count, since further commands on that key add nothing.
constexpr size_t kMaxRunWrittenBytes = 1 << 20;
// A run fetches whole values, even if the primary could pick or edit a field.
// It may fetch so much for each request that it saves, and is shortened
// otherwise.
constexpr size_t kReadBytesPerSavedRequest = 1 << 20;
constexpr size_t kMaxRunReadBytes = 8 << 20;
// The primary gives a loser the next turn at the keys that it writes. So a run
// loses this often only if it reads a busy key, or many gateways compete.
constexpr int kMaxRunLosses = 8;
// Reading the clock costs about as much as a short command.
constexpr size_t kCallsPerTimeCheck = 16;

// Returns true if the call's command has it, or one of its EXEC.
bool HasFlag(const Call& call, CommandFlag flag) {
  const auto has = [flag](const Call& named) {
    return (named.command().flags & flag) != 0;
  };
  return has(call) ||
         std::ranges::any_of(call.state().queue,
                             [&](const auto& queued) { return has(*queued); });
}

// Returns true if the two would start together without a run.
bool StartTogether(const Call& before, const Call& next) {
  const uint32_t both = before.command().flags & next.command().flags;
  if ((both & kUpdating) == kUpdating) return before[1] == next[1];
  return (both & kReads) != 0 && !HasFlag(before, kWrites) &&
         !HasFlag(next, kWrites);
}

// A read fails, too. If it ran again, it might see the run's later writes.
void FailInRun(Call& call, const absl::Status& status) {
  const bool may_write = HasFlag(call, kWrites);
  call.reply().Clear();
  call.reply().Error(
      may_write ? status : absl::UnavailableError(status.message()), may_write);
  call.Finish();
}

}  // namespace

RunStep::RunStep(Call* first, Source* source)
    : CommandStep(first, {.placement = first->owner().keyspace().placement()}),
      source_(*source) {
  is_pipeline = true;
}

bool RunStep::Fits(const Call& named, int database, std::string* group) const {
  const Command& command = named.command();
  if ((command.flags & kNamesDatabase) != 0) return false;
  // A draft cannot wait for a shared script. And with --no-merge-writes, only a
  // run of the script tells which keys it writes.
  if ((command.flags & kScript) != 0 &&
      (!facts.merges_writes || (command.name.starts_with("evalsha") &&
                                facts.scripts.Find(named[1]) == nullptr))) {
    return false;
  }
  if (plan.placement.shards == 1 && facts.merges_writes) return true;
  bool fits = !named.state().key_hashes.empty();
  ForEachKeyOf(named, [&](std::string_view key) {
    if (!fits) return;
    const std::string stored = StoredKey(database, key);
    if (group->empty()) *group = stored;
    fits &= plan.placement.SameGroup(*group, stored) &&
            (facts.merges_writes || !plan.keys.contains(stored));
  });
  return fits;
}

bool RunStep::Add(Call& next) {
  const Call::State& state = next.state();
  WHALE_DCHECK(next.has_kept_arguments() && calls_.empty() == (&next == &call));
  if (state.has_stopped_run ||
      (state.is_queued && !state.replay->IsPlain(next)) ||
      !HaveSimilarDeadlines(call, next)) {
    return false;
  }
  std::string group;
  if (plan.placement.shards > 1 && !plan.keys.empty()) {
    group = plan.keys.begin()->first;
  }
  size_t keys = plan.keys.size() + state.key_hashes.size();
  bool fits = !state.queue.empty() || Fits(next, state.database, &group);
  for (const auto& queued : state.queue) {
    keys += queued->state().key_hashes.size();
    fits = fits && Fits(*queued, state.database, &group);
  }
  if (!fits || keys > kMaxRunKeys) return false;
  if (!calls_.empty() && !StartTogether(*calls_.back(), next))
    ++saved_requests_;
  max_read_bytes = std::clamp(saved_requests_ * kReadBytesPerSavedRequest,
                              kReadBytesPerSavedRequest, kMaxRunReadBytes);
  calls_.push_back(&next);
  AddKeysOf(next, state.database);
  for (const auto& queued : state.queue) AddKeysOf(*queued, state.database);
  has_script_ |= HasFlag(next, kScript);
  return true;
}

void RunStep::Run(Draft& draft) {
  Reply& reply = call.reply();
  Reply element;
  // The session has checked and counted the calls, except those of an EXEC.
  Call on_draft(&call.owner(), &draft, call.command(), {}, call.database());
  const size_t written_before = draft.written_bytes();
  size_t longest_write_bytes = 0;
  reply_ends_.clear();
  reply_ends_.reserve(calls_.size());
  stopped_call_.reset();
  for (const Call* const next : calls_) {
    const auto& queue = next->state().queue;
    const size_t written = draft.written_bytes();
    effects.database = next->database();
    if (queue.empty()) {
      on_draft.RunAs(*next, reply.protocol_version());
      reply.Append(on_draft.reply());
    } else {
      reply.Array(queue.size());
    }
    for (const auto& queued : queue) {
      element.Start(reply.protocol_version());
      RunOnDraft(draft, queued->command(), queued->arguments(), &element);
      reply.Append(element);
      if (!draft.CheckReply(reply)) break;
    }
    if (!draft.CheckReply(reply)) {
      stopped_call_ = reply_ends_.size();
      return;
    }
    reply_ends_.push_back(reply.text().size());
    longest_write_bytes =
        std::max(longest_write_bytes,
                 std::max(draft.written_bytes(), written) - written);
    // A draft keeps only as many lines of redis.log as one script may write.
    if (next == calls_.back() || reply.text().size() > facts.max_reply_bytes ||
        draft.written_bytes() >
            written_before + longest_write_bytes + kMaxRunWrittenBytes ||
        !effects.log.empty()) {
      return;
    }
    if ((has_script_ || reply_ends_.size() % kCallsPerTimeCheck == 0) &&
        draft.HasRunLong()) {
      // Few scripts fit into a quick run, so they go to the side thread. Other
      // commands must not wait there for slow scripts.
      if (has_script_ && draft.is_quick()) draft.FailAtLimit({});
      return;
    }
  }
}

// By itself, a read of several keys is a snapshot, which cannot lose again.
bool RunStep::MayRepeat(std::string_view lost_key) const {
  const uint64_t hash = HashKey(SplitStoredKey(lost_key).second);
  const auto names = [hash](const auto& named) {
    return std::ranges::contains(named->state().key_hashes, hash);
  };
  bool is_among_reads = false;
  for (const Call* const next : calls_) {
    const Call::State& state = next->state();
    if (!names(next) && std::ranges::none_of(state.queue, names)) continue;
    if (HasFlag(*next, kWrites)) return losses < kMaxRunLosses;
    is_among_reads |= state.key_hashes.size() + state.queue.size() > 1;
  }
  return !is_among_reads && losses < kMaxRunLosses;
}

std::vector<Call*> RunStep::Dissolve() {
  std::vector<Call*> calls = std::move(calls_);
  call.DropStep();
  return calls;
}

void RunStep::Conclude() {
  Source& source = source_;
  if (effects.stop != Stop::kNone) {
    // Without a call at fault, the run as a whole has exceeded a limit.
    const size_t max_calls = calls_.size() / (stopped_call_ ? 1 : 2);
    if (stopped_call_) calls_[*stopped_call_]->state().has_stopped_run = true;
    return source.PutBack(Dissolve(), max_calls);
  }
  WHALE_CHECK(!reply_ends_.empty());
  Record();
  std::string replies;
  call.reply().MoveTo(&replies);
  const std::vector<size_t> ends = std::move(reply_ends_);
  const std::vector<Call*> calls = Dissolve();
  if (ends.size() < calls.size()) {
    source.PutBack(std::span(calls).subspan(ends.size()), ends.size());
  }
  for (size_t i = 0, begin = 0; i < ends.size(); begin = ends[i++]) {
    calls[i]->reply().Append(
        std::string_view(replies).substr(begin, ends[i] - begin));
    calls[i]->Finish();
  }
}

void RunStep::Fail(const absl::Status& status) {
  Source& source = source_;
  if (is_in_doubt) {
    // The calls after the end of the draft were not sent.
    const size_t sent = reply_ends_.size();
    const std::vector<Call*> calls = Dissolve();
    if (sent < calls.size())
      source.PutBack(std::span(calls).subspan(sent), sent);
    for (Call* const next : std::span(calls).first(sent)) {
      FailInRun(*next, status);
    }
    return;
  }
  const bool is_unavailable = absl::IsUnavailable(status);
  if (is_unavailable && losses > 0 && !call.IsOverdue()) {
    const std::vector<std::string> keys = std::move(contended);
    return source.KeepApart(keys, Dissolve());
  }
  const std::vector<Call*> calls = Dissolve();
  if (!is_unavailable) return source.PutBack(calls, calls.size() / 2);
  // The first call has used up its time. The others may have some left.
  source.PutBack(std::span(calls).subspan(1), calls.size() / 2);
  FailInRun(*calls.front(), status);
}

}  // namespace whale::gateway
