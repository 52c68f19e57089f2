// Lua scripts. Each runs atomically on keys of one group, unless it lists keys
// or only renews TTLs.
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "absl/time/clock.h"
#include "common/hash.h"
#include "gateway/call/arguments.h"
#include "gateway/call/command_step.h"
#include "gateway/exec/renewal.h"
#include "gateway/lua/interpreter.h"
#include "gateway/lua/script_scans.h"
#include "gateway/lua/shared_scripts.h"
#include "gateway/protocol/command.h"
#include "gateway/protocol/numbers.h"
#include "gateway/session/session.h"
#include "gateway/state/script_cache.h"

namespace whale::gateway {
namespace {

// EVAL SCRIPT NUMKEYS [KEY...] [ARGUMENT...]
constexpr int kFirstScriptKey = 3;

// Returns false, with the error as the reply, if the script does not compile.
// The gateway forgets such a script.
bool Compiles(Call& call, const Script& script, Draft& draft) {
  if (lua::Compile(script, draft, &call.reply())) return true;
  if (!draft.has_stopped()) call.facts().scripts.Remove(script.sha);
  return false;
}

void Evaluate(Call& call, const Script& script, Draft& draft) {
  if (!Compiles(call, script, draft)) return;
  const auto rest = call.arguments().subspan(kFirstScriptKey);
  const auto keys = static_cast<size_t>(LastKeyOf(call) + 1 - kFirstScriptKey);
  // SELECT in a script does not affect its caller.
  const int database = draft.effects().database;
  ScriptScans scans;
  draft.scans = &scans;
  lua::Run({.script = &script,
            .keys = rest.first(keys),
            .arguments = rest.subspan(keys),
            .may_write =
                (call.command().flags & kWrites) != 0 && !script.is_read_only},
           draft, &call.reply());
  draft.scans = nullptr;
  draft.effects().database = database;
}

// Redis would have run the script, so its program may not expect the error.
// Redisson and Symfony's RedisTagAwareAdapter only log it.
void WarnOfStoppedScript(Call& call, const Script& script) {
  constexpr int64_t kPauseSeconds = 60;
  auto& pauses = call.facts().script_warnings_pause_until_s;
  auto& pause_until_s = pauses[HashKey(script.sha) % pauses.size()];
  const int64_t now_s = absl::ToUnixSeconds(absl::Now());
  if (now_s < pause_until_s) return;
  pause_until_s = now_s + kPauseSeconds;
  const std::string& error = call.reply().text();
  call.facts().log(
      Severity::kWarning, "a script was refused",
      absl::StrCat(
          script.sha, ": ", error.substr(1, error.size() - 3),
          ". A library that ignores this error may lose its locks, or serve "
          "stale entries; see Locks and Caches in docs/redis.md"));
}

// EVAL and its relatives, and SCRIPT LOAD.
struct ScriptStep final : CommandStep {
  ScriptStep(Call* owner, std::shared_ptr<const Script> to_run)
      : CommandStep(owner), script(std::move(to_run)) {}

  void Run(Draft& draft) override {
    if (call.command().name == "script") {
      if (Compiles(call, *script, draft)) call.reply().Bulk(script->sha);
      return;
    }
    Evaluate(call, *script, draft);
    if (renewal == nullptr) return;
    // Redisson probes for a cluster with a script that only reads. But after a
    // conflict, the locks may just have been released.
    const DraftKeys::Changes changes = draft.changes();
    if (changes == DraftKeys::Changes::kOthers ||
        (changes == DraftKeys::Changes::kNone && losses == 0)) {
      draft.Fail(kSecondGroup, Stop::kNotAtomic);
    }
  }

  // Only a run can tell whether a script across groups is a renewal.
  bool MayBeRenewal() const {
    return effects.stop == Stop::kNotAtomic && !spans_groups &&
           plan.may_write && !IsInOneGroup();
  }

