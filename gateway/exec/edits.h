// Commands on a hash or set that the primary carries out, with one request.
//
// They wait in their key's queue like other direct writes, and neighbours share
// a request. If the primary refuses that, their functions run on a draft, which
// words the error for the one that has caused it.
//
// They also run on a draft if they are queued behind a script or another
// command that fetches the same key, and the two are merged into one write.
//
// Thread-safety: as the call.
#ifndef WHALE_GATEWAY_EXEC_EDITS_H_
#define WHALE_GATEWAY_EXEC_EDITS_H_

#include <cstddef>
#include <span>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "gateway/call/call.h"
#include "gateway/exec/key_queues.h"
#include "proto/element_requests.h"

namespace whale::gateway {

// The command's arguments after its key are the edit's names and values.
struct EditForm {
  CollectionType type;
  wire::Edit edit;
  ReplyForm reply = &ReplyNumber;
};

// Returns false, and does nothing, if the call needs a draft.
// REQUIRES: its command has an EditForm.
bool TryEdit(Call& call);

// Returns true if the first call has lost on a draft that should be repeated.
bool RepeatsDraft(std::span<const KeyQueue::Waiter> waiters);
// How many of the first ones share a request. REQUIRES: the first is an edit.
ptrdiff_t CountEdits(std::span<const KeyQueue::Waiter> waiters);
std::string EncodeEdits(std::span<const KeyQueue::Waiter> sent);
// Returns true if nothing was written, and a draft may succeed or tell why not.
bool NeedsDraft(const absl::Status& status);
// Writes the replies, or returns the error of all. Finishes no call.
absl::Status ReplyToEdits(std::span<const KeyQueue::Waiter> sent,
                          const absl::StatusOr<std::string>& result);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_EXEC_EDITS_H_
