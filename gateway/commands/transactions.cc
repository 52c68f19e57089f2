// MULTI queues commands, and EXEC runs them. Within a group of keys they take
// effect in one step. Otherwise they run one after the other, and other clients
// may see what the first ones did before the last one is done.
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "gateway/atomic_work.h"
#include "gateway/command.h"
#include "gateway/database_keys.h"
#include "gateway/key_plan.h"
#include "gateway/session.h"
#include "gateway/snapshot.h"

namespace whale::gateway {
namespace {

void RunMulti(Call& call) {
  Transaction& transaction = call.session().transaction();
  if (transaction.is_queuing()) {
    call.FinishWithError("ERR MULTI calls can not be nested");
    return;
  }
  transaction.Begin();
  call.reply().Ok();
  call.Finish();
}

// ------------------------------------------------------------------------ EXEC

// Returns true if no draft can run the command in this database.
bool NeedsReplay(Call& exec, const Call& queued, int* database) {
  if (queued.command().name != "select") {
    return (queued.command().flags & kExclusive) != 0;
  }
  const std::optional<int> selected = ParseDatabase(queued[1]);
  *database = selected.value_or(*database);
  // Only a replay keeps later commands out of the former database.
  return !selected ||
         (*database != 0 && !exec.session().database()->has_numbered());
}

// Sets `why_spoilt` to the error of a watched transaction that is not atomic.
KeyPlan PlanOf(Call& exec, std::string_view* why_spoilt) {
  const Transaction& transaction = exec.session().transaction();
  const Database& cluster = *exec.session().database();
  KeyPlan plan(cluster.placement());
  *why_spoilt = SecondGroupError(cluster.has_numbered());
  int database = exec.database();
  for (const auto& queued : transaction.queue()) {
    if (NeedsReplay(exec, *queued, &database)) {
      plan.Spoil();
      *why_spoilt = kAllKeysInDraft;
    }
    plan.AddKeysOf(*queued, database);
  }
  for (const Condition& watched : transaction.watched()) {
    plan.Add(watched.key, /*needs_value=*/false);
  }
  return plan;
}

// The replies of the commands follow, and complete that of EXEC.
void StartReplay(Call& exec, bool is_admitted) {
  Transaction& transaction = exec.session().transaction();
  exec.reply().Start(exec.reply().protocol_version());
  exec.reply().Array(transaction.queue().size());
  transaction.Execute(is_admitted);
}

class AtomicExec final : public AtomicWork {
 public:
  AtomicExec(Call* call, KeyPlan plan)
      : AtomicWork(call, std::move(plan),
                   call->session().transaction().watched()),
        transaction_(call->session().transaction()) {}
  ~AtomicExec() override { transaction_.Discard(); }

 private:
  void Run(Draft& draft) override {
    Reply& reply = call_.reply();
    if (transaction_.has_appeared()) return reply.NullArray();
    reply.Array(transaction_.queue().size());
    Reply element;
    for (const auto& queued : transaction_.queue()) {
      // On the side thread, only scripts have a time limit.
      if (draft.options().is_quick && !draft.CheckTime()) return;
      element.Start(reply.protocol_version());
      draft.Run(queued->command(), queued->arguments(), &element);
      reply.Append(element);
      if (!draft.CheckReply(reply)) return;
    }
  }

  bool Conclude(Draft::Stop stop, const DraftEffects& effects) override {
    Session& session = call_.session();
    if (stop == Draft::Stop::kNone && effects.database != call_.database()) {
      session.Select(effects.database);
    }
    if ((stop == Draft::Stop::kNotAtomic || stop == Draft::Stop::kListsKeys) &&
        transaction_.watched().empty() &&
        session.facts().AdmitCrossGroup("exec")) {
      StartReplay(call_, /*is_admitted=*/true);
    }
    return true;
  }

