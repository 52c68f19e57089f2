// whale::Client on top of client::Core. sdk_impl.h names its other files.
#include <memory>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "client/base/batch_request.h"
#include "client/sdk/conversions.h"
#include "client/sdk/internals.h"
#include "client/sdk/sdk_connect.h"
#include "client/sdk/sdk_impl.h"
#include "client/shared/no_cancel.h"
#include "common/placement.h"
#include "common/status_macros.h"
#include "proto/shard_counts.h"
#include "whale/client.h"

namespace whale {
namespace {

using client::MakeGet;
using client::OperationResult;

client::Operation MakeWaitReplicated(absl::Duration timeout) {
  client::Operation operation;
  operation.type = client::OperationType::kWaitReplicated;
  operation.timeout_ns = absl::ToInt64Nanoseconds(timeout);
  return operation;
}

struct MultiGetSink final : client::ReadSink {
  explicit MultiGetSink(size_t keys) : results(keys), left(keys) {}

  void OnValue(uint32_t index, const client::ValueView& found) override {
    OperationResult result;
    client::TakeValue(found, &result);
    results[index] = client::ToReadResult(std::move(result));
    --left;
  }
  void OnNoValue(uint32_t index, const absl::Status& status) override {
    results[index] = status;
    --left;
  }

  std::vector<absl::StatusOr<ReadResult>> results;
  size_t left;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Client>> Client::Connect(
    const ClientOptions& options) {
  return ClientInternals::Connect(options, nullptr);
}

absl::StatusOr<std::unique_ptr<Client>> ClientInternals::Connect(
    ClientOptions options, std::shared_ptr<control::TokenSource> token_source) {
  options.coordinators = client::SplitAtCommas(options.coordinators);
  const client::NoCancel no_cancel;
  WHALE_RETURN_IF_ERROR(client::GrpcUse::Prepare());
  const client::GrpcUse grpc;
  WHALE_ASSIGN_OR_RETURN(
      client::Connected connected,
      client::ConnectToCluster(options, std::move(token_source)));
  return std::unique_ptr<Client>(new Client(
      std::make_unique<Client::Impl>(options, std::move(connected))));
}

Client::Client(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Client::~Client() {
  const client::NoCancel no_cancel;
  // A forked child would close connections that its parent still uses, and wait
  // for threads that only the parent has.
  if (client::HasInheritedClients()) std::ignore = impl_.release();
  impl_.reset();
}

absl::StatusOr<HeadResult> Client::Head(std::string_view key,
                                        const ReadOptions& options) {
  return client::ToHeadResult(impl_->Await([&](Impl::Done&& done) {
    impl_->core().Head(key, impl_->GetOptionsOf(options), std::move(done));
  }));
}

void Client::HeadAsync(std::string_view key, const ReadOptions& options,
                       HeadDone done) {
  ClientInternals::Head(
      *this, key, options,
      [done = std::move(done)](const OperationResult& result) mutable {
        done(client::ToHeadResult(result));
      });
}

absl::StatusOr<ReadResult> Client::Get(std::string_view key,
                                       const ReadOptions& options) {
  return client::ToReadResult(
      impl_->Run(MakeGet(key, options), options.timeout));
}

void Client::GetAsync(std::string_view key, const ReadOptions& options,
                      ReadDone done) {
  impl_->GetAsync(key, options, std::move(done));
}

absl::StatusOr<std::vector<absl::StatusOr<ReadResult>>> Client::MultiGet(
    std::span<const std::string_view> keys, const ReadOptions& options) {
  MultiGetSink sink(keys.size());
  const client::Core::GetOptions get = impl_->GetOptionsOf(options);
  for (size_t i = 0; i < keys.size(); ++i) {
    impl_->core().Get(keys[i], get, &sink, static_cast<uint32_t>(i));
  }
  impl_->StepUntil([&sink] { return sink.left == 0; }, INT64_MAX);
  return std::move(sink.results);
}

absl::StatusOr<Observation> Client::Observe(std::string_view key,
                                            const ReadOptions& options) {
  return client::ToObservation(
      std::string(key), impl_->Run(MakeGet(key, options), options.timeout));
}

void Client::ObserveAsync(std::string_view key, const ReadOptions& options,
                          ObserveDone done) {
  impl_->Submit(
      MakeGet(key, options), options.timeout,
      impl_->Later([owned = std::string(key),
                    done = std::move(done)](OperationResult&& result) mutable {
        done(client::ToObservation(std::move(owned), std::move(result)));
      }));
}

absl::StatusOr<BatchResult> Client::Commit(const Batch& batch) {
  const client::BatchRequest request = client::MakeBatch(batch);
  return client::ToBatchResult(
      request.offsets(), impl_->Await([&](Impl::Done&& done) {
        impl_->current_core().SubmitBatch(
            request, batch.durability == Durability::kReplicated,
            impl_->TimeoutNs(batch.timeout), std::move(done));
      }));
}

void Client::CommitAsync(const Batch& batch, CommitDone done) {
  const client::BatchRequest request = client::MakeBatch(batch);
  impl_->current_core().SubmitBatch(
      request, batch.durability == Durability::kReplicated,
      impl_->TimeoutNs(batch.timeout),
      impl_->Later([offsets = request.offsets(),
                    done = std::move(done)](OperationResult&& result) mutable {
        done(client::ToBatchResult(std::move(offsets), std::move(result)));
      }));
}

absl::StatusOr<ListResult> Client::ListKeys(const ListOptions& options) {
  // The map changes only before a step, so it is still that of the reply.
  const OperationResult page =
      impl_->Run(client::MakeList(options), options.timeout);
  return client::ToListResult(page, options.cursor,
                              CountsOf(impl_->core().map()));
}

void Client::ListKeysAsync(const ListOptions& options, ListDone done) {
  ClientInternals::ListKeys(
      *this, options,
      [done = std::move(done)](absl::StatusOr<ListResult>&& result,
                               std::string_view) mutable {
        done(std::move(result));
      });
}

absl::Status Client::WaitReplicated(absl::Duration timeout) {
  WHALE_RETURN_IF_ERROR(client::CheckNotForked());
  const OperationResult result = impl_->Await([&](Impl::Done&& done) {
    impl_->core().Submit(MakeWaitReplicated(timeout), std::move(done));
  });
  return result.status;
}

void Client::WaitReplicatedAsync(absl::Duration timeout, WaitDone done) {
  impl_->core().Submit(MakeWaitReplicated(timeout),
                       impl_->Later([done = std::move(done)](
                                        const OperationResult& result) mutable {
                         done(result.status);
                       }));
}

absl::Status Client::Register(const Memory& memory) {
  WHALE_RETURN_IF_ERROR(client::CheckNotForked());
  return impl_->current_core().Register(
      {.base = static_cast<std::byte*>(const_cast<void*>(memory.data)),
       .length_bytes = memory.bytes,
       .fd = memory.fd,
       .fd_offset = memory.fd_offset});
}

absl::Status Client::Unregister(const void* data) {
  WHALE_RETURN_IF_ERROR(client::CheckNotForked());
  return impl_->core().Unregister(data);
}

bool Client::SameGroup(std::string_view a, std::string_view b) const {
  const proto::ClusterMap& map = impl_->core().map();
  return KeyPlacement{static_cast<uint32_t>(map.shards_size()), map.key_tags()}
      .SameGroup(a, b);
}

ClusterInfo Client::cluster() const {
  const proto::ClusterMap& map = impl_->current_core().map();
  ClusterInfo info{.version = map.cluster_version(),
                   .shards = static_cast<uint32_t>(map.shards_size()),
                   .has_batches = true,
                   .key_tags = map.key_tags()};
  for (const proto::ShardEntry& shard : map.shards()) {
    info.evicts |= shard.policy().evicts();
    info.loss_mark += shard.lost_epoch();
  }
  for (const proto::ServerEntry& server : map.servers()) {
    info.disks_may_lag |= server.disk_may_lag();
  }
  return info;
}

size_t Client::Poll() { return impl_->Poll(); }
size_t Client::Poll(absl::Duration wait) { return impl_->Poll(wait); }
void Client::Wake() { impl_->Wake(); }
int Client::descriptor() const { return impl_->descriptor(); }
absl::Duration Client::PrepareWait() { return impl_->PrepareWait(); }
size_t Client::in_flight() const { return impl_->in_flight(); }

}  // namespace whale
