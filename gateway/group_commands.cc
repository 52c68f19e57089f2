#include "gateway/group_commands.h"

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "gateway/atomic_work.h"
#include "gateway/command.h"
#include "gateway/database_keys.h"
#include "gateway/key_plan.h"
#include "gateway/session.h"
#include "gateway/snapshot.h"

namespace whale::gateway {
namespace {

void RunKeyByKey(Call& call) {
  if (call.session().AdmitCrossGroup(call)) return call.command().run(call);
  call.FinishWithError(kCrossGroupRefused);
}

class GroupCommand final : public CommandWork {
 public:
  using CommandWork::CommandWork;

 private:
  bool Conclude(Draft::Stop stop, const DraftEffects&) override {
    if (stop != Draft::Stop::kNotAtomic) return true;
    Call& call = call_;
    call.DropWork();  // destroys this
    RunKeyByKey(call);
    return false;
  }
};

// MSET needs no draft, because it reads nothing.
void SetInBatch(Call& call) {
  Batch batch;
  batch.mutations.reserve(call.size() / 2);
  absl::flat_hash_set<std::string_view> seen(call.size() / 2);
  const KeyPlacement placement = call.session().database()->placement();
  const std::string first = StoredKey(call.database(), call[1]);
  std::string key;
  for (size_t i = call.size() - 1; i > 1; i -= 2) {
    if (!seen.insert(call[i - 1]).second) continue;
    key.assign(DatabasePrefix(call.database())).append(call[i - 1]);
    if (!placement.SameGroup(first, key)) return RunKeyByKey(call);
    batch.Add({.key = key, .value = call[i]});
  }
  if (!FitsInBatch(batch)) return RunKeyByKey(call);
  call.session().database()->cluster().Commit(
      batch, [&call](const absl::Status& status, std::optional<size_t>) {
        if (!status.ok()) return call.FinishWithError(status);
        call.reply().Ok();
        call.Finish();
      });
}

}  // namespace

void RunOnSeveralKeys(Call& call) {
  const Database& database = *call.session().database();
  const bool may_be_one_key = (call.command().flags & kNamesDatabase) != 0;
  if (!may_be_one_key && !database.has_groups()) return RunKeyByKey(call);
  if (call.command().name == "mset" && call.size() % 2 == 1) {
    return SetInBatch(call);
  }
  KeyPlan plan(database.placement());
  plan.AddKeysOf(call, call.database());
  if (!plan.is_one_group()) return RunKeyByKey(call);
  AtomicWork::Start(std::make_unique<GroupCommand>(&call, std::move(plan)));
}

}  // namespace whale::gateway
