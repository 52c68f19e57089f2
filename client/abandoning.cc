// Calls that end without a reply: they are never sent again, and later writes
// of their keys wait for what was sent.
#include <algorithm>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "client/core_impl.h"
#include "common/hash.h"
#include "proto/batch.h"

namespace whale::client {
namespace {

// `value`: that of the request.
std::vector<uint64_t> WrittenKeys(const PendingOperation& operation,
                                  std::string_view value) {
  if (operation.type != wire::RequestType::kBatch) return {operation.key_hash};
  std::vector<uint64_t> hashes;
  wire::ForEachEntry(value, [&](const wire::BatchEntry& entry,
                                std::string_view key, std::string_view) {
    if (!wire::IsCondition(entry.kind)) hashes.push_back(HashKey(key));
  });
  return hashes;
}

AbandonedWrites::Write WriteOf(const PendingOperation& operation,
                               uint64_t epoch, uint64_t tag = 0) {
  return {operation.shard->number, epoch, operation.session, operation.number,
          tag};
}

}  // namespace

void Core::Impl::OnBehalfOf(const Caller& caller,
                            absl::FunctionRef<void()> submit) {
  // The name may be in use again.
  if (!canceled_.empty() && canceled_.contains(caller.name)) EndCanceled();
  const absl::Cleanup reset = [this, outer = caller_] { caller_ = outer; };
  caller_ = caller;
  submit();
}

// One walk in the next step serves any number of cancellations.
void Core::Impl::Cancel(const void* name) {
  if (name == nullptr) return;
  canceled_.insert(name);
  check_at_ns_ = 0;
}

void Core::Impl::EndCanceled() {
  bundler_.Cancel(&canceled_);
  std::vector<PendingOperation*> ended;
  for (PendingOperation* operation = deadlines_.front(); operation != nullptr;
       operation = deadlines_.Next(operation)) {
    if (!operation->is_internal && canceled_.contains(operation->caller)) {
      ended.push_back(operation);
    }
  }
  canceled_.clear();
  for (PendingOperation* operation : ended) {
    if (operation->stage == Stage::kFinished) continue;
    Finish(operation, CanceledStatus(*operation));
  }
}

void Core::Impl::NoteAbandoned(const PendingOperation& operation,
                               const Attempt& attempt) {
  if (attempt.link->state != Link::State::kReady) return;
  for (const uint64_t hash :
       WrittenKeys(operation, buffer_waits_.ValueOf(operation))) {
    attempt.link->abandoned.Add(
        hash, WriteOf(operation, attempt.epoch, TagOf(attempt)));
  }
}

bool Core::Impl::HoldsBack(Link* link, PendingOperation* operation) {
  if (!operation->is_write) return false;
  const auto is_held = [&](uint64_t hash) {
    return link->abandoned.Holds(hash,
                                 WriteOf(*operation, operation->shard->epoch));
  };
  if (std::ranges::none_of(
          WrittenKeys(*operation, buffer_waits_.ValueOf(*operation)),
          is_held)) {
    return false;
  }
  OperationQueue::Remove(operation);
  link->held_writes.PushBack(operation);
  return true;
}

}  // namespace whale::client
