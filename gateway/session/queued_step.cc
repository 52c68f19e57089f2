#include "gateway/session/queued_step.h"

#include <string_view>

#include "common/check.h"
#include "gateway/exec/executor.h"

namespace whale::gateway {

bool QueuedStep::IsGetDel() const {
  if (commands.size() != 2 || plan.keys.size() != 1 || !watched.empty())
    return false;
  const std::string_view second = commands[1]->command().name;
  return commands[0]->command().name == "get" &&
         (second == "del" || second == "unlink");
}

void QueuedStep::Start() {
  WHALE_CHECK(call.step() == this);
  call.owner().CountAsLargeWrite(call);
  if (!IsGetDel() || call.IsOverdue())
    return call.owner().executor().Begin(*this);
  const RequestScope scope = call.Requests();
  call.owner().keyspace().cluster().Write(
      {.type = MutationType::kDelete,
       .key = plan.keys.begin()->first,
       .options = {.return_old = true}},
      [this](const absl::StatusOr<WriteResult>& result) { OnGetDel(result); });
}

void QueuedStep::OnGetDel(const absl::StatusOr<WriteResult>& result) {
  const absl::Status& status = result.status();
  // DEL also takes a hash or a long value. It needs no space for the old one,
  // and no right to write if the key is absent.
  if (!status.ok() && !absl::IsNotFound(status)) {
    const bool needs_read =
        DependsOnKey(status) ||
        ((absl::IsPermissionDenied(status) ||
          absl::IsResourceExhausted(status)) &&
         WriteOutcomeOf(status) == WriteOutcome::kNotApplied);
    return needs_read ? call.owner().executor().Begin(*this) : Fail(status);
  }
  effects.Reset(call.database());
  ++(status.ok() ? effects.hits : effects.misses);
  for (const Call* command : commands)
    effects.calls.push_back({&command->command(), 1});
  Reply& reply = call.reply();
  BeginReply();
  status.ok() ? reply.Bulk(result->old_value.value_or("")) : reply.Null();
  reply_ends = {reply.text().size()};
  reply.Integer(status.ok() ? 1 : 0);
  reply_ends.push_back(reply.text().size());
  Conclude();
}

void QueuedStep::Run(Draft& draft) {
  Reply& reply = call.reply();
  BeginReply();
  reply_ends.clear();
  Reply element;
  for (const Call* command : commands) {
    // On the side thread, only scripts have a time limit.
    if (draft.is_quick() && !draft.CheckTime()) return;
    element.Start(reply.protocol_version());
    RunOnDraft(draft, command->command(), command->arguments(), &element);
    reply.Append(element);
    reply_ends.push_back(reply.text().size());
    if (!draft.CheckReply(reply)) return;
  }
}

}  // namespace whale::gateway
