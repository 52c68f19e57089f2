#include "gateway/exec/plain_calls.h"

#include "common/check.h"
#include "common/inline.h"
#include "gateway/call/arguments.h"
#include "gateway/protocol/command.h"

namespace whale::gateway {

WHALE_INLINE bool PlainCalls::Add(Call& next) {
  WHALE_DCHECK((next.command().flags & kPlain) != 0 &&
               next.has_kept_arguments());
  bool fits =
      calls_.empty() ||
      calls_.front()->state().waits_since_ns == next.state().waits_since_ns ||
      HaveSimilarDeadlines(*calls_.front(), next);
  if (placement_.shards > 1) {
    ForEachKeyOf(next, [&](std::string_view key) {
      if (!fits) return;
      const std::string_view stored = Stored(next, key);
      if (group_.empty()) group_ = stored;
      fits = placement_.SameGroup(group_, stored);
    });
  }
  if (!fits || !AddToRequest(next)) return false;
  if (calls_.empty()) calls_.reserve(32);
  calls_.push_back(&next);
  return true;
}

void PlainCalls::Send(GiveBack give_back) {
  WHALE_CHECK(!calls_.empty());
  give_back_ = std::move(give_back);
  for (Call* const call : calls_) CountRun(*call);
  const RequestScope scope = calls_.front()->Requests();
  SendRequest();
}

void PlainCalls::OnRefused(const absl::Status& status) {
  if (!absl::IsUnavailable(status)) return give_back_(calls_, /*max_calls=*/1);
  if (size() > 1) give_back_(std::span(calls_).subspan(1), size() / 2);
  calls_.front()->FinishWithError(status);
}

}  // namespace whale::gateway