  void RunAsRenewal() {
    own_renewal = std::make_unique<Renewal>(&call);
    renewal = own_renewal.get();
    spans_groups = true;
    plan = {};
    losses = 0;
    AddKeysOf(call, call.database());
    call.owner().executor().Submit(*this);
  }

  bool has_renewed() const {
    return renewal != nullptr && renewal->has_written();
  }

  void Fail(const absl::Status& status) override {
    if (!has_renewed()) return CommandStep::Fail(status);
    call.FinishWithError(absl::StrCat(
        "UNCERTAIN only some keys have their new TTL (",
        absl::StripPrefix(status.message(), "nothing was written: "), ")"));
  }

  void Conclude() override {
    if (MayBeRenewal()) return RunAsRenewal();
    if (has_renewed() && effects.stop != Stop::kNone) {
      ++facts.refused_scripts;
      return Fail(absl::AbortedError(
          "the script was refused when it ran again after a conflict"));
    }
    // Later commands of the pipeline may have passed a call in a group's line.
    if (effects.stop == Stop::kListsKeys && !spans_groups &&
        call.state().line <= Lines::kCommonLine) {
      if (!call.AdmitCrossGroup()) {
        ++facts.refused_scripts;
        call.reply().Error(kAllKeysRefused);
        WarnOfStoppedScript(call, *script);
        return call.Finish();
      }
      lists = std::make_unique<KeyLists>();
      spans_groups = true;
      return call.session().database()->executor().Submit(*this);
    }
    Record();
    if (effects.stop != Stop::kNone && call.reply().is_error()) {
      ++facts.refused_scripts;
      WarnOfStoppedScript(call, *script);
    }
    if (call.command().name == "script" && !call.reply().is_error() &&
        call.facts().shares_scripts) {
      return StoreScript(call, call[2], [this] { call.Finish(); });
    }
    call.Finish();
  }

