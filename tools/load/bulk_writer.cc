#include "tools/load/bulk_writer.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "common/check.h"
#include "common/printable.h"
#include "common/status_macros.h"
#include "common/units.h"
#include "gateway/store/database_keys.h"

namespace whale::tools {
namespace {

constexpr size_t kMaxCallBytes = 16 * kMiB;
// The call in flight advances only while the writer polls.
constexpr size_t kBytesBetweenPolls = 16 * kKiB;
constexpr absl::Duration kBulkWriterWait = absl::Milliseconds(100);

}  // namespace

BulkWriter::BulkWriter(BulkClient* client, size_t max_writes)
    : client_(client), max_writes_(max_writes) {
  WHALE_CHECK(max_writes > 0);
}

absl::Status BulkWriter::Add(const Mutation& write, Done done) {
  if (gathered_.size() == max_writes_ || gathered_bytes_ >= kMaxCallBytes) {
    while (call_) Poll(kBulkWriterWait);
    Send();
  }
  WHALE_RETURN_IF_ERROR(status_);
  gathered_.push_back({OwnedMutation(write), std::move(done)});
  const size_t bytes = write.key.size() + write.value.size();
  gathered_bytes_ += bytes;
  bytes_since_poll_ += bytes;
  if (bytes_since_poll_ >= kBytesBetweenPolls) Poll(absl::ZeroDuration());
  return status_;
}

void BulkWriter::Send() {
  if (call_ || gathered_.empty()) return;
  WHALE_CHECK(status_.ok() && sent_.empty());
  sent_.swap(gathered_);
  gathered_bytes_ = 0;
  absl::flat_hash_map<std::string_view, size_t> indices;
  indices.reserve(sent_.size());
  for (Write& write : sent_) {
    const Mutation mutation = write.mutation.view();
    write.index =
        indices.try_emplace(mutation.key, mutations_.size()).first->second;
    if (write.index == mutations_.size()) mutations_.emplace_back();
    mutations_[write.index] = mutation;
  }
  client_->WriteAsync(&call_.emplace(mutations_), &has_call_ended_);
}

void BulkWriter::Poll(absl::Duration max_wait) {
  bytes_since_poll_ = 0;
  client_->Poll(max_wait);
  if (!std::exchange(has_call_ended_, false)) return;
  WHALE_CHECK(call_.has_value());
  Report(call_->TakeResult());
  call_.reset();
  mutations_.clear();
  sent_.clear();
}

absl::Status BulkWriter::Drain() {
  while (has_writes()) {
    Send();
    Poll(kBulkWriterWait);
  }
  return status_;
}

void BulkWriter::Report(const MultiWriteResult& result) {
  for (const Write& write : sent_) {
    const bool wrote = result.results[write.index].ok();
    if (wrote || result.status.ok()) write.done(write.mutation.view(), wrote);
  }
  if (result.status.ok()) return;
  gathered_.clear();
  status_ = result.status;
  // If one write is outside its limits, all have the error that names it.
  if (absl::IsInvalidArgument(status_)) return;
  const auto failed =
      std::ranges::find(result.results, status_.code(),
                        [](const auto& one) { return one.status().code(); });
  WHALE_CHECK(failed != result.results.end());
  const std::string_view key = mutations_[failed - result.results.begin()].key;
  status_ = {status_.code(),
             absl::StrCat("writing key ",
                          QuotedInput(gateway::SplitStoredKey(key).second),
                          " failed: ", failed->status().message())};
}

}  // namespace whale::tools
