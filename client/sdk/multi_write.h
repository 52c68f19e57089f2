// One call of MultiWrite, for whale::Client and whale::SharedClient.
//
// Thread-safety: the constructor needs no client, so a shared client runs its
// checks in the caller's thread. Ownership: it refers to the mutations.
#ifndef WHALE_CLIENT_SDK_MULTI_WRITE_H_
#define WHALE_CLIENT_SDK_MULTI_WRITE_H_

#include <cstddef>
#include <span>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/core/bulk_write.h"
#include "whale/client.h"

namespace whale::client {

// For a stream of writes: four windows of a call, so that the pause between two
// calls costs little.
inline constexpr size_t kWritesPerCall = 16384;

class MultiWriteCall final : public WriteList {
 public:
  explicit MultiWriteCall(std::span<const Mutation> mutations);

  // `done` is as in BulkWrite. It runs at once if the mutations are refused.
  void Start(Client* client, Done done);
  // As BulkWrite::Abandon.
  void Abandon(const absl::Status& why);
  MultiWriteResult TakeResult();

  size_t size() const override { return mutations_.size(); }
  Operation At(size_t index) const override;
  void OnResult(size_t index, OperationResult&& result) override;

 private:
  absl::Status Check() const;

  const std::span<const Mutation> mutations_;
  const absl::Status refusal_;
  std::vector<absl::StatusOr<WriteResult>> results_;
  BulkWrite bulk_{this};
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_SDK_MULTI_WRITE_H_
