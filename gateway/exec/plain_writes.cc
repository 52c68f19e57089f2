#include "gateway/exec/plain_writes.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <tuple>
#include <utility>

#include "absl/time/time.h"
#include "common/units.h"
#include "gateway/call/arguments.h"
#include "gateway/call/lifetime_arguments.h"
#include "gateway/exec/executor.h"
#include "gateway/protocol/command.h"
#include "gateway/protocol/numbers.h"
#include "proto/batch.h"
#include "proto/elements.h"
#include "whale/write_outcome.h"

namespace whale::gateway {
namespace {

// The primary adds the sums and the reply.
constexpr size_t kMaxSequenceBytes = wire::kMaxBatchBytes - 64 * kKiB;

bool IsCounting(const Call& call) {
  return (call.command().flags & kOnString) != 0;
}
bool HasPairs(const Call& call) { return call.command().keys.step == 2; }
size_t EntriesOf(const Call& call) {
  return HasPairs(call) ? call.size() / 2 : 1;
}

// Writes the replies of the calls that have taken effect, and returns their
// number. Returns 0 if the reply is malformed.
size_t ReplyFromSequence(std::span<Call* const> calls, std::string_view reply) {
  uint64_t entries = 0;
  if (!wire::TakeVarint(&reply, &entries)) return 0;
  size_t done = 0;
  for (; done < calls.size() && entries >= EntriesOf(*calls[done]); ++done) {
    Call& call = *calls[done];
    entries -= EntriesOf(call);
    uint64_t sum = 0;
    if (!IsCounting(call)) {
      call.reply().Ok();
    } else if (wire::TakeVarint(&reply, &sum, wire::kMaxVarintBytes)) {
      call.reply().Integer(wire::SumOfZigzag(sum));
    } else {
      return 0;
    }
  }
  return entries == 0 ? done : 0;
}

}  // namespace

bool PlainWrites::AddToRequest(Call& next) {
  const size_t bytes =
      next.state().argument_bytes +
      EntriesOf(next) * (wire::kBatchOverheadBytes + kDatabasePrefixBytes);
  bool fits = sequence_.counted_bytes() + bytes <= kMaxSequenceBytes;
  // The primary's hold does not stop the writes of the loser's own gateway. So
  // they would spoil every try of a step that waits for one of these keys.
  if (KeyQueues& queues = next.owner().executor().queues(); !queues.empty()) {
    ForEachKeyOf(next, [&](std::string_view key) {
      fits = fits && !queues.Has(Stored(next, key));
    });
  }
  return fits && (IsCounting(next) ? AddIncrement(next) : AddPuts(next));
}

bool PlainWrites::AddIncrement(const Call& next) {
  const std::optional<int64_t> amount =
      next.size() == 2 ? 1 : ParseInteger(next[2]);
  if (!amount || *amount == INT64_MIN) return false;
  sequence_.Increment(
      Stored(next, next[1]),
      next.command().name.starts_with("decr") ? -*amount : *amount);
  return true;
}

bool PlainWrites::AddPuts(const Call& next) {
  client::Operation put{.type = client::OperationType::kPut};
  const auto add = [&](size_t key, size_t value) {
    put.key = Stored(next, next[key]);
    put.value = next[value];
    sequence_.Write(put);
  };
  if (HasPairs(next) || next.size() == 3) {
    if (next.size() % 2 == 0) return false;
    for (size_t i = 1; i < next.size(); i += 2) add(i, i + 1);
    return true;
  }
  if (!IsPlainSet(next)) return false;
  const bool is_set = next.command().name == "set";
  const bool in_seconds =
      is_set ? next.Is(3, "ex") : next.command().name == "setex";
  const absl::StatusOr<Expiry> expiry =
      LifetimeOf(next, is_set ? 4 : 2, {.in_seconds = in_seconds});
  if (!expiry.ok()) return false;
  if (!expiry->stays())
    put.lifetime_ms = absl::ToInt64Milliseconds(expiry->lifetime);
  add(1, is_set ? 2 : 3);
  return true;
}

void PlainWrites::SendRequest() {
  const PipelineScope pipeline(&cluster_, calls_.front()->owner().id());
  cluster_.WriteInOrder(
      sequence_,
      [this, self = shared_from_this()](
          const absl::StatusOr<std::string>& reply) { OnReply(reply); });
  // The store has its own copy.
  std::ignore = std::exchange(sequence_, {});
}

void PlainWrites::OnReply(const absl::StatusOr<std::string>& reply) {
  absl::Status status = reply.status();
  if (absl::IsFailedPrecondition(status)) {
    calls_.front()->state().has_stopped_run = true;
    return give_back_(calls_, /*max_calls=*/SIZE_MAX);
  }
  if (!status.ok() && WriteOutcomeOf(status) == WriteOutcome::kNotApplied)
    return OnRefused(status);
  const size_t done = status.ok() ? ReplyFromSequence(calls_, *reply) : 0;
  if (done == 0) {
    status.Update(
        absl::DeadlineExceededError("the server's reply is malformed; read the "
                                    "keys to see what they have"));
    for (Call* const call : calls_) call->FinishWithError(status);
    return;
  }
  if (done < size())
    give_back_(std::span(calls_).subspan(done), /*max_calls=*/SIZE_MAX);
  calls_.front()->owner().FinishAll(std::span(calls_).first(done));
}

}  // namespace whale::gateway
