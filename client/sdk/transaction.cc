#include "whale/transaction.h"

#include <string>
#include <utility>
#include <vector>

#include "client/sdk/observe_many.h"
#include "client/sdk/observe_snapshot.h"
#include "client/shared/sharing.h"
#include "common/status_macros.h"
#include "whale/shared_client.h"

namespace whale {
namespace {

auto AsyncObserver(bool wants_snapshot) {
  return wants_snapshot ? client::ObserveSnapshotAsync
                        : client::ObserveManyAsync;
}

}  // namespace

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
  is_unavailable_ = absl::IsUnavailable(observed.status());
  if (!observed.ok()) return std::move(observed).status();
  const auto [read, is_new] =
      reads_.try_emplace(observed->unchanged.key, std::move(observed->found));
  if (is_new) batch_.conditions.push_back(std::move(observed->unchanged));
  needs_no_check_ = false;
  if (const std::optional<ReadResult>& found = read->second) return *found;
  return absl::NotFoundError("the key is not there");
}

absl::StatusOr<ReadResult> Transaction::Get(std::string_view key) {
  if (auto known = Known(key)) return *std::move(known);
  const ReadOptions options{.timeout = timeout_};
  return Remember(shared_ != nullptr ? shared_->Observe(key, options)
                                     : client_->Observe(key, options));
}

void Transaction::GetAsync(std::string_view key, Client::ReadDone done) {
  if (shared_ != nullptr) {
    done(Get(key));
    return;
  }
  if (auto known = Known(key)) {
    done(*std::move(known));
    return;
  }
  client_->ObserveAsync(key, {.timeout = timeout_},
                        [this, done = std::move(done)](
                            absl::StatusOr<Observation> observed) mutable {
                          done(Remember(std::move(observed)));
                        });
}

std::vector<std::string_view> Transaction::Unknown(
    std::span<const std::string_view> keys) const {
  std::vector<std::string_view> unknown;
  for (const std::string_view key : keys) {
    if (!writes_.contains(key) && !reads_.contains(key)) unknown.push_back(key);
  }
  return unknown;
}

Transaction::Reads Transaction::RememberAll(
    std::span<const std::string_view> keys, client::Observations observed) {
  is_unavailable_ = absl::IsUnavailable(observed.status());
  if (!observed.ok()) return std::move(observed).status();
  needs_no_check_ &= reads_.empty() || observed->empty();
  for (Observation& one : *observed) {
    needs_no_check_ &= one.watermark == observed->front().watermark;
    if (reads_.try_emplace(one.unchanged.key, std::move(one.found)).second) {
      batch_.conditions.push_back(std::move(one.unchanged));
    }
  }
  std::vector<std::optional<ReadResult>> found(keys.size());
  for (size_t i = 0; i < keys.size(); ++i) {
    std::optional<absl::StatusOr<ReadResult>> known = Known(keys[i]);
    if (!known) {
      return absl::InvalidArgumentError(
          "the transaction was committed while its gets were in flight; wait "
          "for them first");
    }
    if (known->ok()) found[i] = **std::move(known);
  }
  return found;
}

Transaction::Reads Transaction::MultiGet(
    std::span<const std::string_view> keys) {
  const std::vector<std::string_view> unknown = Unknown(keys);
  if (unknown.empty()) return RememberAll(keys, std::vector<Observation>());
  const ReadOptions options{.timeout = timeout_};
  if (shared_ == nullptr) {
    const auto observe =
        needs_no_check_ ? client::ObserveSnapshot : client::ObserveMany;
    return RememberAll(keys, observe(client_, unknown, options));
  }
  const auto start = AsyncObserver(needs_no_check_);
  return RememberAll(keys, shared_->sharing_->Await<client::Observations>(
                               [&](Client* client, auto done) {
                                 start(client, unknown, options, done);
                               }));
}

void Transaction::MultiGetAsync(std::span<const std::string_view> keys,
                                ReadsDone done) {
  const std::vector<std::string_view> unknown = Unknown(keys);
  if (shared_ != nullptr || unknown.empty()) {
    done(MultiGet(keys));
    return;
  }
  AsyncObserver(needs_no_check_)(
      client_, unknown, {.timeout = timeout_},
      [this, owned = std::vector<std::string>(keys.begin(), keys.end()),
       done = std::move(done)](client::Observations observed) mutable {
        const std::vector<std::string_view> all(owned.begin(), owned.end());
        done(RememberAll(all, std::move(observed)));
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

absl::StatusOr<std::shared_ptr<Transaction::Attempt>> Transaction::BeginAttempt(
    Durability durability) {
  if (std::exchange(needs_no_check_, false) && writes_.empty())
    batch_.conditions.clear();
  const bool is_used = !reads_.empty() || !writes_.empty();
  if (is_used || last_ == nullptr || last_->status.ok()) {
    last_ = std::make_shared<Attempt>();
    last_->batch = std::exchange(batch_, {});
    last_->status = std::exchange(misuse_, absl::OkStatus());
    last_->may_repeat = last_->status.ok();
    reads_.clear();
    writes_.clear();
  }
  if (!last_->may_repeat) return last_->status;
  last_->batch.durability = durability;
  last_->batch.timeout = timeout_;
  last_->may_repeat = false;
  last_->status = absl::DeadlineExceededError(
      "outcome unknown: an earlier commit of this transaction has not ended");
  return last_;
}

void Transaction::EndAttempt(const absl::Status& status, Attempt* attempt) {
  attempt->status = status;
  attempt->may_repeat = WriteOutcomeOf(status) == WriteOutcome::kNotApplied;
  if (!attempt->may_repeat) attempt->batch = {};
}

absl::StatusOr<BatchResult> Transaction::Commit(Durability durability) {
  WHALE_ASSIGN_OR_RETURN(const std::shared_ptr<Attempt> attempt,
                         BeginAttempt(durability));
  absl::StatusOr<BatchResult> result = shared_ != nullptr
                                           ? shared_->Commit(attempt->batch)
                                           : client_->Commit(attempt->batch);
  EndAttempt(result.status(), attempt.get());
  return result;
}

void Transaction::CommitAsync(Durability durability, Client::CommitDone done) {
  if (shared_ != nullptr) {
    done(Commit(durability));
    return;
  }
  const auto attempt = BeginAttempt(durability);
  if (attempt.ok()) {
    client_->CommitAsync((*attempt)->batch,
                         [attempt = *attempt, done = std::move(done)](
                             absl::StatusOr<BatchResult> result) mutable {
                           EndAttempt(result.status(), attempt.get());
                           done(std::move(result));
                         });
    return;
  }
  // An empty batch is not sent, but its callback runs inside Poll.
  client_->CommitAsync({}, [status = attempt.status(), done = std::move(done)](
                               const absl::StatusOr<BatchResult>&) mutable {
    done(std::move(status));
  });
}

}  // namespace whale
