#include "client/sdk/multi_write.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/sdk/conversions.h"
#include "client/sdk/internals.h"
#include "client/sdk/sdk_impl.h"
#include "client/shared/sharing.h"
#include "common/printable.h"
#include "whale/shared_client.h"

namespace whale {
namespace client {

MultiWriteCall::MultiWriteCall(std::span<const Mutation> mutations)
    : mutations_(mutations),
      refusal_(Check()),
      results_(mutations.size(),
               refusal_.ok() ? absl::UnknownError("") : refusal_) {}

absl::Status MultiWriteCall::Check() const {
  for (const Mutation& mutation : mutations_) {
    const char* const wrong =
        mutation.pieces.empty()
            ? ContradictionIn(mutation)
            : "MultiWrite takes no pieces; use PutPieces or its Async form";
    if (wrong != nullptr) {
      return absl::InvalidArgumentError(absl::StrCat(
          "the write of ", QuotedInput(mutation.key), ": ", wrong));
    }
  }
  return CheckWrites(*this);
}

void MultiWriteCall::Start(Client* client, Done done) {
  if (!refusal_.ok()) {
    done({});
    return;
  }
  auto& impl = ClientInternals::ImplOf(*client);
  bulk_.Start(&impl.current_core(), impl.timeout_ns(), Caller{},
              std::move(done));
}

void MultiWriteCall::Abandon(const absl::Status& why) {
  if (refusal_.ok()) bulk_.Abandon(why);
}

MultiWriteResult MultiWriteCall::TakeResult() {
  return {.status = refusal_.ok() ? bulk_.status() : refusal_,
          .results = std::move(results_)};
}

Operation MultiWriteCall::At(size_t index) const {
  const Mutation& mutation = mutations_[index];
  Operation write = MakeWrite(mutation);
  const std::optional<absl::Duration>& own = mutation.options.timeout;
  write.timeout_ns = own ? std::max<int64_t>(absl::ToInt64Nanoseconds(*own), 0)
                         : kClientTimeout;
  return write;
}

void MultiWriteCall::OnResult(size_t index, OperationResult&& result) {
  results_[index] = ToWriteResult(std::move(result));
}

}  // namespace client

MultiWriteResult Client::MultiWrite(std::span<const Mutation> mutations) {
  client::MultiWriteCall call(mutations);
  impl_->Await([&](Impl::Done&& done) { call.Start(this, std::move(done)); });
  return call.TakeResult();
}

MultiWriteResult SharedClient::MultiWrite(std::span<const Mutation> mutations) {
  client::MultiWriteCall call(mutations);
  const auto start = [&call](Client* client, auto done) {
    call.Start(client, ClientInternals::ImplOf(*client).Later(
                           [done](const client::OperationResult&) {
                             done(absl::OkStatus());
                           }));
  };
  const auto waited = sharing_->Await<absl::Status>(start);
  if (!waited.ok()) call.Abandon(waited);
  return call.TakeResult();
}

}  // namespace whale
