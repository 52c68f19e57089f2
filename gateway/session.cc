#include "gateway/session.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/hash.h"
#include "gateway/arguments.h"
#include "gateway/command.h"
#include "gateway/group_commands.h"

namespace whale::gateway {
namespace {

// Commands of one client that are running, or wait for the reply to an earlier
// one. Further ones stay at the client.
constexpr size_t kMostCalls = 1024;
constexpr size_t kMostRunning = 128;
constexpr size_t kMostRunningBytes = 1 << 20;
// Running writes that may each fetch a value of 4 MiB.
constexpr size_t kMaxLargeWrites = 16;
// One call in so many of a command is timed, and all of the first so many.
constexpr uint32_t kTimingInterval = 16;
// Limit for clients that have no rights yet.
constexpr size_t kMaxStrangersRequestBytes = 16 * 1024;
constexpr size_t kMaxRequestBytes = 32 << 20;
constexpr size_t kSpareCalls = 16;
// The error shows so much of an unknown command.
constexpr size_t kMostShownBytes = 128;

std::string UnknownCommand(const Call& call) {
  const std::string name(call[0].substr(0, kMostShownBytes));
  const std::string_view type = MissingTypeOf(call[0]);
  if (!type.empty()) {
    return absl::StrCat("ERR unknown command '", name, "': Whale has no ",
                        std::string(type));
  }
  std::string shown;
  for (size_t i = 1; i < call.size() && shown.size() < kMostShownBytes; ++i) {
    absl::StrAppend(
        &shown, "'",
        std::string(call[i].substr(0, kMostShownBytes - shown.size())), "' ");
  }
  return absl::StrCat("ERR unknown command '", name,
                      "', with args beginning with: ", shown);
}

// A page in a browser can send such requests to this machine.
bool IsHttp(std::string_view name) {
  const absl::string_view text(name.data(), name.size());
  return absl::EqualsIgnoreCase(text, "post") ||
         absl::EqualsIgnoreCase(text, "host:");
}

}  // namespace

Session::Session(Host* host, uint64_t id, std::string address,
                 Database* database)
    : host_(host),
      facts_(&host->facts()),
      stats_(&host->stats()),
      id_(id),
      address_(std::move(address)),
      first_database_(database),
      database_(database) {}

bool Session::HasRoom() const {
  return calls_.size() < kMostCalls && running_ < kMostRunning &&
         running_bytes_ < kMostRunningBytes && deferred_ == 0 &&
         large_writes_ < kMaxLargeWrites &&
         ReplyBytes() + running_ * expected_bytes_ < facts_->max_reply_bytes;
}

// The writes of an EXEC do not wait for the client.
size_t Session::UnreadBytes() const {
  return transaction_.has_writes_left() ? 0 : output_.size();
}

size_t Session::ReplyBytes() const {
  return UnreadBytes() + finished_bytes_ + gathered_bytes_;
}

size_t Session::held_bytes() const {
  return parser_.buffer_bytes() + running_bytes_ + output_.size() +
         finished_bytes_ + gathered_bytes_ + transaction_.held_bytes();
}

bool Session::Hold(Call& call, size_t bytes) {
  call.held_bytes_ += bytes;
  gathered_bytes_ += bytes;
  const size_t max_bytes = facts_->max_reply_bytes;
  if (call.held_bytes_ <= max_bytes / kMostRunning) return true;
  if (is_abandoned_) return false;
  return ReplyBytes() <= 2 * max_bytes ||
         (&call == calls_.front().get() && UnreadBytes() < max_bytes);
}

void Session::Defer(Call& call) {
  call.reply_.Start(call.reply_.protocol_version());
  call.is_deferred_ = true;
  ++deferred_;
  expected_bytes_ = std::max(expected_bytes_, call.held_bytes_);
  gathered_bytes_ -= std::exchange(call.held_bytes_, 0);
  Run();
  host_->OnProgress();
}

bool Session::Resume() {
  Call& call = **std::ranges::find_if(
      calls_, [](const auto& other) { return other->is_deferred_; });
  if (call.is_exclusive_ && running_ > 1) return false;
  const size_t needed_bytes =
      &call == calls_.front().get()
          ? UnreadBytes()
          : ReplyBytes() + (running_ - deferred_ + 1) * expected_bytes_;
  if (!is_abandoned_ && needed_bytes >= facts_->max_reply_bytes) return false;
  call.is_deferred_ = false;
  --deferred_;
  if (is_abandoned_) {
    call.Finish();
  } else {
    call.command_->run(call);
  }
  return true;
}

bool Session::IsReplaying() const {
  return next_ != nullptr ? next_->is_queued_ : transaction_.has_next();
}

void Session::Run() {
  const bool has_nothing = deferred_ == 0 && next_ == nullptr &&
                           parser_.is_drained() && !transaction_.has_next();
  if (is_running_ || has_nothing) return;
  is_running_ = true;
  while (deferred_ > 0 && Resume()) {
  }
  uint64_t started = 0;
  while ((!is_over_ || IsReplaying()) && HasRoom() &&
         (next_ != nullptr || TakeNext()) && MayStart(*next_)) {
    Start();
    ++started;
  }
  is_running_ = false;
  if (started > 0) {
    facts().commands.fetch_add(started, std::memory_order_relaxed);
  }
}

bool Session::TakeNext() {
  if (transaction_.has_next()) {
    next_ = transaction_.TakeNext();
    // Others must not see a later write without the earlier ones.
    next_->is_exclusive_ =
        (next_->command_->flags & (kReads | kExclusive)) != kReads;
    return true;
  }
  parser_.set_max_request_bytes(database_ == nullptr ? kMaxStrangersRequestBytes
                                                     : kMaxRequestBytes);
  const RequestParser::Result result = parser_.Next();
  if (result == RequestParser::Result::kIncomplete) return false;
  next_ = NewCall();
  if (result != RequestParser::Result::kRequest) return true;
  parser_.SwapArguments(&next_->arguments_);
  next_->command_ = CommandNamed((*next_)[0]);
  if (next_->command_ != nullptr) {
    FindKeys(*next_);
    const uint32_t flags = next_->command_->flags;
    // A script may use any key of its group, and any at all if it names none.
    next_->is_exclusive_ = (flags & kExclusive) != 0 ||
                           ((flags & (kScript | kFindsKeys)) != 0 &&
                            (next_->key_hashes_.empty() ||
                             database_ == nullptr || database_->has_groups()));
  }
  return true;
}

std::unique_ptr<Call> Session::NewCall() {
  if (spare_.empty()) return std::make_unique<Call>(this);
  std::unique_ptr<Call> call = std::move(spare_.back());
  spare_.pop_back();
  return call;
}

void Session::FindKeys(Call& call) const {
  ForEachKeyOf(call, [&call](std::string_view key) {
    call.key_hashes_.push_back(HashKey(key));
  });
  if (call.key_hashes_.size() < 2) return;
  std::sort(call.key_hashes_.begin(), call.key_hashes_.end());
  call.key_hashes_.erase(
      std::unique(call.key_hashes_.begin(), call.key_hashes_.end()),
      call.key_hashes_.end());
}

const Command* Session::CommandNamed(std::string_view command_name) {
  if (command_name == last_name_) return last_command_;
  const Command* const command = FindCommand(command_name);
  if (command != nullptr) {
    last_name_ = command_name;
    last_command_ = command;
  }
  return command;
}

bool Session::MayStart(const Call& call) {
  if (runs_exclusively_) return false;
  if (call.is_exclusive_) return running_ == 0;
  if (running_ == 0 || call.key_hashes_.empty()) return true;
  const KeyMode mode = ModeOf(call);
  if (common_mode_) {
    if (mode == *common_mode_ && mode != KeyMode::kWrite) return true;
    common_mode_.reset();
    for (const auto& other : calls_) {
      if (!other->is_finished_) TrackKeysOf(*other);
    }
  }
  for (const uint64_t hash : call.key_hashes_) {
    const auto found = keys_.find(hash);
    if (found == keys_.end()) continue;
    if (mode == KeyMode::kWrite || mode != found->second.mode) return false;
  }
  return true;
}

void Session::TrackKeysOf(const Call& call) {
  for (const uint64_t hash : call.key_hashes_) {
    KeyUse& use = keys_[hash];
    use.mode = ModeOf(call);
    ++use.calls;
  }
}

Session::KeyMode Session::ModeOf(const Call& call) {
  if (call.command_ == nullptr) return KeyMode::kRead;
  const uint32_t flags = call.command_->flags;
  if ((flags & kUpdating) == kUpdating) return KeyMode::kUpdate;
  return (flags & kWrites) != 0 ? KeyMode::kWrite : KeyMode::kRead;
}

void Session::Start() {
  Call& call = *calls_.emplace_back(std::move(next_));
  if (running_++ == 0) common_mode_ = ModeOf(call);
  call.bytes_ = 0;
  for (const std::string_view argument : call.arguments_) {
    call.bytes_ += argument.size();
  }
  running_bytes_ += call.bytes_;
  runs_exclusively_ = call.is_exclusive_;
  if (!common_mode_) TrackKeysOf(call);
  call.reply_.Start(protocol_version);
  call.database_ = selected_;
  if (!Check(call)) return;
  call.has_run_ = true;
  Counter& calls = stats_->commands[IndexOf(*call.command_)].calls;
  calls.Add(1);
  if (calls.value() <= kTimingInterval ||
      calls.value() % kTimingInterval == 0) {
    call.timed_for_ = calls.value() <= kTimingInterval ? 1 : kTimingInterval;
    call.started_ns_ = absl::GetCurrentTimeNanos();
  }
  // Scripts and WATCH have stricter rules.
  const uint32_t flags = call.command_->flags;
  if ((call.key_hashes_.size() > 1 || (flags & kNamesDatabase) != 0) &&
      (flags & (kScript | kAtOnce)) == 0) {
    return RunOnSeveralKeys(call);
  }
  call.command_->run(call);
}

bool Session::Check(Call& call) {
  if (!parser_.error().empty() && call.size() == 0) {
    End();
    call.FinishWithError("ERR Protocol error: " + parser_.error());
    return false;
  }
  if (call.size() > 0 && call.command_ == nullptr && IsHttp(call[0])) {
    End();
    output_.clear();
    call.Finish();
    return false;
  }
  std::string error = WhyRefused(call);
  if (call.is_queued_ && (call.command_->flags & kWrites) != 0) {
    const std::string_view skipped = transaction_.OnWriteDue();
    if (error.empty()) error = skipped;
  }
  if (!error.empty()) {
    transaction_.OnCommandRefused();
    call.FinishWithError(error);
    return false;
  }
  const uint32_t flags = call.command_->flags;
  if (transaction_.is_queuing() && (flags & kAtOnce) == 0) {
    Queue(call);
    return false;
  }
  return true;
}

std::string Session::WhyRefused(const Call& call) const {
  if (call.size() == 0) {
    return database_ == nullptr
               ? "NOAUTH Authentication required."
               : "ERR the command is longer than 32 MiB, which is the limit";
  }
  if (call.command_ == nullptr) {
    return transaction_.is_queuing() && IsServerControl(call[0])
               ? "ERR Command not allowed inside a transaction"
               : UnknownCommand(call);
  }
  if (HasWrongSize(*call.command_, call.size())) {
    return absl::StrCat("ERR wrong number of arguments for '",
                        std::string(call.command_->name), "' command");
  }
  if (database_ == nullptr && (call.command_->flags & kFree) == 0) {
    return "NOAUTH Authentication required.";
  }
  if (is_select_refused_ && (call.command_->flags & (kReads | kWrites)) != 0) {
    return "ERR the last SELECT of this connection has failed; select a "
           "database that exists";
  }
  return WhyOverLimits(call, selected_);
}

void Session::Queue(Call& call) {
  std::unique_ptr<Call> queued = NewCall();
  queued->command_ = call.command_;
  queued->arguments_ = call.arguments_;
  queued->KeepArguments();
  queued->key_hashes_ = call.key_hashes_;
  queued->is_queued_ = true;
  const size_t bytes = sizeof(Call) + queued->kept_.size() +
                       call.size() * sizeof(std::string_view);
  if (!transaction_.Add(std::move(queued), bytes)) {
    transaction_.OnCommandRefused();
    call.FinishWithError("ERR the transaction is longer than 32 MiB");
    return;
  }
  call.reply().Simple("QUEUED");
  call.Finish();
}

void Session::Abandon() {
  is_over_ = is_abandoned_ = true;
  std::string().swap(output_);
  Run();
}

void Session::OnFinished(Call& call) {
  if (call.reply_.text().starts_with('-')) OnError(call);
  if (call.timed_for_ > 0) {
    const int64_t time_ns = absl::GetCurrentTimeNanos() - call.started_ns_;
    stats_->commands[IndexOf(*call.command_)].time_ns.Add(
        std::max<int64_t>(time_ns, 0) * call.timed_for_);
  }
  if (is_abandoned_) call.reply_.Start(protocol_version);
  call.is_finished_ = true;
  --running_;
  running_bytes_ -= call.bytes_;
  gathered_bytes_ -= std::exchange(call.held_bytes_, 0);
  if (call.is_large_write_) --large_writes_;
  if (call.is_exclusive_) runs_exclusively_ = false;
  if (!common_mode_) {
    for (const uint64_t hash : call.key_hashes_) {
      const auto found = keys_.find(hash);
      if (--found->second.calls == 0) keys_.erase(found);
    }
  }
  finished_bytes_ += call.reply_.text().size();
  expected_bytes_ = std::max(call.reply_.text().size(), expected_bytes_ / 2);
  SendReplies();
  if (is_running_) return;
  Run();
  host_->OnProgress();
}

// Unknown commands and SELECT end within Start, so their arguments are valid.
void Session::OnError(const Call& call) {
  const std::string_view code = call.reply_.error_code();
  if (call.command_ == nullptr) {
    stats_->CountError(call.size() == 0 ? "" : call[0], code);
    return;
  }
  const std::string_view command = call.command_->name;
  stats_->CountError(command, code);
  CommandStats& of_command = stats_->commands[IndexOf(*call.command_)];
  (call.has_run_ ? of_command.failed : of_command.rejected).Add(1);
  if (call.is_queued_) transaction_.OnError(code);
  // Clients ignore these errors, and then rely on what they have asked for.
  if (command == "watch" && !transaction_.is_queuing()) {
    transaction_.OnWatchRefused();
  }
  if (command == "select" && !(call.size() == 2 && call[1] == "0")) {
    is_select_refused_ = true;
  }
}

void Session::SendReplies() {
  while (!calls_.empty() && calls_.front()->is_finished_) {
    std::unique_ptr<Call> call = std::move(calls_.front());
    calls_.pop_front();
    finished_bytes_ -= call->reply_.text().size();
    if (!is_abandoned_) call->reply_.MoveTo(&output_);
    if (spare_.size() == kSpareCalls) continue;
    call->Recycle();
    spare_.push_back(std::move(call));
  }
}

void Session::Authenticate(std::string token,
                           absl::AnyInvocable<void(absl::Status)> done) {
  host_->Authenticate(std::move(token),
                      [this, done = std::move(done)](
                          absl::StatusOr<Database*> database) mutable {
                        if (database.ok()) database_ = *database;
                        done(database.status());
                      });
}

bool Session::AdmitCrossGroup(const Call& call) {
  return transaction_.AdmitsQueued(call) ||
         facts_->AdmitCrossGroup(call.command().name);
}

void Session::Reset() {
  name.clear();
  protocol_version = 2;
  database_ = first_database_;
  Select(0);
  transaction_.Discard();
}

}  // namespace whale::gateway
