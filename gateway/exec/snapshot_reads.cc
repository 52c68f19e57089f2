#include "gateway/exec/snapshot_reads.h"

#include <memory>
#include <optional>

#include "common/units.h"
#include "gateway/exec/dispatch.h"
#include "gateway/protocol/command.h"
#include "gateway/store/snapshot_values.h"
#include "proto/snapshot.h"

namespace whale::gateway {
namespace {

// Takes the entries of the call's keys. Returns false if they are malformed.
bool ReplyFromSnapshot(Call& call, std::string_view* bytes) {
  const uint32_t flags = call.command().flags;
  const bool counts = (flags & kOnHeads) != 0;
  const bool is_get = (flags & kOnString) != 0;
  Reply& reply = call.reply();
  if (!counts && !is_get) reply.Array(call.size() - 1);
  int64_t hits = 0;
  for (size_t i = 1; i < call.size(); ++i) {
    std::optional<client::ValueView> found;
    if (!client::TakeSnapshotEntry(bytes, &found)) return false;
    call.CountLookup(found.has_value());
    if (counts) {
      hits += found ? 1 : 0;
    } else if (found && !found->typed) {
      reply.Bulk(found->value);
    } else if (found && is_get) {
      reply.Error(kWrongType);
    } else {
      reply.Null();
    }
  }
  if (counts) reply.Integer(hits);
  return true;
}

}  // namespace

bool SnapshotReads::TryAlone(Call& call) {
  if (!call.owner().keyspace().cluster().has_version22()) return false;
  call.KeepArguments();
  const auto reads = std::make_shared<SnapshotReads>(&call);
  if (!reads->Add(call)) return false;
  reads->Send(/*give_back=*/nullptr);
  return true;
}

bool SnapshotReads::AddToRequest(Call& next) {
  const size_t bytes_before = names_.size();
  const bool wants_head = (next.command().flags & kOnHeads) != 0;
  if (names_.empty()) names_.reserve(512);
  for (const std::string_view key : next.arguments().subspan(1))
    wire::AppendName(Stored(next, key), wants_head, &names_);
  name_count_ += next.size() - 1;
  if (name_count_ <= wire::kMaxSnapshotNames && names_.size() <= kMaxValueBytes)
    return true;
  names_.resize(bytes_before);
  return false;
}

// Long replies come one at a time, so that a client which does not read them
// stops the later calls.
void SnapshotReads::SendRequest() {
  ReadSnapshotValues(
      &cluster_, names_,
      size() == 1 ? wire::kMaxSnapshotValueBytes
                  : calls_.front()->facts().max_reply_bytes,
      [this](uint64_t bytes) { return Admit(bytes); },
      [this, self = shared_from_this()](
          const absl::StatusOr<client::SnapshotPart>& values) {
        if (values.ok()) return OnValues(values->bytes);
        give_back_ != nullptr ? OnRefused(values.status())
                              : OnErrorAlone(values.status());
      });
  std::string().swap(names_);
}

// The first call holds the memory of all.
bool SnapshotReads::Admit(uint64_t bytes) {
  Call& first = *calls_.front();
  if (bytes == 0) first.OnProgress();
  return first.Hold(bytes);
}

void SnapshotReads::OnValues(std::string_view bytes) {
  for (Call* const call : calls_) {
    if (!ReplyFromSnapshot(*call, &bytes)) {
      call->reply().Error("ERR a server has sent a malformed snapshot");
      bytes = {};
    }
  }
  calls_.front()->owner().FinishAll(calls_);
}

void SnapshotReads::OnErrorAlone(const absl::Status& status) {
  Call& call = *calls_.front();
  const auto start_again = [&call] {
    if (TryAlone(call)) return;
    // An attempt would wait for the memory that the call has.
    call.memory().Release();
    RunAtomically(call);
  };
  if (absl::IsCancelled(status) && !call.memory().is_refused())
    return call.Defer();
  call.owner().Drop(call);
  if (call.memory().is_refused()) {
    call.memory().Wait(
        call.Age(), [&call, start_again](const absl::Status& waited) {
          waited.ok() ? start_again() : call.FinishWithError(waited);
        });
  } else if (absl::IsAborted(status)) {
    start_again();
  } else if (absl::IsFailedPrecondition(status) || absl::IsOutOfRange(status)) {
    // A draft words the error, or leaves the keys to the form across groups.
    call.memory().Release();
    RunAtomically(call);
  } else {
    call.FinishWithError(status);
  }
}

}  // namespace whale::gateway