  Transaction& transaction_;
};

void RunExec(Call& call) {
  Transaction& transaction = call.session().transaction();
  if (!transaction.is_queuing()) {
    call.FinishWithError("ERR EXEC without MULTI");
    return;
  }
  std::string_view why_spoilt;
  KeyPlan plan = PlanOf(call, &why_spoilt);
  const bool is_watched = !transaction.watched().empty();
  std::string_view error = transaction.WhyAborted();
  if (error.empty() && !plan.is_one_group()) {
    if (is_watched) {
      error = why_spoilt;
    } else if (!call.session().facts().AdmitCrossGroup("exec")) {
      error = kCrossGroupRefused;
    }
  }
  if (!error.empty()) {
    transaction.Discard();
    return call.FinishWithError(error);
  }
  // A single command is atomic by itself, and often needs no read.
  if (plan.is_one_group() && (is_watched || transaction.queue().size() > 1)) {
    transaction.EndQueuing();
    return AtomicWork::Start(
        std::make_unique<AtomicExec>(&call, std::move(plan)));
  }
  StartReplay(call, /*is_admitted=*/!plan.is_one_group());
  call.Finish();
}

void RunDiscard(Call& call) {
  Transaction& transaction = call.session().transaction();
  if (!transaction.is_queuing()) {
    call.FinishWithError("ERR DISCARD without MULTI");
    return;
  }
  transaction.Discard();
  call.reply().Ok();
  call.Finish();
}

// ----------------------------------------------------------------------- WATCH

// Returns the stored keys that are not watched yet, as far as EXEC can run.
std::vector<std::string> NewWatchedKeys(Call& call) {
  Transaction& transaction = call.session().transaction();
  const Database& cluster = *call.session().database();
  const KeyPlacement placement = cluster.placement();
  const std::vector<Condition>& watched = transaction.watched();
  const std::string group =
      watched.empty() ? StoredKey(call.database(), call[1]) : watched[0].key;
  std::vector<std::string> keys;
  for (const std::string_view name : call.arguments().subspan(1)) {
    std::string key = StoredKey(call.database(), name);
    if (transaction.Watches(key)) continue;
    if (!placement.SameGroup(group, key)) {
      transaction.SpoilWatch(SecondGroupError(cluster.has_numbered()));
    } else if (watched.size() + keys.size() == kMaxBatchEntries) {
      transaction.SpoilWatch(kOverBatchLimits);
    } else {
      keys.push_back(std::move(key));
    }
  }
  return keys;
}

void RunWatch(Call& call) {
  Transaction& transaction = call.session().transaction();
  if (transaction.is_queuing()) {
    return call.FinishWithError("ERR WATCH inside MULTI is not allowed");
  }
  Database& database = *call.session().database();
  ObserveKeys(
      &database.cluster(), NewWatchedKeys(call),
      [&transaction, &database](Observation observation) {
        transaction.Watch(std::move(observation.unchanged));
        if (!observation.found && !database.has_numbered()) {
          transaction.WatchForAppearance();
        }
        return true;
      },
      [&call](const absl::Status& status) {
        if (!status.ok()) return call.FinishWithError(status);
        call.reply().Ok();
        call.Finish();
      });
}

void RunUnwatch(Call& call) {
  if (call.draft() == nullptr) call.session().transaction().Unwatch();
  call.reply().Ok();
  call.Finish();
}

constexpr Command kTransactions[] = {
    {"multi", 1, kAtOnce, 0, 0, 0, "transactions", "Starts to queue commands",
     &RunMulti},
    {"exec", 1, kAtOnce | kExclusive, 0, 0, 0, "transactions",
     "Runs the queued commands", &RunExec},
    {"discard", 1, kAtOnce, 0, 0, 0, "transactions",
     "Forgets the queued commands", &RunDiscard},
    // Exclusive, so that no later read of the pipeline overtakes it.
    {"watch", -2, kReads | kAtOnce | kExclusive, 1, -1, 1, "transactions",
     "Lets the next EXEC run only if keys have not changed", &RunWatch},
    {"unwatch", 1, 0, 0, 0, 0, "transactions", "Forgets the watched keys",
     &RunUnwatch},
};

}  // namespace

std::span<const Command> TransactionCommands() { return kTransactions; }

}  // namespace whale::gateway
