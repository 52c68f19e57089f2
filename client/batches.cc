// Sending batches. They are retried like other writes, or like reads if they
// only have conditions.
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/batch_request.h"
#include "client/core_impl.h"
#include "common/hash.h"
#include "common/status_macros.h"
#include "common/version.h"

namespace whale::client {

void Core::Impl::SubmitBatch(const BatchRequest& batch, bool full_durability,
                             int64_t timeout_ns, Done&& done) {
  PendingOperation* pending = NewOperation();
  pending->type = wire::RequestType::kBatch;
  pending->is_write = !batch.offsets().empty();
  if (full_durability) pending->flags = wire::kFullDurability;
  pending->timeout_ns = timeout_ns;
  pending->done = std::move(done);
  ++in_flight_;
  StartDeadline(pending, DeadlineAfter(timeout_ns));
  absl::Status limits = batch.status();
  if (!limits.ok() || batch.bytes().empty()) {
    Finish(pending, std::move(limits));
    return;
  }
  if (batch.bytes().size() > buffer_.capacity_bytes()) {
    Finish(pending, absl::InvalidArgumentError(absl::StrCat(
                        "the batch has ", batch.bytes().size(),
                        " bytes and this client's buffer only ",
                        buffer_.capacity_bytes(), "; raise buffer_bytes")));
    return;
  }
  pending->Keep({}, {}, batch.bytes());
  pending->value_bytes = static_cast<uint32_t>(batch.bytes().size());
  if (has_map_) {
    ToShard(pending);
  } else {
    Place(pending);
  }
}

absl::Status Core::Impl::RequireVersion12(const char* feature) {
  if (map_.cluster_version() >= kVersion12) return absl::OkStatus();
  WantMap();  // it may have been raised
  return absl::UnimplementedError(
      absl::StrCat(feature, " need cluster version ", kVersion12,
                   ", and the cluster has version ", map_.cluster_version(),
                   ": upgrade it, and run `whale admin raise-version`"));
}

absl::StatusOr<Shard*> Core::Impl::ShardOfKeys(
    const PendingOperation& operation) {
  std::string_view key = operation.key;
  if (operation.type == wire::RequestType::kBatch) {
    WHALE_RETURN_IF_ERROR(
        CheckKeysOfBatch(buffer_waits_.ValueOf(operation), placement_, &key));
  }
  return shards_[placement_.ShardOf(key, HashKey(key)).value()].get();
}

void Core::Impl::RouteBatch(PendingOperation* operation) {
  absl::Status version = RequireVersion12("transactions");
  if (!version.ok()) return Finish(operation, std::move(version));
  const absl::StatusOr<Shard*> shard = ShardOfKeys(*operation);
  if (!shard.ok()) return Finish(operation, shard.status());
  operation->shard = *shard;
  Place(operation);
}

}  // namespace whale::client
