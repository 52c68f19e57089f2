#include "client/base/batch_request.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "common/check.h"
#include "common/printable.h"
#include "common/units.h"
#include "logstore/record.h"
#include "proto/wire.h"

namespace whale::client {

void BatchRequest::IfVersion(std::string_view key, uint64_t version) {
  Add({.kind = wire::EntryKind::kIfVersion, .argument = version}, key, {});
}

void BatchRequest::IfAbsentSince(std::string_view key, uint64_t watermark) {
  Add({.kind = wire::EntryKind::kIfAbsentSince, .argument = watermark}, key,
      {});
}

void BatchRequest::Write(const Operation& operation) {
  if (operation.lifetime_ms != 0 || operation.keep_lifetime) {
    status_.Update(CheckLifetime(operation));
  }
  wire::BatchEntry entry{.kind = wire::EntryKind::kDelete};
  std::string_view value;
  if (operation.type == OperationType::kPut) {
    entry.kind = wire::EntryKind::kPut;
    value = operation.value;
    if (operation.keep_lifetime) entry.flags |= wire::kKeepLifetime;
    if (operation.typed) entry.flags |= wire::kTypedValue;
    const auto ttl_ms = static_cast<uint64_t>(operation.lifetime_ms);
    entry.argument = ttl_ms != 0 && operation.expires_ms != 0
                         ? wire::TtlWithMoment(ttl_ms, operation.expires_ms)
                         : ttl_ms;
  }
  Add(entry, operation.key, value);
  if (is_sequence_) return;
  offsets_.push_back(sizeof(logstore::RecordHeader) + member_bytes_);
  member_bytes_ += logstore::RecordBytes(operation.key.size(), value.size());
}

void BatchRequest::Increment(std::string_view key, int64_t amount) {
  WHALE_DCHECK(is_sequence_);
  Add({.kind = wire::EntryKind::kIncrement,
       .argument = static_cast<uint64_t>(amount)},
      key, {});
}

void BatchRequest::Clear() {
  bytes_.clear();
  offsets_.clear();
  member_bytes_ = 0;
  counted_bytes_ = wire::kBatchOverheadBytes;
  status_ = absl::OkStatus();
}

void BatchRequest::Add(const wire::BatchEntry& entry, std::string_view key,
                       std::string_view value) {
  if (key.empty() || key.size() > kMaxKeyBytes) {
    status_.Update(absl::InvalidArgumentError(
        absl::StrCat("a key of the batch has ", key.size(),
                     " bytes; keys have 1 to ", kMaxKeyBytes)));
  }
  counted_bytes_ += wire::kBatchOverheadBytes + key.size() + value.size();
  if (status_.ok() && counted_bytes_ <= wire::kMaxBatchBytes) {
    wire::AppendEntry(entry, key, value, &bytes_);
  }
}

absl::Status BatchRequest::status() const {
  if (counted_bytes_ > wire::kMaxBatchBytes) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the batch has ", counted_bytes_, " bytes, counting ",
        wire::kBatchOverheadBytes, " for each entry; the limit is ",
        wire::kMaxBatchBytes, ", so split it"));
  }
  return status_;
}

absl::Status CheckKeysOfBatch(std::string_view batch, bool is_sequence,
                              const KeyPlacement& placement,
                              std::string_view* any_key) {
  std::string_view first;
  std::string_view stranger;
  std::vector<std::string_view> written;
  wire::ForEachEntry(batch, [&](const wire::BatchEntry& entry,
                                std::string_view key, std::string_view) {
    if (first.empty()) first = key;
    if (stranger.empty() && !placement.SameGroup(first, key)) stranger = key;
    if (!is_sequence && !wire::IsCondition(entry.kind)) written.push_back(key);
  });
  *any_key = first;
  if (!stranger.empty()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the keys ", QuotedInput(first), " and ", QuotedInput(stranger),
        " are of different groups, and a batch is of one; ",
        placement.key_tags
            ? "give them the same tag, as in {user1}a and {user1}b"
            : "use a cluster that was created with --shards 1, or with "
              "--key-tags and a common {tag} in the keys"));
  }
  if (!std::ranges::is_sorted(written)) std::ranges::sort(written);
  const auto twice = std::adjacent_find(written.begin(), written.end());
  if (twice == written.end()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the batch writes the key ", QuotedInput(*twice),
                   " twice; keep only its last write"));
}

}  // namespace whale::client
