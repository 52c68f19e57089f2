// Client::Write, which carries every write of one key, and its short forms.
#include <utility>

#include "client/sdk/conversions.h"
#include "client/sdk/sdk_impl.h"

namespace whale {
namespace {

Mutation NewLifetime(std::string_view key, absl::Duration lifetime,
                     WriteOptions options) {
  options.lifetime = lifetime;
  return {.type = MutationType::kSetLifetime, .key = key, .options = options};
}

}  // namespace

void Client::Impl::SubmitWrite(const Mutation& mutation, Done&& done) {
  if (const char* const wrong = client::ContradictionIn(mutation)) {
    return done({.status = absl::InvalidArgumentError(wrong)});
  }
  client::Operation operation = client::MakeWrite(mutation);
  operation.timeout_ns = TimeoutNs(mutation.options.timeout);
  if (mutation.pieces.empty()) {
    current_core().Submit(operation, std::move(done));
  } else {
    current_core().SubmitPieces(operation, mutation.pieces, std::move(done));
  }
}

absl::StatusOr<WriteResult> Client::Write(const Mutation& mutation) {
  return client::ToWriteResult(impl_->Await([&](Impl::Done&& done) {
    impl_->SubmitWrite(mutation, std::move(done));
  }));
}

void Client::WriteAsync(const Mutation& mutation, WriteDone done) {
  impl_->SubmitWrite(mutation, impl_->LaterWrite(std::move(done)));
}

absl::StatusOr<WriteResult> Client::Put(std::string_view key,
                                        std::string_view value,
                                        const WriteOptions& options) {
  return Write({.key = key, .value = value, .options = options});
}

absl::StatusOr<WriteResult> Client::Delete(std::string_view key,
                                           const WriteOptions& options) {
  return Write({.type = MutationType::kDelete, .key = key, .options = options});
}

absl::StatusOr<WriteResult> Client::CompareAndPut(std::string_view key,
                                                  uint64_t expected_version,
                                                  std::string_view value,
                                                  const WriteOptions& options) {
  return Write({.key = key,
                .value = value,
                .if_version = expected_version,
                .options = options});
}

absl::StatusOr<WriteResult> Client::DeleteIf(std::string_view key,
                                             uint64_t expected_version,
                                             const WriteOptions& options) {
  return Write({.type = MutationType::kDelete,
                .key = key,
                .if_version = expected_version,
                .options = options});
}

absl::StatusOr<WriteResult> Client::PutPieces(
    std::string_view key, std::span<const std::string_view> pieces,
    const WriteOptions& options) {
  return Write({.key = key, .pieces = pieces, .options = options});
}

absl::StatusOr<WriteResult> Client::CompareAndPutPieces(
    std::string_view key, uint64_t expected_version,
    std::span<const std::string_view> pieces, const WriteOptions& options) {
  return Write({.key = key,
                .pieces = pieces,
                .if_version = expected_version,
                .options = options});
}

absl::StatusOr<WriteResult> Client::Increment(std::string_view key, int64_t by,
                                              const WriteOptions& options) {
  return Write({.type = MutationType::kIncrement,
                .key = key,
                .amount = by,
                .options = options});
}

absl::StatusOr<WriteResult> Client::Append(std::string_view key,
                                           std::string_view suffix,
                                           const WriteOptions& options) {
  return Write({.type = MutationType::kAppend,
                .key = key,
                .value = suffix,
                .options = options});
}

absl::StatusOr<WriteResult> Client::SetLifetime(std::string_view key,
                                                absl::Duration lifetime,
                                                const WriteOptions& options) {
  return Write(NewLifetime(key, lifetime, options));
}

void Client::PutAsync(std::string_view key, std::string_view value,
                      const WriteOptions& options, WriteDone done) {
  WriteAsync({.key = key, .value = value, .options = options}, std::move(done));
}

void Client::DeleteAsync(std::string_view key, const WriteOptions& options,
                         WriteDone done) {
  WriteAsync({.type = MutationType::kDelete, .key = key, .options = options},
             std::move(done));
}

void Client::CompareAndPutAsync(std::string_view key, uint64_t expected_version,
                                std::string_view value,
                                const WriteOptions& options, WriteDone done) {
  WriteAsync({.key = key,
              .value = value,
              .if_version = expected_version,
              .options = options},
             std::move(done));
}

void Client::DeleteIfAsync(std::string_view key, uint64_t expected_version,
                           const WriteOptions& options, WriteDone done) {
  WriteAsync({.type = MutationType::kDelete,
              .key = key,
              .if_version = expected_version,
              .options = options},
             std::move(done));
}

void Client::PutPiecesAsync(std::string_view key,
                            std::span<const std::string_view> pieces,
                            const WriteOptions& options, WriteDone done) {
  WriteAsync({.key = key, .pieces = pieces, .options = options},
             std::move(done));
}

void Client::CompareAndPutPiecesAsync(std::string_view key,
                                      uint64_t expected_version,
                                      std::span<const std::string_view> pieces,
                                      const WriteOptions& options,
                                      WriteDone done) {
  WriteAsync({.key = key,
              .pieces = pieces,
              .if_version = expected_version,
              .options = options},
             std::move(done));
}

void Client::IncrementAsync(std::string_view key, int64_t by,
                            const WriteOptions& options, WriteDone done) {
  WriteAsync({.type = MutationType::kIncrement,
              .key = key,
              .amount = by,
              .options = options},
             std::move(done));
}

void Client::AppendAsync(std::string_view key, std::string_view suffix,
                         const WriteOptions& options, WriteDone done) {
  WriteAsync({.type = MutationType::kAppend,
              .key = key,
              .value = suffix,
              .options = options},
             std::move(done));
}

void Client::SetLifetimeAsync(std::string_view key, absl::Duration lifetime,
                              const WriteOptions& options, WriteDone done) {
  WriteAsync(NewLifetime(key, lifetime, options), std::move(done));
}

}  // namespace whale
