#include "whale/shared_client.h"

#include <tuple>
#include <utility>

#include "client/shared/forks.h"
#include "client/shared/sharing.h"
#include "common/status_macros.h"

namespace whale {

absl::StatusOr<std::unique_ptr<SharedClient>> SharedClient::Connect(
    const ClientOptions& options) {
  if (client::HasInheritedClients()) {
    return absl::UnavailableError(client::kForkedMessage);
  }
  const client::OpenClient connecting;
  WHALE_ASSIGN_OR_RETURN(std::unique_ptr<Client> connected,
                         Client::Connect(options));
  return std::unique_ptr<SharedClient>(new SharedClient(std::move(connected)));
}

SharedClient::SharedClient(std::unique_ptr<Client> client)
    : sharing_(std::make_unique<client::Sharing>(std::move(client))) {}

SharedClient::~SharedClient() {
  // It would wait for threads that only the parent has.
  if (client::HasInheritedClients()) std::ignore = sharing_.release();
}

void SharedClient::Close() {
  if (!client::HasInheritedClients()) sharing_->Close();
}

absl::StatusOr<WriteResult> SharedClient::Write(const Mutation& mutation) {
  return sharing_->Await<absl::StatusOr<WriteResult>>(
      [&](Client* client, auto done) { client->WriteAsync(mutation, done); });
}

absl::StatusOr<WriteResult> SharedClient::Put(std::string_view key,
                                              std::string_view value,
                                              const WriteOptions& options) {
  return Write({.key = key, .value = value, .options = options});
}

absl::StatusOr<WriteResult> SharedClient::Delete(std::string_view key,
                                                 const WriteOptions& options) {
  return Write({.type = MutationType::kDelete, .key = key, .options = options});
}

absl::StatusOr<WriteResult> SharedClient::CompareAndPut(
    std::string_view key, uint64_t expected_version, std::string_view value,
    const WriteOptions& options) {
  return Write({.key = key,
                .value = value,
                .if_version = expected_version,
                .options = options});
}

absl::StatusOr<WriteResult> SharedClient::DeleteIf(
    std::string_view key, uint64_t expected_version,
    const WriteOptions& options) {
  return Write({.type = MutationType::kDelete,
                .key = key,
                .if_version = expected_version,
                .options = options});
}

absl::StatusOr<WriteResult> SharedClient::Increment(
    std::string_view key, int64_t by, const WriteOptions& options) {
  return Write({.type = MutationType::kIncrement,
                .key = key,
                .amount = by,
                .options = options});
}

absl::StatusOr<WriteResult> SharedClient::Append(std::string_view key,
                                                 std::string_view suffix,
                                                 const WriteOptions& options) {
  return Write({.type = MutationType::kAppend,
                .key = key,
                .value = suffix,
                .options = options});
}

absl::StatusOr<WriteResult> SharedClient::SetLifetime(
    std::string_view key, absl::Duration lifetime,
    const WriteOptions& options) {
  return sharing_->Await<absl::StatusOr<WriteResult>>(
      [&](Client* client, auto done) {
        client->SetLifetimeAsync(key, lifetime, options, done);
      });
}

absl::StatusOr<BatchResult> SharedClient::Commit(const Batch& batch) {
  return sharing_->Await<absl::StatusOr<BatchResult>>(
      [&](Client* client, auto done) { client->CommitAsync(batch, done); });
}

absl::Status SharedClient::WaitReplicated(absl::Duration timeout) {
  return sharing_->Await<absl::Status>([&](Client* client, auto done) {
    client->WaitReplicatedAsync(timeout, done);
  });
}

absl::Status SharedClient::Register(const Memory& memory) {
  return sharing_->Call<absl::Status>(
      [&](Client* client) { return client->Register(memory); });
}

absl::Status SharedClient::Unregister(const void* data) {
  return sharing_->Call<absl::Status>(
      [&](Client* client) { return client->Unregister(data); });
}

absl::StatusOr<WriteResult> SharedClient::PutPieces(
    std::string_view key, std::span<const std::string_view> pieces,
    const WriteOptions& options) {
  return Write({.key = key, .pieces = pieces, .options = options});
}

absl::StatusOr<WriteResult> SharedClient::CompareAndPutPieces(
    std::string_view key, uint64_t expected_version,
    std::span<const std::string_view> pieces, const WriteOptions& options) {
  return Write({.key = key,
                .pieces = pieces,
                .if_version = expected_version,
                .options = options});
}

absl::StatusOr<HeadResult> SharedClient::Head(std::string_view key,
                                              const ReadOptions& options) {
  return sharing_->Await<absl::StatusOr<HeadResult>>(
      [&](Client* client, auto done) {
        client->HeadAsync(key, options, done);
      });
}

absl::StatusOr<ReadResult> SharedClient::Get(std::string_view key,
                                             const ReadOptions& options) {
  return sharing_->Await<absl::StatusOr<ReadResult>>(
      [&](Client* client, auto done) { client->GetAsync(key, options, done); });
}

absl::StatusOr<std::vector<absl::StatusOr<ReadResult>>> SharedClient::MultiGet(
    std::span<const std::string_view> keys, const ReadOptions& options) {
  std::vector<absl::StatusOr<ReadResult>> results(keys.size());
  size_t left = keys.size();
  const auto start = [&](Client* client, auto done) {
    if (keys.empty()) done(absl::OkStatus());
    for (size_t i = 0; i < keys.size(); ++i) {
      client->GetAsync(keys[i], options,
                       [&, i, done](absl::StatusOr<ReadResult> read) {
                         results[i] = std::move(read);
                         if (--left == 0) done(absl::OkStatus());
                       });
    }
  };
  WHALE_RETURN_IF_ERROR(sharing_->Await<absl::Status>(start));
  return results;
}

absl::StatusOr<Observation> SharedClient::Observe(std::string_view key,
                                                  const ReadOptions& options) {
  return sharing_->Await<absl::StatusOr<Observation>>(
      [&](Client* client, auto done) {
        client->ObserveAsync(key, options, done);
      });
}

absl::StatusOr<ListResult> SharedClient::ListKeys(const ListOptions& options) {
  return sharing_->Await<absl::StatusOr<ListResult>>(
      [&](Client* client, auto done) { client->ListKeysAsync(options, done); });
}

absl::StatusOr<ScanResult> SharedClient::Scan(const ScanOptions& options) {
  return sharing_->Await<absl::StatusOr<ScanResult>>(
      [&](Client* client, auto done) { client->ScanAsync(options, done); });
}

absl::StatusOr<ChangesResult> SharedClient::ReadChanges(
    const ChangesOptions& options) {
  return sharing_->Await<absl::StatusOr<ChangesResult>>(
      [&](Client* client, auto done) {
        client->ReadChangesAsync(options, done);
      });
}

absl::StatusOr<bool> SharedClient::SameGroup(std::string_view a,
                                             std::string_view b) {
  return sharing_->Call<absl::StatusOr<bool>>(
      [&](Client* client) { return client->SameGroup(a, b); });
}

absl::StatusOr<ClusterInfo> SharedClient::cluster() {
  return sharing_->Call<absl::StatusOr<ClusterInfo>>(
      [&](Client* client) { return client->cluster(); });
}

}  // namespace whale
