#include "gateway/draft.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/check.h"
#include "gateway/database_keys.h"
#include "gateway/mutation.h"
#include "gateway/session.h"

namespace whale::gateway {
namespace {

// Commands only tell a key that exists from one that does not, which has 0.
constexpr uint64_t kDraftVersion = 1;
// A longer list is copied on the side thread.
constexpr size_t kMaxQuickListedKeys = 1000;

absl::Duration TimeLimitOf(const Draft::Options& options) {
  const Facts& facts = options.session->facts();
  return options.is_quick ? facts.quick_time : facts.script_timeout;
}

}  // namespace

Draft::Draft(const Options& options, Finder find)
    : options_(options),
      find_(find),
      group_(options.group),
      budget_(TimeLimitOf(options)) {
  effects_.database = options.database;
}

void Draft::Run(const Command& command,
                std::span<const std::string_view> arguments, Reply* reply) {
  Call call(options_.session, this, command, arguments, effects_.database);
  call.reply().Start(reply->protocol_version());
  const std::string error = WhyOverLimits(call, effects_.database);
  if (error.empty()) {
    command.run(call);
    while (!answers_.empty()) {
      for (auto& answer : std::exchange(answers_, {})) answer();
    }
    WHALE_CHECK(call.is_finished());
    CountWrittenBytes();
  } else {
    call.reply().Error(error);
  }
  std::swap(*reply, call.reply());
  Count(command, *reply);
}

void Draft::Count(const Command& command, const Reply& reply) {
  auto& all = effects_.calls;
  auto* calls = std::ranges::find(all, &command, &DraftEffects::Calls::command);
  if (calls == all.end())
    calls = &all.emplace_back(DraftEffects::Calls{&command});
  ++calls->count;
  if (reply.is_error()) ++calls->failed;
}

bool Draft::CheckGroup(std::string_view stored_key) {
  if (group_.empty()) group_ = stored_key;
  if (options_.lists == nullptr &&
      !options_.placement.SameGroup(group_, stored_key)) {
    Fail(SecondGroupError(options_.has_numbered_databases));
  }
  return !has_stopped();
}

Draft::Slot& Draft::SlotOf(int database, std::string_view key,
                           bool overwrites) {
  std::string stored = StoredKey(database, key);
  if (const auto found = slots_.find(stored); found != slots_.end()) {
    return found->second;
  }
  if (slots_.size() ==
      (options_.lists == nullptr ? kMaxBatchEntries : kMaxKeysAcrossGroups)) {
    FailAtSize();
  }
  if (!CheckGroup(stored)) return void_slot_;
  Slot slot;
  if (!overwrites || !options_.uses_batch) {
    slot.original = find_(stored);
    if (slot.original == nullptr) wanted_.push_back(stored);
  }
  return slots_.emplace(std::move(stored), std::move(slot)).first->second;
}

const Entry& Draft::entry(int database, std::string_view key) {
  Slot& slot = SlotOf(database, key, /*overwrites=*/false);
  if (!slot.written && slot.original == nullptr) slot.written.emplace();
  return slot.written ? *slot.written : *slot.original;
}

Entry& Draft::mutable_entry(int database, std::string_view key,
                            bool overwrites) {
  Slot& slot = SlotOf(database, key, overwrites);
  uncounted_.push_back(&slot);
  if (slot.written) return *slot.written;
  return slot.written.emplace(slot.original == nullptr ? Entry()
                                                       : *slot.original);
}

void Draft::CountWrittenBytes() {
  for (Slot* const slot : uncounted_) {
    const size_t bytes = slot->written ? slot->written->value().size() : 0;
    written_bytes_ += bytes - std::exchange(slot->counted_bytes, bytes);
  }
  uncounted_.clear();
  if (written_bytes_ > kMaxDraftValueBytes) FailAtSize();
}

void Draft::FailAtSize() {
  Fail(options_.lists == nullptr ? kOverBatchLimits : kOverLimitsAcrossGroups,
       Stop::kNotAtomic);
}

void Draft::Fail(std::string_view error, Stop stop) {
  if (has_stopped()) return;
  stop_ = stop;
  error_ = error;
}

void Draft::FailAtLimit(std::string_view error) {
  Fail(error, options_.is_quick ? Stop::kTooLarge : Stop::kError);
}

bool Draft::CheckTime() {
  if (!has_stopped() && budget_.IsSpent()) {
    FailAtLimit(absl::StrCat(
        "ERR the script has reached its time limit of ",
        absl::FormatDuration(options_.session->facts().script_timeout),
        " (--script-timeout); nothing was written"));
  }
  return !has_stopped();
}

bool Draft::CheckReply(const Reply& reply) {
  if (reply.text().size() > kMaxDraftReplyBytes) {
    Fail("ERR the reply has more than 64 MiB; nothing was written",
         Stop::kNotAtomic);
  }
  return !has_stopped();
}

void Draft::Get(std::string_view key, Client::ReadDone&& done) {
  answers_.emplace_back([&found = entry(effects_.database, key),
                         done = std::move(done)]() mutable {
    if (!found.exists()) return done(absl::NotFoundError(""));
    done(ReadResult{found.value(), kDraftVersion, found.expiry().lifetime,
                    found.expiry().at, found.is_typed()});
  });
}

void Draft::Write(const Mutation& mutation, Client::WriteDone&& done) {
  absl::StatusOr<WriteResult> result =
      WriteResult{.version = kDraftVersion, .copies = 0};
  Entry& changed =
      mutable_entry(effects_.database, mutation.key, Overwrites(mutation));
  if (!ApplyMutation(mutation, changed).is_done) {
    result = changed.exists() || mutation.type == MutationType::kPut
                 ? absl::FailedPreconditionError("")
                 : absl::NotFoundError("");
  }
  answers_.emplace_back(
      [done = std::move(done), result = std::move(result)]() mutable {
        done(std::move(result));
      });
}

void Draft::ListKeys(const ListOptions& options, Client::ListDone done) {
  ListResult page;
  if (options_.lists == nullptr) {
    Fail(kAllKeysInDraft, Stop::kListsKeys);
  } else if (const KeyLists::Keys* const listed =
                 options_.lists->Find(effects_.database, options.prefix)) {
    if (options_.is_quick && listed->size() > kMaxQuickListedKeys) {
      FailAtLimit({});
    }
    if (CheckTime()) page = PageOf(*listed, options.prefix);
  }
  answers_.emplace_back(
      [done = std::move(done), page = std::move(page)]() mutable {
        done(std::move(page));
      });
}

ListResult Draft::PageOf(const KeyLists::Keys& listed,
                         std::string_view prefix) const {
  KeyLists::Keys keys = listed;
  for (const auto& [stored, slot] : slots_) {
    const auto [database, key] = SplitStoredKey(stored);
    if (database != effects_.database || !key.starts_with(prefix) ||
        !slot.written || !slot.written->is_changed()) {
      continue;
    }
    if (slot.written->exists()) {
      keys.emplace(key);
    } else {
      keys.erase(std::string(key));
    }
  }
  ListResult page;
  page.keys.reserve(keys.size());
  for (const std::string& key : keys) page.keys.push_back({.key = key});
  return page;
}

}  // namespace whale::gateway
