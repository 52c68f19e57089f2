#include "whale/transaction.h"

#include <utility>

namespace whale {

std::optional<absl::StatusOr<ReadResult>> Transaction::Known(
    std::string_view key) const {
  if (const auto write = writes_.find(key); write != writes_.end()) {
    const Mutation mutation = batch_.mutations[write->second].view();
    if (mutation.type == MutationType::kPut) {
      return ReadResult{.value = std::string(mutation.value),
                        .version = 0,
                        .typed = mutation.options.typed};
    }
  } else if (const auto read = reads_.find(key); read == reads_.end()) {
    return std::nullopt;
  } else if (const std::optional<ReadResult>& found = read->second) {
    return *found;
  }
  return absl::NotFoundError("the key is not there");
}

// Of two gets of a key that were in flight together, the first reply counts.
absl::StatusOr<ReadResult> Transaction::Remember(
    absl::StatusOr<Observation> observed) {
  if (!observed.ok()) return std::move(observed).status();
  const auto [read, is_new] =
      reads_.try_emplace(observed->unchanged.key, std::move(observed->found));
  if (is_new) batch_.conditions.push_back(std::move(observed->unchanged));
  if (const std::optional<ReadResult>& found = read->second) return *found;
  return absl::NotFoundError("the key is not there");
}

absl::StatusOr<ReadResult> Transaction::Get(std::string_view key) {
  if (auto known = Known(key)) return *std::move(known);
  return Remember(client_->Observe(key));
}

void Transaction::GetAsync(std::string_view key, Client::ReadDone done) {
  if (auto known = Known(key)) {
    done(*std::move(known));
    return;
  }
  client_->ObserveAsync(key, {},
                        [this, done = std::move(done)](
                            absl::StatusOr<Observation> observed) mutable {
                          done(Remember(std::move(observed)));
                        });
}

void Transaction::Put(std::string_view key, std::string_view value,
                      const WriteOptions& options) {
  if (options.if_absent || options.if_present || options.if_value ||
      options.return_old || options.durability != Durability::kCommitted) {
    misuse_ = absl::InvalidArgumentError(
        "a put in a transaction has no condition, old value or durability of "
        "its own; get the key, and give the durability to the commit");
  }
  Mutation put{.key = key, .value = value, .options = options};
  // The TTL to keep is that of this transaction's earlier write.
  const auto earlier = writes_.find(key);
  if (options.keep_lifetime && earlier != writes_.end() &&
      options.lifetime == absl::InfiniteDuration() &&
      options.expires == absl::InfiniteFuture()) {
    const WriteOptions before =
        batch_.mutations[earlier->second].view().options;
    put.options.lifetime = before.lifetime;
    put.options.expires = before.expires;
    put.options.keep_lifetime = before.keep_lifetime;
  }
  Write(put);
}

void Transaction::Delete(std::string_view key) {
  Write({.type = MutationType::kDelete, .key = key});
}

void Transaction::Write(const Mutation& mutation) {
  const auto [write, is_new] =
      writes_.try_emplace(std::string(mutation.key), batch_.mutations.size());
  if (is_new) {
    batch_.Add(mutation);
  } else {
    batch_.mutations[write->second] = OwnedMutation(mutation);
  }
}

absl::StatusOr<Batch> Transaction::Take(Durability durability) {
  Batch batch = std::exchange(batch_, {});
  batch.durability = durability;
  reads_.clear();
  writes_.clear();
  if (!misuse_.ok()) return std::exchange(misuse_, absl::OkStatus());
  return batch;
}

absl::StatusOr<BatchResult> Transaction::Commit(Durability durability) {
  const absl::StatusOr<Batch> batch = Take(durability);
  if (!batch.ok()) return batch.status();
  return client_->Commit(*batch);
}

void Transaction::CommitAsync(Durability durability, Client::CommitDone done) {
  const absl::StatusOr<Batch> batch = Take(durability);
  if (batch.ok()) {
    client_->CommitAsync(*batch, std::move(done));
    return;
  }
  // An empty batch is not sent, but its callback runs inside Poll.
  client_->CommitAsync({}, [status = batch.status(), done = std::move(done)](
                               const absl::StatusOr<BatchResult>&) mutable {
    done(std::move(status));
  });
}

}  // namespace whale
