#include "gateway/snapshot.h"

#include <memory>
#include <optional>
#include <utility>

#include "absl/container/flat_hash_set.h"

namespace whale::gateway {
namespace {

constexpr size_t kMaxObservationsInFlight = 256;
// See kMaxBatchBytes.
constexpr size_t kBatchEntryBytes = 64;

struct Observer : std::enable_shared_from_this<Observer> {
  void Continue() {
    while (next < keys.size() && in_flight < kMaxObservationsInFlight) {
      ++in_flight;
      store->Observe(keys[next++], [self = shared_from_this()](
                                       absl::StatusOr<Observation> observed) {
        self->OnObserved(std::move(observed));
      });
    }
    if (in_flight == 0) done(status);
  }

  void OnObserved(absl::StatusOr<Observation> observed) {
    --in_flight;
    status.Update(AsReadFailure(observed.status()));
    if (!observed.ok() || !take(*std::move(observed))) next = keys.size();
    Continue();
  }

  ClusterStore* store = nullptr;
  std::vector<std::string> keys;
  absl::AnyInvocable<bool(Observation)> take;
  absl::AnyInvocable<void(absl::Status)> done;
  size_t next = 0;
  size_t in_flight = 0;
  absl::Status status;
};

// Returns nullopt if the key stays as it is.
std::optional<Mutation> MutationOf(const std::string& key,
                                   const Draft::Slot& slot) {
  if (!slot.written || !slot.written->is_changed()) return std::nullopt;
  const Entry& entry = *slot.written;
  const bool was_absent = slot.original != nullptr && !slot.original->exists();
  if (!entry.exists()) {
    if (was_absent) return std::nullopt;
    return DeleteOf(key);
  }
  Mutation put{.key = key,
               .value = entry.value(),
               .options = {.typed = entry.is_typed()}};
  if (entry.has_new_lifetime()) {
    put.options = entry.expiry().In(put.options);
  } else {
    put.options.keep_lifetime = !was_absent;
  }
  return put;
}

}  // namespace

void ObserveKeys(ClusterStore* store, std::vector<std::string> keys,
                 absl::AnyInvocable<bool(Observation)> take,
                 absl::AnyInvocable<void(absl::Status)> done) {
  const auto observer = std::make_shared<Observer>();
  observer->store = store;
  observer->keys = std::move(keys);
  observer->take = std::move(take);
  observer->done = std::move(done);
  observer->Continue();
}

bool FitsInBatch(const Batch& batch) {
  const size_t entries = batch.conditions.size() + batch.mutations.size();
  size_t bytes = (entries + 1) * kBatchEntryBytes;
  for (const Condition& condition : batch.conditions) {
    bytes += condition.key.size();
  }
  for (const OwnedMutation& owned : batch.mutations) {
    const Mutation mutation = owned.view();
    bytes += mutation.key.size() + mutation.value.size();
  }
  return entries <= kMaxBatchEntries && bytes <= kMaxBatchBytes;
}

void Snapshot::Add(Observation observation) {
  Read& read = reads_[std::move(observation.unchanged.key)];
  if (observation.found) read.entry = Entry(*std::move(observation.found));
  read.absent_since = observation.unchanged.absent_since;
  read.watermark = observation.watermark;
  bytes_ += read.entry.value().size();
}

void Snapshot::Clear() {
  reads_.clear();
  bytes_ = 0;
}

const Entry* Snapshot::Find(std::string_view key) const {
  const auto found = reads_.find(key);
  return found == reads_.end() ? nullptr : &found->second.entry;
}

std::vector<std::string> Snapshot::Keys() const {
  std::vector<std::string> keys;
  keys.reserve(reads_.size());
  for (const auto& [key, read] : reads_) keys.push_back(key);
  return keys;
}

bool Snapshot::is_too_large(size_t max_keys) const {
  return bytes_ > kMaxDraftValueBytes || reads_.size() > max_keys;
}

Batch Snapshot::BatchOf(const Draft& draft,
                        std::span<const Condition> watched) const {
  Batch batch{.conditions = {watched.begin(), watched.end()}};
  // A key that is unchanged since WATCH is also unchanged since a later read.
  absl::flat_hash_set<std::string_view> is_watched;
  for (const Condition& condition : watched) is_watched.insert(condition.key);
  std::optional<uint64_t> watermark;
  bool is_of_one_moment = watched.empty();
  for (const auto& [key, slot] : draft.slots()) {
    if (slot.original != nullptr && !is_watched.contains(key)) {
      const Read& read = reads_.find(key)->second;
      batch.conditions.push_back(
          {key, read.entry.version(), read.absent_since});
      is_of_one_moment &= watermark.value_or(read.watermark) == read.watermark;
      watermark = read.watermark;
    }
    if (draft.has_stopped()) continue;
    if (const std::optional<Mutation> mutation = MutationOf(key, slot)) {
      batch.Add(*mutation);
    }
  }
  if (batch.mutations.empty() && is_of_one_moment) return {};
  return batch;
}

}  // namespace whale::gateway
