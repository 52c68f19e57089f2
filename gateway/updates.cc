#include "gateway/updates.h"

#include <algorithm>
#include <utility>

#include "absl/hash/hash.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/units.h"
#include "gateway/atomic_work.h"

namespace whale::gateway {
namespace {

// Updates that one write carries.
constexpr size_t kMostAtOnce = 1024;
// Each update of a hash or set decodes it, while other clients wait.
constexpr size_t kMaxRewrittenBytes = 16 << 20;
// Somebody else has written the key so many times in a row while it was
// changed here.
constexpr int kMostAttempts = 1000;
// Or for so long.
constexpr absl::Duration kMaxLosingTime = absl::Seconds(5);
// The write takes effect whatever the store has.
constexpr uint64_t kAnyVersion = UINT64_MAX;

// So many keys stay for later use, if they hold little memory.
constexpr size_t kMaxSpareKeys = 1024;
constexpr size_t kKeptUpdates = 16;
constexpr size_t kKeptValueBytes = 1024;

// How much an increment or append adds to the number in its result.
int64_t AmountOf(const Call& call) {
  const Mutation& mutation = call.mutation();
  return mutation.type == MutationType::kAppend
             ? static_cast<int64_t>(mutation.value.size())
             : mutation.amount;
}

void ChangeByMutation(Call& call, Entry& entry) {
  call.ReplyTo(ApplyMutation(call.mutation(), entry));
}

bool DependsOnKey(const absl::Status& status) {
  return absl::IsNotFound(status) || absl::IsFailedPrecondition(status) ||
         absl::IsOutOfRange(status);
}

}  // namespace

void Updates::Add(Call* call, std::string_view name, Call::Change change) {
  Enqueue(name, {call, change});
}

void Updates::AddMutation(Call* call, std::string_view name, bool needs_read) {
  Enqueue(name, {call, &ChangeByMutation,
                 /*is_direct=*/!needs_read && SuitsStore(call->mutation())});
}

bool Updates::TryOverwriteNow(Call* call, std::string_view name) {
  if (!Overwrites(call->mutation()) || !SuitsStore(call->mutation())) {
    return false;
  }
  const auto [key, is_new] = Open(name);
  if (!is_new) return false;
  key->applied.push_back({call, nullptr});
  Mutation put = call->mutation();
  put.key = name;
  store_->Write(put, [this, key = key](absl::StatusOr<WriteResult>&& result) {
    key->applied.front().call->ReplyTo({.is_done = true});
    FinishApplied(key, result.status());
    GoOn(key);
  });
  return true;
}

std::pair<Updates::Key*, bool> Updates::Open(std::string_view name) {
  if (spare_.empty()) spare_.push_back(std::make_unique<Key>());
  Key* const fresh = spare_.back().get();
  fresh->name.assign(name);
  fresh->hash = absl::Hash<absl::string_view>()({name.data(), name.size()});
  const auto [found, is_new] = keys_.try_emplace(fresh);
  if (is_new) {
    found->second = std::move(spare_.back());
    spare_.pop_back();
  }
  return {found->second.get(), is_new};
}

void Updates::Close(Key* key) {
  const auto found = keys_.find(key);
  if (spare_.size() < kMaxSpareKeys &&
      key->waiting.capacity() + key->applied.capacity() <= kKeptUpdates &&
      key->entry.value().capacity() <= kKeptValueBytes) {
    key->is_known = false;
    key->covered = 0;
    key->attempts = 0;
    spare_.push_back(std::move(found->second));
  }
  keys_.erase(found);
}

void Updates::Enqueue(std::string_view name, const Update& update) {
  const auto [key, is_new] = Open(name);
  key->waiting.push_back(update);
  if (is_new) GoOn(key);
}

void Updates::GoOn(Key* key) {
  while (!key->waiting.empty()) {
    if (const size_t count = CountDirect(*key); count > 0) {
      SendDirect(key, count);
      return;
    }
    if (!key->is_known && !TryOverwrite(key)) {
      Read(key);
      return;
    }
    Apply(key, kMostAtOnce);
    if (key->applied.empty()) return ApplyAside(key);
    if (!Conclude(key)) return;
  }
  Close(key);
}

bool Updates::Conclude(Key* key) {
  if (key->entry.is_changed() && !NeedsWrite(*key) &&
      key->applied.size() > key->covered) {
    // The group creates and deletes an absent key. Only the whole group has
    // no effect, so the updates that the read covers must run by themselves.
    PutBack(key, 0);
    key->entry = Entry();
    Apply(key, key->covered);
  }
  if (NeedsWrite(*key)) {
    Write(key);
    return false;
  }
  PutBack(key, key->covered);
  key->is_known = false;
  key->attempts = 0;
  FinishApplied(key, absl::OkStatus());
  return true;
}

// ------------------------------------------------------- decided by the store

size_t Updates::CountDirect(const Key& key) {
  const Update& first = key.waiting.front();
  if (!first.is_direct) return 0;
  const MutationType type = first.call->mutation().type;
  const size_t most = std::min(key.waiting.size(), kMostAtOnce);
  size_t count = 1;
  if (type == MutationType::kIncrement || type == MutationType::kAppend) {
    int64_t sum = AmountOf(*first.call);
    const bool adds = sum >= 0;
    // With one sign, each number in between is valid if the last one is.
    for (; count < most; ++count) {
      const Update& next = key.waiting[count];
      if (!next.is_direct || next.call->mutation().type != type ||
          (AmountOf(*next.call) >= 0) != adds ||
          __builtin_add_overflow(sum, AmountOf(*next.call), &sum) ||
          (type == MutationType::kAppend &&
           sum > static_cast<int64_t>(kMaxValueBytes))) {
        break;
      }
    }
  }
  return count == most || key.attempts > 0 ? count : 0;
}

void Updates::SendDirect(Key* key, size_t count) {
  Take(key, count);
  Mutation sum = key->applied.front().call->mutation();
  sum.key = key->name;
  std::string suffix;
  if (count > 1) {
    sum.amount = 0;
    for (const Update& update : key->applied) {
      sum.amount += update.call->mutation().amount;
      suffix.append(update.call->mutation().value);
    }
    sum.value = suffix;
  }
  store_->Write(sum, [this, key](absl::StatusOr<WriteResult>&& result) {
    OnDirect(key, std::move(result));
  });
}

void Updates::OnDirect(Key* key, absl::StatusOr<WriteResult>&& result) {
  key->is_known = false;
  key->covered = 0;
  key->attempts = 0;
  // After a lost write, each has the reply of that attempt.
  for (const Update& update : key->applied) update.call->reply().Clear();
  Call& first = *key->applied.front().call;
  if (result.ok()) {
    ReplyToDirect(*key, *std::move(result));
    FinishApplied(key, absl::OkStatus());
  } else if (!DependsOnKey(result.status())) {
    FinishApplied(key, result.status());
  } else if (const auto outcome =
                 OutcomeOfRefusal(first.mutation(), result.status())) {
    for (const Update& update : key->applied) update.call->ReplyTo(*outcome);
    FinishApplied(key, absl::OkStatus());
  } else {
    for (Update& update : key->applied) update.is_direct = false;
    PutBack(key, 0);
  }
  GoOn(key);
}

void Updates::ReplyToDirect(const Key& key, WriteResult&& result) {
  Outcome outcome{.is_done = true,
                  .number = result.number,
                  .old_value = std::move(result.old_value)};
  for (size_t i = key.applied.size(); i-- > 0;) {
    Call& call = *key.applied[i].call;
    call.ReplyTo(outcome);
    outcome.number -= AmountOf(call);
  }
}

// ----------------------------------------------------------- read and compare

bool Updates::TryOverwrite(Key* key) {
  const Update& first = key->waiting.front();
  if (!first.is_direct || !Overwrites(first.call->mutation())) return false;
  key->version = kAnyVersion;
  key->entry = Entry();
  key->is_known = true;
  key->covered = 0;
  return true;
}

void Updates::Read(Key* key) {
  key->covered = key->waiting.size();
  store_->Get(key->name, [this, key](absl::StatusOr<ReadResult> result) {
    OnRead(key, std::move(result));
  });
}

void Updates::OnRead(Key* key, absl::StatusOr<ReadResult> result) {
  if (result.ok()) {
    key->version = result->version;
    key->entry = Entry(*std::move(result));
    key->is_known = true;
  } else if (absl::IsNotFound(result.status())) {
    key->version = 0;
    key->entry = Entry();
    key->is_known = true;
  } else {
    key->applied.assign(key->waiting.begin(), key->waiting.end());
    key->waiting.clear();
    FinishApplied(key, AsReadFailure(result.status()));
  }
  GoOn(key);
}

bool Updates::NeedsWrite(const Key& key) {
  return key.entry.is_changed() && (key.entry.exists() || key.version != 0);
}

void Updates::Apply(Key* key, size_t max_count) {
  size_t count = 0;
  size_t bytes = 0;
  for (; count < std::min(key->waiting.size(), max_count) &&
         bytes < kMaxRewrittenBytes;
       ++count) {
    if (key->entry.is_typed()) bytes += key->entry.value().size();
    const Update& update = key->waiting[count];
    update.call->reply().Clear();
    const AtomicWork* const work = update.call->work();
    if (work == nullptr && key->entry.exists())
      update.call->OnKeyFound(key->name);
    if (update.call->TakesTypeOf(key->entry)) {
      update.change(*update.call, key->entry);
    }
    if (work != nullptr && work->needs_side_thread()) break;
  }
  Take(key, count);
}

// Meanwhile, this thread only adds to the key's waiting updates.
void Updates::ApplyAside(Key* key) {
  Take(key, 1);
  const Update& update = key->applied.front();
  update.call->work()->RunAside(
      [&update, key] { update.change(*update.call, key->entry); },
      [this, key] {
        if (Conclude(key)) GoOn(key);
      });
}

void Updates::Take(Key* key, size_t count) {
  const auto end = key->waiting.begin() + static_cast<ptrdiff_t>(count);
  key->applied.assign(key->waiting.begin(), end);
  key->waiting.erase(key->waiting.begin(), end);
}

void Updates::Write(Key* key) {
  const Entry& entry = key->entry;
  Mutation write{.key = key->name, .value = entry.value()};
  if (key->version != kAnyVersion) write.if_version = key->version;
  if (!entry.exists()) {
    write.type = MutationType::kDelete;
  } else if (entry.has_new_lifetime()) {
    write.options = entry.expiry().In({.typed = entry.is_typed()});
  } else {
    write.options = {.keep_lifetime = key->version != 0,
                     .typed = entry.is_typed()};
  }
  store_->Write(write, [this, key](absl::StatusOr<WriteResult> result) {
    OnWritten(key, std::move(result));
  });
}

void Updates::OnWritten(Key* key, absl::StatusOr<WriteResult> result) {
  if (key->version == kAnyVersion && absl::IsNotFound(result.status())) {
    result = WriteResult{};  // it was to be deleted, and did not exist
  }
  const bool is_lost = absl::IsFailedPrecondition(result.status()) ||
                       absl::IsNotFound(result.status());
  key->is_known = false;
  if (is_lost && key->attempts++ == 0) key->first_lost = absl::Now();
  if (!is_lost) {
    key->attempts = 0;
    FinishApplied(key, result.status());
  } else if (key->attempts < kMostAttempts &&
             absl::Now() - key->first_lost < kMaxLosingTime) {
    PutBack(key, 0);
  } else {
    FinishApplied(key,
                  absl::UnavailableError(absl::StrCat(
                      "nothing was written: others have changed the key ",
                      std::exchange(key->attempts, 0), " times meanwhile")));
  }
  GoOn(key);
}

void Updates::PutBack(Key* key, size_t first) {
  if (first >= key->applied.size()) return;
  const auto begin = key->applied.begin() + static_cast<ptrdiff_t>(first);
  key->waiting.insert(key->waiting.begin(), begin, key->applied.end());
  key->applied.erase(begin, key->applied.end());
}

// A client whose call is finished may add its next one, which waits.
void Updates::FinishApplied(Key* key, const absl::Status& status) {
  for (const Update& update : key->applied) {
    if (status.ok()) {
      update.call->Finish();
    } else {
      update.call->FinishWithError(status);
    }
  }
  key->applied.clear();
}

}  // namespace whale::gateway
