#include "client/c/result.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/time/time.h"
#include "client/base/statuses.h"
#include "client/c/failure.h"

namespace whale::c {
namespace {

int64_t UnixMsOf(absl::Time expires) {
  return expires == absl::InfiniteFuture() ? 0 : absl::ToUnixMillis(expires);
}

int64_t LifetimeMsOf(const ScanEntry& entry) {
  if (!entry.lifetime) return WHALE_TTL_UNKNOWN;
  return *entry.lifetime == absl::InfiniteDuration()
             ? 0
             : absl::ToInt64Milliseconds(*entry.lifetime);
}

whale_read ReadOf(const std::optional<ReadResult>& found) {
  if (!found) {
    static const std::string* const kAbsent =
        new std::string(client::NotFoundStatus().message());
    return {.status = WHALE_NOT_FOUND, .message = kAbsent->c_str()};
  }
  const bool expires = found->lifetime != absl::InfiniteDuration();
  return {
      .status = WHALE_OK,
      .typed = static_cast<int>(found->typed),
      .value = found->value.c_str(),
      .value_bytes = found->value.size(),
      .version = found->version,
      .lifetime_ms = expires ? absl::ToInt64Milliseconds(found->lifetime) : 0,
      .expires_unix_ms = UnixMsOf(found->expires),
      .message = ""};
}

}  // namespace

void Result::Set(absl::Status answer) {
  status = static_cast<whale_status>(answer.code());
  if (answer.ok()) return;
  message_text_.assign(answer.message().data(), answer.message().size());
  message = message_text_.c_str();
  details_.outcome = OutcomeOf(answer);
  details_.wrong_type = IsWrongType(answer);
  details_.failed_condition = FailedCondition(answer).value_or(0);
}

void Result::Set(absl::StatusOr<WriteResult> answer) {
  if (!answer.ok()) return Set(std::move(answer).status());
  version = answer->version;
  copies = answer->copies;
  details_.number = answer->number;
  if (std::optional<std::string>& old = answer->old_value; old.has_value()) {
    value_text_ = *std::move(old);
    details_.old_value = value_text_.c_str();
    details_.old_value_bytes = value_text_.size();
  }
}

void Result::Set(absl::StatusOr<ReadResult> answer) {
  if (!answer.ok()) return Set(std::move(answer).status());
  version = answer->version;
  if (answer->lifetime != absl::InfiniteDuration()) {
    lifetime_ms = absl::ToInt64Milliseconds(answer->lifetime);
    details_.expires_unix_ms = UnixMsOf(answer->expires);
  }
  details_.typed = answer->typed;
  SetValue(std::move(answer->value));
}

void Result::Set(absl::StatusOr<HeadResult> answer) {
  if (!answer.ok()) return Set(std::move(answer).status());
  details_.number = answer->value_bytes;
  Set(absl::StatusOr<ReadResult>(ReadResult{
      "", answer->version, answer->lifetime, answer->expires, answer->typed}));
}

void Result::Set(absl::StatusOr<Observation> answer) {
  if (!answer.ok()) return Set(std::move(answer).status());
  details_.watermark = answer->watermark;
  if (std::optional<ReadResult>& found = answer->found; found.has_value()) {
    Set(absl::StatusOr<ReadResult>(*std::move(found)));
  }
}

void Result::Set(absl::StatusOr<BatchResult> answer) {
  if (!answer.ok()) return Set(std::move(answer).status());
  copies = answer->copies;
  versions_ = std::move(answer->versions);
  details_.versions = versions_.data();
  details_.version_count = versions_.size();
}

void Result::Set(absl::StatusOr<ListResult> answer) {
  if (!answer.ok()) return Set(std::move(answer).status());
  SetValue(std::move(answer->cursor));
  if (counts_keys_) {
    const KeyCount& count = answer->count.value();
    details_.keys = count.keys;
    details_.expiring_keys = count.expiring_keys;
    details_.live_bytes = count.live_bytes;
    details_.capacity_bytes = count.capacity_bytes;
    return;
  }
  listed_ = std::move(answer->keys);
  keys_.reserve(listed_.size());
  pointers_.reserve(listed_.size());
  for (const ListedKey& key : listed_) {
    keys_.push_back({.key = key.key.c_str(),
                     .key_bytes = key.key.size(),
                     .version = key.version,
                     .value_bytes = key.value_bytes,
                     .lifetime_ms = WHALE_TTL_UNKNOWN,
                     .expires_unix_ms = WHALE_TTL_UNKNOWN});
    pointers_.push_back(&keys_.back());
  }
  keys = pointers_.data();
  key_count = pointers_.size();
}

void Result::Set(absl::StatusOr<ScanResult> answer) {
  if (!answer.ok()) return Set(std::move(answer).status());
  SetValue(std::move(answer->next));
  scanned_ = std::move(answer->entries);
  keys_.reserve(scanned_.size());
  pointers_.reserve(scanned_.size());
  for (const ScanEntry& entry : scanned_) {
    keys_.push_back({.key = entry.key.c_str(),
                     .key_bytes = entry.key.size(),
                     .version = entry.version,
                     .value_bytes = entry.value_bytes,
                     .value = omits_values_ ? nullptr : entry.value.c_str(),
                     .typed = static_cast<int>(entry.typed),
                     .lifetime_ms = LifetimeMsOf(entry),
                     .expires_unix_ms = entry.expires ? UnixMsOf(*entry.expires)
                                                      : WHALE_TTL_UNKNOWN});
    pointers_.push_back(&keys_.back());
  }
  keys = pointers_.data();
  key_count = pointers_.size();
}

void Result::Set(std::unique_ptr<ManyGets> finished) {
  if (!finished->status().ok()) return Set(finished->status());
  gets_ = std::move(finished);
  details_.reads = gets_->reads().data();
  details_.read_count = gets_->reads().size();
}

void Result::Set(std::shared_ptr<ManyWrites> finished) {
  writes_ = std::move(finished);
  Set(writes_->bulk().status());
  details_.versions = writes_->versions().data();
  details_.writes = writes_->written().data();
  details_.version_count = details_.write_count = writes_->size();
}

void Result::Set(absl::StatusOr<std::vector<Observation>> answer) {
  if (!answer.ok()) {
    Set(std::move(answer).status());
    return;
  }
  std::vector<std::optional<ReadResult>> found;
  std::vector<uint64_t> watermarks;
  found.reserve(answer->size());
  watermarks.reserve(answer->size());
  for (Observation& observation : *answer) {
    found.push_back(std::move(observation.found));
    watermarks.push_back(observation.watermark);
  }
  Set(absl::StatusOr<decltype(found)>(std::move(found)));
  reads_->watermarks = std::move(watermarks);
  details_.watermarks = reads_->watermarks.data();
}

void Result::Set(
    absl::StatusOr<std::vector<std::optional<ReadResult>>> answer) {
  if (!answer.ok()) {
    Set(std::move(answer).status());
    return;
  }
  reads_ = std::make_unique<ManyReads>();
  reads_->found = *std::move(answer);
  reads_->reads.reserve(reads_->found.size());
  for (const std::optional<ReadResult>& found : reads_->found) {
    reads_->reads.push_back(ReadOf(found));
  }
  details_.reads = reads_->reads.data();
  details_.read_count = reads_->reads.size();
}

void Result::SetValue(std::string text) {
  value_text_ = std::move(text);
  value = value_text_.c_str();
  value_bytes = value_text_.size();
}

void Results::Deliver(std::unique_ptr<Result> result) {
  if (result->done == nullptr) {
    finished.push_back(std::move(result));
  } else {
    result->done(result->context, result.get());
  }
}

size_t Results::Take(const whale_result** out, size_t most) {
  taken.clear();
  taken.reserve(std::min(most, finished.size()));
  while (taken.size() < most && !finished.empty()) {
    out[taken.size()] = finished.front().get();
    taken.push_back(std::move(finished.front()));
    finished.pop_front();
  }
  return taken.size();
}

Changes::Changes(ChangesResult read)
    : whale_changes{.next = read.next,
                    .end = read.end,
                    .child = read.child,
                    .child_from = read.child_from},
      read_(std::move(read.changes)) {
  entries_.reserve(read_.size());
  pointers_.reserve(read_.size());
  for (const Change& change : read_) {
    const std::optional<std::string>& value = change.value;
    entries_.push_back({.key = change.key.c_str(),
                        .key_bytes = change.key.size(),
                        .value = value ? value->c_str() : nullptr,
                        .value_bytes = value ? value->size() : 0,
                        .version = change.version,
                        .expires_unix_ms = UnixMsOf(change.expires),
                        .typed = change.typed,
                        .batch_continues = change.batch_continues,
                        .expired = change.expired,
                        .synced = change.synced});
    pointers_.push_back(&entries_.back());
  }
  changes = pointers_.data();
  count = pointers_.size();
}

}  // namespace whale::c
