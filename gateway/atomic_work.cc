#include "gateway/atomic_work.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "gateway/command.h"
#include "gateway/database_keys.h"
#include "gateway/key_by_key.h"
#include "gateway/session.h"

namespace whale::gateway {
namespace {

// Work gives up when others have changed its keys for so long.
constexpr absl::Duration kMaxBatchLosingTime = absl::Seconds(5);

}  // namespace

AtomicWork::AtomicWork(Call* call, KeyPlan plan,
                       std::span<const Condition> watched)
    : call_(*call),
      plan_(std::move(plan)),
      watched_(watched),
      has_version_12_(call->session().database()->has_numbered()) {}

void AtomicWork::Start(std::unique_ptr<AtomicWork> work) {
  AtomicWork& started = *work;
  started.call_.Adopt(std::move(work));
  started.Begin();
}

void AtomicWork::Begin() {
  // Only a batch notices that an absent key came and went.
  uses_batch_ = plan_.has_several() || (has_version_12_ && !watched_.empty() &&
                                        watched_.front().version == 0);
  if (!uses_batch_) return BeginOnKey();
  wanted_ = plan_.TakeReads();
  Turns& turns = call_.session().database()->turns();
  const auto taken = std::ranges::find_if(
      wanted_, [&turns](const std::string& key) { return turns.IsTaken(key); });
  if (taken == wanted_.end() || !plan_.may_write()) return ReadWanted();
  turn_ = *taken;
  turns.Take(turn_, [this] { ReadWanted(); });
}

void AtomicWork::RunAside(absl::AnyInvocable<void()> job,
                          absl::AnyInvocable<void()> done) {
  place_ = Place::kSide;
  call_.session().RunAside(std::move(job),
                           [this, done = std::move(done)]() mutable {
                             place_ = Place::kSession;
                             done();
                           });
}

void AtomicWork::RunThen(void (AtomicWork::*apply)(),
                         void (AtomicWork::*then)()) {
  (this->*apply)();
  if (!needs_side_thread()) return (this->*then)();
  RunAside([this, apply] { (this->*apply)(); },
           [this, then] { (this->*then)(); });
}

void AtomicWork::RunDraft(Draft::Finder find,
                          absl::FunctionRef<void(Draft&)> keep) {
  Reply& reply = call_.reply();
  reply.Start(reply.protocol_version());
  Draft draft({.session = &call_.session(),
               .database = call_.database(),
               .has_numbered_databases = has_version_12_,
               .is_quick = place_ == Place::kSession,
               .uses_batch = uses_batch_,
               .placement = plan_.placement(),
               .group = plan_.first(),
               .lists = lists_.get()},
              find);
  Run(draft);
  stop_ = draft.stop();
  effects_ = std::move(draft.effects());
  wanted_ = std::move(draft.wanted());
  if (has_wanted()) return;
  if (stop_ == Draft::Stop::kListsKeys) effects_.Reset(call_.database());
  if (stop_ == Draft::Stop::kTooLarge) {
    place_ = Place::kWantsSide;
    return;
  }
  if (stop_ != Draft::Stop::kNone) reply.Error(draft.error());
  keep(draft);
}

bool AtomicWork::OnDone() {
  if (!wanted_.empty()) {
    for (std::string& key : std::exchange(wanted_, {})) {
      plan_.Add(std::move(key), /*needs_value=*/true);
    }
    Begin();
    return false;
  }
  Session& session = call_.session();
  if (has_found_key_) session.transaction().OnKeyFound(0, plan_.first());
  Stats& stats = session.stats();
  stats.hits.Add(effects_.hits);
  stats.misses.Add(effects_.misses);
  for (const DraftEffects::Calls& calls : effects_.calls) {
    CommandStats& of_command = stats.commands[IndexOf(*calls.command)];
    of_command.calls.Add(calls.count);
    of_command.failed.Add(calls.failed);
  }
  for (const auto& [severity, text] : effects_.log) {
    session.facts().log(severity, "a script logs", text);
  }
  return Conclude(stop_, effects_);
}

// ----------------------------------------------------------- on at most one
// key

void AtomicWork::BeginOnKey() {
  if (plan_.first().empty()) {
    return RunThen(&AtomicWork::ApplyToRead, &AtomicWork::Finish);
  }
  Database& database = *call_.session().database();
  if (plan_.may_write()) {
    const auto [number, name] = SplitStoredKey(plan_.first());
    database.updates(number).Add(&call_, name, [](Call& call, Entry& entry) {
      call.work()->Apply(entry);
    });
    return;
  }
  // Among updates it would share their errors, such as OOM.
  database.cluster().Get(
      plan_.first(), [this](absl::StatusOr<ReadResult> read) {
        if (read.ok()) {
          read_ = Entry(*std::move(read));
        } else if (!absl::IsNotFound(read.status())) {
          return call_.FinishWithError(AsReadFailure(read.status()));
        }
        RunThen(&AtomicWork::ApplyToRead, &AtomicWork::Finish);
      });
}

void AtomicWork::Apply(Entry& entry) {
  if (needs_side_thread()) return;
  if (!watched_.empty() &&
      (entry.is_changed() || entry.version() != watched_.front().version)) {
    stop_ = Draft::Stop::kNone;
    wanted_.clear();
    effects_.Reset(call_.database());
    call_.reply().Start(call_.reply().protocol_version());
    return call_.reply().NullArray();
  }
  RunDraft(
      [this, &entry](std::string_view key) -> const Entry* {
        return key == plan_.first() ? &entry : nullptr;
      },
      [this, &entry](Draft& draft) {
        has_found_key_ = entry.exists();
        if (draft.has_stopped() || draft.slots().empty()) return;
        if (auto& written = draft.slots().begin()->second.written) {
          entry = *std::move(written);
        }
        has_found_key_ |= entry.exists();
      });
}

// ----------------------------------------------------------------- with a
// batch

void AtomicWork::ReadWanted() {
  ObserveKeys(
      &call_.session().database()->cluster(), std::exchange(wanted_, {}),
      [this](Observation observation) {
        snapshot_.Add(std::move(observation));
        return !is_too_large();
      },
      [this](const absl::Status& status) {
        if (!status.ok()) return End(status);
        if (is_too_large()) return StopAtBatchLimit();
        if (lists_ != nullptr) return ReadWantedLists();
        RunThen(&AtomicWork::ApplyToSnapshot, &AtomicWork::Commit);
      });
}

void AtomicWork::RunAcrossGroups() {
  lists_ = std::make_unique<KeyLists>();
  uses_batch_ = true;
  snapshot_.Clear();
  ReadWanted();
}

void AtomicWork::ReadWantedLists() {
  if (++runs_with_lists_ > kMaxRunsAcrossGroups) return StopAtBatchLimit();
  lists_->ReadWanted(
      call_.session().database(), [this](const absl::Status& status) {
        if (!status.ok()) return End(status);
        RunThen(&AtomicWork::ApplyToSnapshot, &AtomicWork::Commit);
      });
}

bool AtomicWork::has_wanted() const {
  return !wanted_.empty() || (lists_ != nullptr && lists_->has_wanted());
}

bool AtomicWork::is_too_large() const {
  return snapshot_.is_too_large(lists_ == nullptr ? kMaxBatchEntries
                                                  : kMaxKeysAcrossGroups);
}

void AtomicWork::ApplyToSnapshot() {
  RunDraft(
      [this](std::string_view key) { return snapshot_.Find(key); },
      [this](Draft& draft) { batch_ = snapshot_.BatchOf(draft, watched_); });
}

// Also an error waits for the check: it may come from reads of two moments.
void AtomicWork::Commit() {
  if (has_wanted()) return ReadWanted();
  if (lists_ != nullptr) return WriteKeyByKey(call_, std::move(batch_));
  if (!FitsInBatch(batch_)) return StopAtBatchLimit();
  if (batch_.conditions.empty() && batch_.mutations.empty()) {
    return End(absl::OkStatus());
  }
  call_.session().database()->cluster().Commit(
      batch_, [this](const absl::Status& status, std::optional<size_t> failed) {
        OnCommitted(status, failed);
      });
}

void AtomicWork::OnCommitted(const absl::Status& status,
                             std::optional<size_t> failed) {
  if (!failed) {
    return End(batch_.mutations.empty() ? AsReadFailure(status) : status);
  }
  if (*failed >= watched_.size()) return Retry(batch_.conditions[*failed].key);
  stop_ = Draft::Stop::kNone;
  effects_.Reset(call_.database());
  call_.reply().Start(call_.reply().protocol_version());
  call_.reply().NullArray();
  End(absl::OkStatus());
}

void AtomicWork::Retry(const std::string& changed_key) {
  if (attempts_++ == 0) first_lost_ = absl::Now();
  if (absl::Now() - first_lost_ > kMaxBatchLosingTime) {
    return End(absl::UnavailableError(
        absl::StrCat("nothing was written: others have changed the keys ",
                     attempts_, " times meanwhile")));
  }
  wanted_ = snapshot_.Keys();
  snapshot_.Clear();
  if (!turn_.empty() || batch_.mutations.empty()) return ReadWanted();
  turn_ = changed_key;
  call_.session().database()->turns().Take(turn_, [this] { ReadWanted(); });
}

void AtomicWork::StopAtBatchLimit() {
  stop_ = Draft::Stop::kNotAtomic;
  effects_.Reset(call_.database());
  call_.reply().Error(lists_ == nullptr ? kOverBatchLimits
                                        : kOverLimitsAcrossGroups);
  End(absl::OkStatus());
}

void AtomicWork::End(const absl::Status& status) {
  if (!turn_.empty())
    call_.session().database()->turns().End(std::exchange(turn_, {}));
  if (!status.ok()) return call_.FinishWithError(status);
  call_.Finish();
}

}  // namespace whale::gateway