  std::shared_ptr<const Script> script;
  std::unique_ptr<Renewal> own_renewal;
};

// Returns false, with the call finished, if NUMKEYS is wrong.
bool HasKeyCount(Call& call) {
  const std::optional<int64_t> count = ParseInteger(call[2]);
  if (!count) {
    call.FinishWithError(kNotAnInteger);
  } else if (*count < 0) {
    call.FinishWithError("ERR Number of keys can't be negative");
  } else if (static_cast<uint64_t>(*count) > call.size() - kFirstScriptKey) {
    call.FinishWithError(
        "ERR Number of keys can't be greater than number of args");
  } else {
    return true;
  }
  return false;
}

void StartScript(Call& call, std::shared_ptr<const Script> script) {
  if (call.draft() != nullptr) return Evaluate(call, *script, *call.draft());
  call.session().database()->executor().Start(
      std::make_unique<ScriptStep>(&call, std::move(script)));
}

// Returns null, with the call finished, if the text cannot be a script.
std::shared_ptr<const Script> ScriptOf(Call& call, std::string_view text) {
  absl::StatusOr<Script> script = ParseScript(text);
  if (script.ok()) return std::make_shared<const Script>(*std::move(script));
  call.FinishWithError(script.status());
  return nullptr;
}

void RunEval(Call& call) {
  if (!HasKeyCount(call)) return;
  std::shared_ptr<const Script> script = ScriptOf(call, call[1]);
  if (script == nullptr) return;
  // EVALSHA may follow in the pipeline. If there is no space, EVAL still works.
  call.facts().scripts.Add(script, /*is_loaded=*/false);
  StartScript(call, std::move(script));
}

void StartIfKnown(Call& call, std::shared_ptr<const Script> script) {
  if (script == nullptr) {
    return call.FinishWithError(
        "NOSCRIPT No matching script. Please use EVAL.");
  }
  StartScript(call, std::move(script));
}

void RunEvalSha(Call& call) {
  if (!HasKeyCount(call)) return;
  auto script = call.facts().scripts.Find(call[1]);
  // EXEC has fetched the scripts of its draft, and a run has only known ones.
  if (script != nullptr || call.draft() != nullptr ||
      !call.facts().shares_scripts) {
    return StartIfKnown(call, std::move(script));
  }
  call.KeepArguments();
  FetchScripts(call, call.arguments().subspan(1, 1), [&call] {
    StartIfKnown(call, call.facts().scripts.Find(call[1]));
  });
}

void RunScriptLoad(Call& call) {
  std::shared_ptr<const Script> script = ScriptOf(call, call[2]);
  if (script == nullptr) return;
  if (!call.facts().scripts.Add(script, /*is_loaded=*/true)) {
    return call.FinishWithError(
        "ERR the gateway holds 10000 scripts or 64 MiB of them already; pass "
        "values as arguments, and use SCRIPT FLUSH");
  }
  StartScript(call, std::move(script));
}

bool IsFlush(const Call& call) {
  return call.Is(1, "flush") &&
         (call.size() == 2 ||
          (call.size() == 3 && (call.Is(2, "sync") || call.Is(2, "async"))));
}

void RunScriptExists(Call& call) {
  const auto finish = [&call] {
    call.reply().Array(call.size() - 2);
    for (const std::string_view sha : call.arguments().subspan(2)) {
      call.reply().Integer(call.facts().scripts.Find(sha) != nullptr ? 1 : 0);
    }
    call.Finish();
  };
  if (!call.facts().shares_scripts) return finish();
  call.KeepArguments();
  FetchScripts(call, call.arguments().subspan(2), finish);
}

void RunScriptFlush(Call& call) {
  const auto finish = [&call] {
    call.facts().scripts.Clear();
    call.reply().Ok();
    call.Finish();
  };
  call.facts().shares_scripts ? DeleteStoredScripts(call, finish) : finish();
}

void RunScriptCommand(Call& call) {
  if (call.Is(1, "load") && call.size() == 3) return RunScriptLoad(call);
  if (call.Is(1, "exists") && call.size() > 2) return RunScriptExists(call);
  if (IsFlush(call)) return RunScriptFlush(call);
  if (call.Is(1, "kill") && call.size() == 2) {
    call.reply().Error(
        "NOTBUSY No script blocks the gateway; each ends at its time limit.");
  } else {
    call.reply().Error(
        "ERR only SCRIPT LOAD SCRIPT, EXISTS SHA..., FLUSH [SYNC | ASYNC] and "
        "KILL exist here");
  }
  call.Finish();
}

// There are no functions, so they can be deleted and listed.
void RunFunction(Call& call) {
  if (IsFlush(call)) {
    call.reply().Ok();
  } else if (call.Is(1, "list")) {
    call.reply().Array(0);
  } else {
    return call.FinishWithError("ERR Whale has no functions");
  }
  call.Finish();
}

constexpr Command kScripts[] = {
    {"eval", -3, kWrites | kScript | kCountsKeys,
     CountedKeysFrom(kFirstScriptKey), "scripting",
     "Runs a Lua script on keys of one group", &RunEval},
    {"evalsha", -3, kWrites | kScript | kCountsKeys,
     CountedKeysFrom(kFirstScriptKey), "scripting",
     "Runs a script by its SHA-1", &RunEvalSha},
    {"eval_ro", -3, kReads | kScript | kCountsKeys,
     CountedKeysFrom(kFirstScriptKey), "scripting",
     "Runs a Lua script that only reads", &RunEval},
    {"evalsha_ro", -3, kReads | kScript | kCountsKeys,
     CountedKeysFrom(kFirstScriptKey), "scripting",
     "Runs a script that only reads by its SHA-1", &RunEvalSha},
    {"script", -2, kReads | kExclusive, kNoKeys, "scripting",
     "Loads a script, or tells which ones are known", &RunScriptCommand},
    {"function", -2, kReads, kNoKeys, "scripting", "There are no functions",
     &RunFunction},
};

}  // namespace

std::span<const Command> ScriptCommands() { return kScripts; }

}  // namespace whale::gateway
