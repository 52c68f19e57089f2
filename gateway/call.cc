#include "gateway/call.h"

#include <utility>

#include "absl/strings/match.h"
#include "gateway/arguments.h"
#include "gateway/atomic_work.h"
#include "gateway/command.h"
#include "gateway/draft.h"
#include "gateway/numbers.h"
#include "gateway/session.h"

namespace whale::gateway {
namespace {

constexpr size_t kKeptArgumentBytes = 4 * 1024;
constexpr size_t kKeptArguments = 256;

}  // namespace

Call::Call(Session* session) : session_(session) {}

Call::Call(Session* session, Draft* draft, const Command& command,
           std::span<const std::string_view> arguments, int database)
    : session_(session),
      draft_(draft),
      command_(&command),
      database_(database),
      arguments_(arguments.begin(), arguments.end()),
      has_kept_(true) {}

Call::~Call() = default;

void Call::KeepArguments() {
  if (has_kept_) return;
  has_kept_ = true;
  Keep(arguments_);
}

void Call::KeepMutation() {
  if (has_kept_) return;
  std::optional<std::string_view>& expected = mutation_.options.if_value;
  std::string_view views[] = {mutation_.value, expected.value_or("")};
  Keep(views);
  mutation_.value = views[0];
  if (expected) expected = views[1];
}

void Call::Keep(std::span<std::string_view> views) {
  size_t bytes = 0;
  for (const std::string_view view : views) bytes += view.size();
  if (kept_.size() < bytes) kept_.resize(bytes);
  char* out = kept_.data();
  for (std::string_view& view : views) {
    view = {out, view.copy(out, view.size())};
    out += view.size();
  }
}

bool Call::Is(size_t i, std::string_view word) const {
  return absl::EqualsIgnoreCase(
      absl::string_view(arguments_[i].data(), arguments_[i].size()),
      absl::string_view(word.data(), word.size()));
}

KeyStore& Call::store() {
  if (draft_ != nullptr) return *draft_;
  return cluster();
}

Store& Call::cluster() { return session_->database()->store(database_); }

void Call::CountLookup(std::string_view key, bool is_hit) {
  if (draft_ != nullptr) {
    ++(is_hit ? draft_->effects().hits : draft_->effects().misses);
    return;
  }
  (is_hit ? session_->stats().hits : session_->stats().misses).Add(1);
  if (is_hit) OnKeyFound(key);
}

void Call::OnKeyFound(std::string_view key) {
  if (draft_ == nullptr) session_->transaction().OnKeyFound(database_, key);
}

void Call::Finish() {
  if (draft_ != nullptr) {
    is_finished_ = true;
    return;
  }
  if (work_ != nullptr) {
    if (!work_->OnDone()) return;
    work_.reset();
  }
  session_->OnFinished(*this);
}

bool Call::Hold(size_t bytes) {
  return draft_ != nullptr || session_->Hold(*this, bytes);
}

void Call::Defer() { session_->Defer(*this); }

bool Call::RunAlone() {
  is_exclusive_ = session_->runs_exclusively_ = true;
  if (session_->running_ == 1) return true;
  KeepArguments();
  Defer();
  return false;
}

std::optional<int> Call::DatabaseAt(size_t argument) {
  const std::optional<int> number = ParseDatabase(arguments_[argument]);
  if (!number) {
    FinishWithError(ParseInteger(arguments_[argument])
                        ? "ERR DB index is out of range"
                        : "ERR value is not an integer or out of range");
    return std::nullopt;
  }
  if (*number == 0 ||
      (draft_ != nullptr ? draft_->options().has_numbered_databases
                         : session_->database()->has_numbered())) {
    return number;
  }
  FinishWithError(
      "ERR databases other than 0 need cluster version 12: upgrade all "
      "programs, then run `whale admin raise-version`");
  return std::nullopt;
}

void Call::FinishWithError(std::string_view text) {
  reply_.Error(text);
  Finish();
}

void Call::FinishWithError(const absl::Status& status) {
  reply_.Error(status, (command_->flags & kWrites) != 0 || work_ != nullptr);
  work_.reset();  // its draft does not count
  Finish();
}

void Call::Read(Answer answer) {
  if (draft_ != nullptr) {
    const Entry& entry = draft_->entry(database_, arguments_[1]);
    if (TakesTypeOf(entry)) answer(*this, entry);
    CountLookup(arguments_[1], entry.exists());
    return Finish();
  }
  KeepArguments();
  store().Get(
      arguments_[1], [this, answer](absl::StatusOr<ReadResult>&& result) {
        const bool is_hit = result.ok();
        if (!is_hit && !absl::IsNotFound(result.status())) {
          return FinishWithError(AsReadFailure(result.status()));
        }
        const Entry entry = is_hit ? Entry(*std::move(result)) : Entry();
        if (TakesTypeOf(entry)) answer(*this, entry);
        if (!Hold(reply_.text().size())) return Defer();
        CountLookup(arguments_[1], is_hit);
        Finish();
      });
}

void Call::Write(const Mutation& mutation, ReplyForm form) {
  reply_form_ = form;
  if (draft_ != nullptr) {
    ReplyTo(ApplyMutation(
        mutation,
        draft_->mutable_entry(database_, arguments_[1], Overwrites(mutation))));
    return Finish();
  }
  const std::string_view key = arguments_[1];
  mutation_ = mutation;
  // The store's reply would not tell WATCH whether the key was there.
  const bool needs_read = session_->transaction().WatchesAbsent(database_, key);
  Updates& updates = session_->database()->updates(database_);
  if (!needs_read && updates.TryOverwriteNow(this, key)) return;
  KeepMutation();
  if (needs_read || !SuitsStore(mutation) || mutation.options.return_old) {
    CountAsLargeWrite();
  }
  updates.AddMutation(this, key, needs_read);
}

void Call::ReplyTo(const Outcome& outcome) {
  if (!outcome.error.empty()) return reply_.Error(outcome.error);
  reply_form_(outcome, &reply_);
}

void Call::Update(Change change) {
  if (draft_ != nullptr) {
    Entry& entry = draft_->mutable_entry(database_, arguments_[1]);
    if (TakesTypeOf(entry)) change(*this, entry);
    return Finish();
  }
  KeepArguments();
  CountAsLargeWrite();
  session_->database()->updates(database_).Add(this, arguments_[1], change);
}

void Call::Adopt(std::unique_ptr<AtomicWork> work) {
  KeepArguments();
  CountAsLargeWrite();
  work_ = std::move(work);
}

void Call::DropWork() {
  work_.reset();
  reply_.Start(reply_.protocol_version());
}

bool Call::TakesTypedValue() {
  if ((command_->flags & kOnString) == 0) return true;
  reply_.Error(kWrongType);
  return false;
}

void Call::CountAsLargeWrite() {
  if (!std::exchange(is_large_write_, true)) ++session_->large_writes_;
}

void Call::Recycle() {
  command_ = nullptr;
  arguments_.clear();
  if (arguments_.capacity() > kKeptArguments) arguments_.shrink_to_fit();
  has_kept_ = false;
  if (kept_.size() > kKeptArgumentBytes) std::string().swap(kept_);
  reply_.Start(2);
  key_hashes_.clear();
  is_exclusive_ = is_queued_ = has_run_ = is_large_write_ = is_finished_ =
      false;
  timed_for_ = 0;
}

}  // namespace whale::gateway
