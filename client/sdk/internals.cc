#include "client/sdk/internals.h"

#include <memory>
#include <utility>

#include "client/sdk/conversions.h"
#include "client/sdk/sdk_impl.h"
#include "proto/shard_counts.h"

namespace whale {

client::Core& ClientInternals::CoreOf(Client& client) {
  return client.impl_->core();
}

void ClientInternals::GetInto(Client& client, std::string_view key,
                              client::ReadSink* sink, uint32_t index,
                              uint32_t max_value_bytes) {
  Client::Impl& impl = *client.impl_;
  impl.GetInto(key, {.timeout_ns = impl.timeout_ns()}, sink, index,
               max_value_bytes);
}

void ClientInternals::GetInto(Client& client, std::string_view key,
                              const ReadOptions& options,
                              client::ReadSink* sink, uint32_t index,
                              uint32_t max_value_bytes) {
  Client::Impl& impl = *client.impl_;
  impl.GetInto(key, impl.GetOptionsOf(options), sink, index, max_value_bytes);
}

void ClientInternals::Head(Client& client, std::string_view key,
                           const ReadOptions& options, client::Done&& done) {
  Client::Impl& impl = *client.impl_;
  impl.core().Head(key, impl.GetOptionsOf(options),
                   impl.Later(std::move(done)));
}

void ClientInternals::ListKeys(Client& client, const ListOptions& options,
                               ListDone done) {
  Client::Impl& impl = *client.impl_;
  // The map may be a newer one when `done` runs.
  auto counts = std::make_shared<ShardCounts>();
  client::Done later =
      impl.Later([counts, cursor = options.cursor, done = std::move(done)](
                     const client::OperationResult& page) mutable {
        done(client::ToListResult(page, cursor, *counts), page.value);
      });
  impl.Submit(client::MakeList(options), options.timeout,
              [&impl, counts, later = std::move(later)](
                  client::OperationResult&& page) mutable {
                *counts = CountsOf(impl.core().map());
                later(std::move(page));
              });
}

void ClientInternals::Submit(Client& client, client::Operation operation,
                             client::Done&& done,
                             const std::optional<absl::Duration>& timeout) {
  Client::Impl& impl = *client.impl_;
  operation.timeout_ns = impl.TimeoutNs(timeout);
  impl.current_core().Submit(operation, impl.Later(std::move(done)));
}

void ClientInternals::SubmitSnapshot(Client& client,
                                     const client::SnapshotRequest& request,
                                     client::Done&& done) {
  Client::Impl& impl = *client.impl_;
  impl.current_core().SubmitSnapshot(request, impl.timeout_ns(),
                                     impl.Later(std::move(done)));
}

void ClientInternals::SubmitBatch(Client& client,
                                  const client::BatchRequest& batch,
                                  client::Done&& done) {
  Client::Impl& impl = *client.impl_;
  impl.current_core().SubmitBatch(batch, /*full_durability=*/false,
                                  impl.timeout_ns(),
                                  impl.Later(std::move(done)));
}

bool ClientInternals::UsesSockets(const Client& client) {
  return client.impl_->uses_sockets();
}

void ClientInternals::SkipNextLook(Client& client) {
  client.impl_->SkipNextLook();
}

}  // namespace whale
