#include "gateway/exec/step.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "gateway/dispatch.h"
#include "gateway/exec/draft.h"
#include "gateway/session.h"

namespace whale::gateway {
namespace {

// A wrong guess costs a read or a round trip, because drafts ask for what they
// miss.
bool OnlyOverwrites(const Call& call, std::string_view key) {
  const std::string_view name = call.command().name;
  if (name != "set") {
    return name == "mset" || name == "setex" || name == "psetex" ||
           (name.ends_with("store") && key == call[1]);
  }
  return call.size() == 3 ||
         (call.size() == 5 && (call.Is(3, "ex") || call.Is(3, "px")));
}

}  // namespace

void KeyPlan::AddKeysOf(const Call& call, int database) {
  const uint32_t flags = call.command().flags;
  may_write |= (flags & kWrites) != 0;
  if ((flags & kNamesDatabase) != 0) {
    Add(StoredKey(database, call[1]), /*needs_value=*/true);
    Add(StoredKey(TargetDatabaseOf(call, database), call[2]),
        /*needs_value=*/true);
    return;
  }
  ForEachKeyOf(call, [&](std::string_view key) {
    if (is_one_group) Add(StoredKey(database, key), !OnlyOverwrites(call, key));
  });
}

void KeyPlan::Add(std::string key, bool needs_value) {
  is_one_group &= keys.empty() || placement.SameGroup(keys.begin()->first, key);
  keys.emplace(std::move(key), needs_value);
}

bool KeyPlan::IsOneGroupIn(const KeyPlacement& present) const {
  return present.shards == placement.shards ||
         std::ranges::all_of(keys, [&](const auto& key) {
           return present.SameGroup(keys.begin()->first, key.first);
         });
}

Step::Step(Call* owner, bool may_span_groups) : Step(owner, KeyPlan()) {
  spans_groups = may_span_groups;
  if (!spans_groups) plan.placement = call.session().database()->placement();
  plan.AddKeysOf(call, call.database());
}

Step::Step(Call* owner, KeyPlan keys)
    : call(*owner), plan(std::move(keys)), seed(owner->random().Next()) {}

void Step::Run(Draft& draft) {
  draft.Run(call.command(), call.arguments(), &call.reply());
  effects.calls.clear();  // the session has counted it
}

void Step::Conclude() {
  Call& owner = call;
  if (effects.stop == Stop::kNotAtomic && !spans_groups &&
      owner.command().across != nullptr) {
    owner.DropStep();
    return RunAcrossGroups(owner);
  }
  // Its attempt has counted the reply in the fetch budget.
  if (!plan.may_write &&
      !owner.session().replies().Hold(owner, owner.reply().text().size())) {
    owner.DropStep();
    return owner.Defer();
  }
  Record();
  owner.Finish();
}

void StepInParts::Conclude() {
  if (effects.stop != Stop::kNone) {
    const std::string& error = call.reply().text();
    return Fail(absl::InvalidArgumentError(error.substr(1, error.size() - 3)));
  }
  if (!continues) return Step::Conclude();
  Record();
  ++parts;
  call.OnProgress();
  call.session().database()->executor().Submit(*this);
}

void StepInParts::Fail(const absl::Status& status) {
  if (parts == 0) return Step::Fail(status);
  call.FinishWithError(absl::StrCat("UNCERTAIN ", std::string(progress()), " (",
                                    status.message(), ")"));
}

void Step::Record() const {
  if (effects.stop != Stop::kNone && effects.stop != Stop::kError) return;
  Session& session = call.session();
  Stats& stats = session.stats();
  stats.hits.Add(effects.hits);
  stats.misses.Add(effects.misses);
  for (const Effects::Calls& calls : effects.calls) {
    CommandStats& of_command = stats.commands[IndexOf(*calls.command)];
    of_command.calls.Add(calls.count);
    of_command.failed.Add(calls.failed);
  }
  for (const auto& [severity, text] : effects.log) {
    session.facts().log(severity, "a script logs", text);
  }
  for (const auto& [key, exists] : effects.seen) {
    if (exists) session.transaction().OnKeyFound(0, key);
  }
}

}  // namespace whale::gateway
