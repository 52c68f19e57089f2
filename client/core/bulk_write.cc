#include "client/core/bulk_write.h"

#include <string_view>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/str_cat.h"
#include "client/base/outcome_payload.h"
#include "common/any_version.h"
#include "common/check.h"
#include "common/hash.h"
#include "common/placement.h"
#include "common/printable.h"
#include "common/rare_branch.h"
#include "common/status_macros.h"
#include "common/units.h"
#include "proto/long_messages.h"

namespace whale::client {
namespace {

// A primary orders a batch in one turn, so these keep that turn short. Over
// TCP, such a batch fits into its request.
constexpr size_t kMaxBulkBatchKeys = 256;
constexpr size_t kMaxBulkBatchBytes = 32 << 10;
// A longer write gains little from sharing a request.
constexpr size_t kMaxBatchedWriteBytes = 4 << 10;
static_assert(kMaxBulkBatchBytes + 2 * kMaxBatchedWriteBytes <=
              wire::kMaxLongValueBytes);

size_t BytesOfWrite(const Operation& write) {
  return write.key.size() + write.value.size() +
         (write.if_value ? write.if_value->size() : 0);
}

// Returns true if a batch has entries for this write.
bool HasBatchEntries(const Operation& write) {
  return (write.type == OperationType::kPut ||
          write.type == OperationType::kDelete) &&
         !write.if_present && !write.if_value && !write.returns_old;
}

// A server of another release also causes kFailedPrecondition, which must fail
// the call if the write has no condition.
bool IsAnswerTo(const Operation& write, const absl::Status& status) {
  if (absl::IsNotFound(status)) return write.type != OperationType::kPut;
  return (write.if_absent || !HasBatchEntries(write)) &&
         (absl::IsFailedPrecondition(status) || absl::IsOutOfRange(status));
}

// A key to delete is absent, a key to create exists, one of them has lost its
// value, or a split has moved some of the keys to another shard.
bool MayConcernOnlySomeKeys(const absl::Status& status) {
  return (absl::IsFailedPrecondition(status) || absl::IsDataLoss(status) ||
          absl::IsInvalidArgument(status)) &&
         WriteOutcomeOf(status) == WriteOutcome::kNotApplied;
}

absl::Status CheckOneOfMany(const Operation& write) {
  if (write.key.empty() || write.key.size() > kMaxKeyBytes) {
    return absl::InvalidArgumentError(
        absl::StrCat("the key has ", write.key.size(),
                     " bytes; keys have 1 to ", kMaxKeyBytes));
  }
  const size_t value_bytes = BytesOfWrite(write) - write.key.size();
  if (value_bytes > kMaxValueBytes) {
    return absl::InvalidArgumentError(
        absl::StrCat("the value has ", value_bytes,
                     " bytes; values have at most ", kMaxValueBytes));
  }
  if (HasConditions(write)) WHALE_RETURN_IF_ERROR(CheckConditions(write));
  return HasLifetime(write) ? CheckLifetime(write) : absl::OkStatus();
}

}  // namespace

absl::Status CheckWrites(const WriteList& writes) {
  absl::flat_hash_set<std::string_view> keys;
  const size_t count = writes.size();
  keys.reserve(count);
  for (size_t i = 0; i < count; ++i) {
    const Operation write = writes.At(i);
    if (const absl::Status wrong = CheckOneOfMany(write); !wrong.ok()) {
      return absl::InvalidArgumentError(absl::StrCat(
          "the write of ", QuotedInput(write.key), ": ", wrong.message()));
    }
    if (!keys.insert(write.key).second) {
      return absl::InvalidArgumentError(
          absl::StrCat("the key ", QuotedInput(write.key),
                       " occurs twice, and the writes have no order; keep "
                       "only its last write"));
    }
  }
  return absl::OkStatus();
}

void BulkWrite::Start(Core* core, int64_t client_timeout_ns,
                      const Caller& caller, Done done) {
  WHALE_CHECK(core_ == nullptr && !is_concluded_);
  core_ = core;
  client_timeout_ns_ = client_timeout_ns;
  caller_ = caller;
  done_ = std::move(done);
  Continue();
}

void BulkWrite::Cancel() {
  if (is_concluded_) return;
  status_.Update(absl::CancelledError(
      "a write of many keys was canceled, and some keys may be written"));
}

void BulkWrite::Abandon(const absl::Status& why) {
  WHALE_CHECK(!why.ok());
  if (is_concluded_) return;
  status_.Update(why);
  for (const Flight& flight : flights_) {
    for (const size_t index : flight.writes) {
      Report(index, {.status = WithOutcome(WriteOutcome::kUnknown, why)});
    }
  }
  // Memory has run out while they were filled.
  for (const OpenBatch& batch : open_) {
    for (const size_t index : batch.flight.writes) alone_.push_back(index);
  }
  Conclude();
}

Operation BulkWrite::WriteAt(size_t index) const {
  Operation write = writes_.At(index);
  if (write.timeout_ns == WriteList::kClientTimeout) {
    write.timeout_ns = client_timeout_ns_;
  }
  return write;
}

void BulkWrite::Continue() {
  // If each reply were replaced at once, its few keys would be spread over all
  // shards, and the batches would keep shrinking.
  if (status_.ok() && flights_.size() <= kMaxRequests / 2 &&
      window_keys_ <= kMaxKeys / 2) {
    core_->OnBehalfOf(caller_, [this] { FillWindow(); });
    caller_.waited_ns = 0;  // that has delayed only the first window
  }
  if (!flights_.empty()) return;
  Conclude();
  std::exchange(done_, nullptr)({});
}

void BulkWrite::FillWindow() {
  for (; !alone_.empty(); alone_.pop_front()) {
    const Operation write = WriteAt(alone_.front());
    if (!HasSpaceFor(write)) return;
    SendAlone(alone_.front(), write);
  }
  const bool has_map = core_->map().shards_size() > 0;
  for (const size_t count = writes_.size(); next_ < count; ++next_) {
    const Operation write = WriteAt(next_);
    if (!HasSpaceFor(write)) break;
    const bool has_condition =
        write.if_absent || write.type == OperationType::kDelete;
    if (has_map && HasBatchEntries(write) &&
        BytesOfWrite(write) <= kMaxBatchedWriteBytes &&
        (!has_condition || batches_conditions_)) {
      AddToBatch(next_, write);
    } else {
      SendAlone(next_, write);
    }
  }
  for (uint32_t slot = 0; slot < open_.size(); ++slot) SendBatch(slot);
}

// The open batches come on top of the requests, two for each shard at most.
bool BulkWrite::HasSpaceFor(const Operation& write) const {
  return flights_.size() < kMaxRequests && window_keys_ < kMaxKeys &&
         (window_keys_ == 0 || window_bytes_ + write.value.size() <= kMaxBytes);
}

void BulkWrite::AddToBatch(size_t index, const Operation& write) {
  const KeyPlacement& placement = core_->placement();
  const uint32_t shard =
      placement.shards == 1
          ? 0
          : placement.ShardOf(write.key, HashKey(write.key)).value();
  const bool is_delete = write.type == OperationType::kDelete;
  const uint32_t slot = 2 * shard + (is_delete ? 1 : 0);
  if (slot >= open_.size()) open_.resize(slot + 1);
  OpenBatch& batch = open_[slot];
  if (batch.timeout_ns != write.timeout_ns ||
      batch.full_durability != write.full_durability) {
    SendBatch(slot);
    batch.timeout_ns = write.timeout_ns;
    batch.full_durability = write.full_durability;
  }
  // A batch would also delete an absent key: it would not tell the program, and
  // watches would report a change.
  if (is_delete) batch.request.IfVersion(write.key, kAnyVersion);
  if (write.if_absent) batch.request.IfVersion(write.key, 0);
  batch.request.Write(write);
  batch.flight.writes.push_back(index);
  batch.flight.bytes += write.value.size();
  ++window_keys_;
  window_bytes_ += write.value.size();
  if (batch.flight.writes.size() == kMaxBulkBatchKeys ||
      batch.request.bytes().size() + 2 * sizeof(wire::BatchEntry) >=
          kMaxBulkBatchBytes) {
    SendBatch(slot);
  }
}

void BulkWrite::SendBatch(uint32_t slot) {
  OpenBatch& batch = open_[slot];
  if (batch.flight.writes.empty()) return;
  Flight flight = std::exchange(batch.flight, {});
  if (flight.writes.size() == 1) {
    const Operation write = WriteAt(flight.writes.front());
    core_->Submit(write, Track(std::move(flight)));
  } else {
    flight.offsets = batch.request.offsets();
    core_->SubmitBatchTo(slot / 2, batch.request, batch.full_durability,
                         batch.timeout_ns, Track(std::move(flight)));
  }
  batch.request.Clear();
}

void BulkWrite::SendAlone(size_t index, const Operation& write) {
  ++window_keys_;
  window_bytes_ += write.value.size();
  core_->Submit(write, Track({.writes = {index}, .bytes = write.value.size()}));
}

Done BulkWrite::Track(Flight flight) {
  return [this, at = flights_.insert(flights_.end(), std::move(flight))](
             OperationResult&& result) { OnReply(at, std::move(result)); };
}

void BulkWrite::OnReply(std::list<Flight>::iterator flight,
                        OperationResult&& result) {
  if (flight->offsets.empty()) {
    Report(flight->writes.front(), std::move(result));
  } else {
    OnBatchResult(*flight, result);
  }
  window_keys_ -= flight->writes.size();
  window_bytes_ -= flight->bytes;
  flights_.erase(flight);
  Continue();
}

void BulkWrite::OnBatchResult(const Flight& flight,
                              const OperationResult& result) {
  WHALE_CHECK(flight.offsets.size() == flight.writes.size());
  if (MayConcernOnlySomeKeys(result.status)) {
    RareBranch<"client: a refused batch goes key by key">();
    // If one condition has failed, one of each later batch would probably fail.
    if (absl::IsFailedPrecondition(result.status)) batches_conditions_ = false;
    alone_.insert(alone_.end(), flight.writes.begin(), flight.writes.end());
    return;
  }
  for (size_t i = 0; i < flight.writes.size(); ++i) {
    Report(flight.writes[i], {.status = result.status,
                              .version = result.version + flight.offsets[i],
                              .copies = result.copies});
  }
}

void BulkWrite::Report(size_t index, OperationResult&& result) {
  if (result.status.ok()) {
    may_have_written_ = true;
  } else {
    may_have_written_ |=
        WriteOutcomeOf(result.status) != WriteOutcome::kNotApplied;
    const Operation write = writes_.At(index);
    if (status_.ok() && !IsAnswerTo(write, result.status)) {
      status_ = absl::Status(
          result.status.code(),
          absl::StrCat("a write of many keys has stopped, and other keys may "
                       "be written. For the key ",
                       QuotedInput(write.key), ": ", result.status.message()));
    }
  }
  writes_.OnResult(index, std::move(result));
}

void BulkWrite::Conclude() {
  is_concluded_ = true;
  if (status_.ok()) {
    WHALE_CHECK(next_ == writes_.size() && alone_.empty());
    return;
  }
  const absl::Status skipped = WithOutcome(
      WriteOutcome::kNotApplied,
      absl::CancelledError("nothing happened: the call has stopped before "
                           "this write"));
  for (const size_t index : alone_) {
    writes_.OnResult(index, {.status = skipped});
  }
  for (size_t index = next_; index < writes_.size(); ++index) {
    writes_.OnResult(index, {.status = skipped});
  }
  status_ = WithOutcome(
      may_have_written_ ? WriteOutcome::kUnknown : WriteOutcome::kNotApplied,
      std::move(status_));
}

}  // namespace whale::client
