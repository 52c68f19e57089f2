#include "client/sdk/conversions.h"

#include <algorithm>
#include <utility>

#include "absl/strings/cord.h"
#include "absl/time/clock.h"
#include "client/base/key_list.h"
#include "client/readers/changes.h"
#include "client/readers/list_walk.h"
#include "common/integer_text.h"
#include "common/status_macros.h"
#include "proto/wire.h"

namespace whale::client {
namespace {

static_assert(kMaxBatchBytes == wire::kMaxBatchBytes);
static_assert(kMaxPieces == wire::kMaxPieces);
static_assert(kMemoryHeaderBytes == fabric::kGuardBytes);

// In whole milliseconds, rounded up; 0 if it is infinite. Core refuses what is
// negative.
int64_t LifetimeMs(absl::Duration lifetime) {
  if (lifetime == absl::InfiniteDuration()) return 0;
  if (lifetime <= absl::ZeroDuration()) return -1;
  return absl::ToInt64Milliseconds(absl::Ceil(lifetime, absl::Milliseconds(1)));
}

// Servers that do not take the moment get the time until then.
void SetExpires(absl::Time expires, Operation* operation) {
  // Rounded up, like a TTL.
  operation->expires_ms = std::max<int64_t>(
      absl::ToUnixMillis(expires + absl::Nanoseconds(999'999)), 1);
  operation->lifetime_ms =
      LifetimeMs(std::max(expires - absl::Now(), absl::Milliseconds(1)));
}

template <typename Read>
void SetExpiry(const OperationResult& result, Read* read) {
  read->lifetime = absl::Milliseconds(result.lifetime_ms);
  read->expires = ExpiryOfGet(result.lifetime_ms, result.expires_ms);
}

OperationType OperationTypeOf(const Mutation& mutation) {
  switch (mutation.type) {
    case MutationType::kPut:
      break;
    case MutationType::kDelete:
      return mutation.if_version ? OperationType::kDeleteIf
                                 : OperationType::kDelete;
    case MutationType::kSetLifetime:
      return OperationType::kSetLifetime;
    case MutationType::kIncrement:
      return OperationType::kIncrement;
    case MutationType::kAppend:
      return OperationType::kAppend;
  }
  return mutation.if_version ? OperationType::kCompareAndPut
                             : OperationType::kPut;
}

bool SuitsBatch(const Mutation& mutation) {
  const WriteOptions& options = mutation.options;
  return (mutation.type == MutationType::kPut ||
          (mutation.type == MutationType::kDelete && !options.typed)) &&
         !mutation.if_version && !options.if_absent && !options.if_present &&
         !options.if_value && !options.return_old && !options.timeout &&
         options.durability == Durability::kCommitted;
}

}  // namespace

const char* ContradictionIn(const Mutation& mutation) {
  const bool is_put = mutation.type == MutationType::kPut;
  if (mutation.if_version && !is_put &&
      mutation.type != MutationType::kDelete) {
    return "only puts and deletes compare the key's version";
  }
  if (!is_put && mutation.type != MutationType::kAppend &&
      !mutation.value.empty()) {
    return "only puts and appends have a value; a condition is in `if_value`";
  }
  if (mutation.amount != 0 && mutation.type != MutationType::kIncrement) {
    return "only increments have an amount";
  }
  if (!mutation.pieces.empty() && (!is_put || !mutation.value.empty())) {
    return "only puts have pieces, and then no other value";
  }
  return nullptr;
}

Operation MakeWrite(const Mutation& mutation) {
  const WriteOptions& options = mutation.options;
  Operation operation{
      .type = OperationTypeOf(mutation),
      .key = mutation.key,
      .value = mutation.value,
      .expected_version = mutation.if_version.value_or(0),
      .increment = mutation.amount,
      .if_absent = options.if_absent,
      .if_present = options.if_present,
      .if_value = options.if_value,
      .returns_old = options.return_old,
      .lifetime_ms = LifetimeMs(options.lifetime),
      .keep_lifetime = options.keep_lifetime,
      .full_durability = options.durability == Durability::kReplicated,
      .typed = options.typed};
  if (options.expires != absl::InfiniteFuture()) {
    SetExpires(options.expires, &operation);
  }
  if (mutation.type == MutationType::kSetLifetime) {
    operation.keep_lifetime = false;
  } else if (mutation.type == MutationType::kIncrement ||
             mutation.type == MutationType::kAppend) {
    operation.keep_lifetime |= operation.lifetime_ms == 0;
  }
  return operation;
}

ReadLevel ReadLevelOf(Consistency consistency) {
  switch (consistency) {
    case Consistency::kSession:
      return ReadLevel::kSession;
    case Consistency::kStale:
      return ReadLevel::kStale;
    case Consistency::kLinearizable:
      break;
  }
  return ReadLevel::kLinearizable;
}

Operation MakeGet(std::string_view key, const ReadOptions& options) {
  Operation operation;
  operation.type = OperationType::kGet;
  operation.key = key;
  operation.any_replica = options.any_replica;
  operation.replica = options.replica;
  operation.read_level = ReadLevelOf(options.consistency);
  return operation;
}

Operation MakeList(const ListOptions& options) {
  Operation operation;
  operation.type = OperationType::kList;
  operation.key = options.prefix;
  operation.value = options.cursor;
  operation.most_keys = options.most_keys;
  operation.with_reserved = options.with_reserved;
  if (options.mode != ListMode::kKeys) {
    operation.list_mode = options.mode == ListMode::kCount
                              ? wire::ListMode::kCount
                              : wire::ListMode::kEstimate;
  }
  return operation;
}

BatchRequest MakeBatch(const Batch& batch) {
  BatchRequest request;
  for (const Condition& condition : batch.conditions) {
    if (condition.version == 0 && condition.absent_since != 0) {
      request.IfAbsentSince(condition.key, condition.absent_since);
    } else {
      request.IfVersion(condition.key, condition.version);
    }
  }
  for (const OwnedMutation& owned : batch.mutations) {
    const Mutation mutation = owned.view();
    if (const char* const wrong = ContradictionIn(mutation)) {
      request.Refuse(wrong);
    } else if (!SuitsBatch(mutation)) {
      request.Refuse(
          "a transaction has only puts and deletes, with no condition, old "
          "value, durability or timeout of their own; get the key, and give "
          "the durability and the timeout to the commit");
    } else {
      request.Write(MakeWrite(mutation));
    }
  }
  return request;
}

absl::StatusOr<WriteResult> ToWriteResult(OperationResult&& result) {
  if (!result.status.ok()) return std::move(result.status);
  WriteResult written{result.version, static_cast<int>(result.copies)};
  if (result.value.empty()) return written;
  if (result.value.front() == wire::kOldValueMark) {
    written.old_value = result.value.substr(1);
  } else {
    written.number = ParseInteger(result.value).value_or(0);
  }
  return written;
}

absl::StatusOr<HeadResult> ToHeadResult(const OperationResult& result) {
  if (!result.status.ok()) return result.status;
  HeadResult head{.version = result.version,
                  .value_bytes = static_cast<uint32_t>(result.value.size()) +
                                 result.omitted_bytes,
                  .typed = result.typed};
  if (result.lifetime_ms != 0) SetExpiry(result, &head);
  return head;
}

// Fills in the result where it is returned, so the value moves once.
absl::StatusOr<ReadResult> ToReadResult(OperationResult&& result) {
  absl::StatusOr<ReadResult> read = ReadResult();
  if (!result.status.ok()) {
    read = std::move(result.status);
    return read;
  }
  read->value = std::move(result.value);
  read->version = result.version;
  read->typed = result.typed;
  if (result.lifetime_ms != 0) SetExpiry(result, &*read);
  return read;
}

absl::StatusOr<ListResult> ToListResult(const OperationResult& listed_page,
                                        std::string_view cursor,
                                        const ShardCounts& counts) {
  if (!listed_page.status.ok()) return listed_page.status;
  const std::string_view page = listed_page.value;
  ListResult result{.cursor =
                        CursorAfterPage(cursor, HeaderOf(page).next, counts)};
  if (const auto count = CountIn(page)) {
    result.count = {.keys = count->keys,
                    .expiring_keys = count->expiring_keys,
                    .live_bytes = count->live_bytes,
                    .capacity_bytes = count->capacity_bytes};
  }
  result.keys.reserve(HeaderOf(page).keys);
  ForEachKey(page, [&](const wire::ListedKey& listed, std::string_view key) {
    result.keys.push_back({.key = std::string(key),
                           .version = listed.version,
                           .value_bytes = listed.value_bytes});
  });
  return result;
}

absl::StatusOr<Observation> ToObservation(std::string key,
                                          OperationResult&& result) {
  Observation observation{.unchanged = {.key = std::move(key)},
                          .watermark = result.watermark};
  if (absl::IsNotFound(result.status)) {
    observation.unchanged.absent_since = result.watermark;
    return observation;
  }
  WHALE_ASSIGN_OR_RETURN(observation.found, ToReadResult(std::move(result)));
  observation.unchanged.version = observation.found->version;
  return observation;
}

absl::StatusOr<BatchResult> ToBatchResult(std::vector<uint64_t> offsets,
                                          OperationResult&& result) {
  if (absl::IsFailedPrecondition(result.status)) {
    result.status.SetPayload(kFailedConditionPayload,
                             absl::Cord(std::to_string(result.version)));
  }
  if (!result.status.ok()) return std::move(result.status);
  for (uint64_t& offset : offsets) offset += result.version;
  return BatchResult{std::move(offsets), static_cast<int>(result.copies)};
}

}  // namespace whale::client
