// Builds the value of a kBatch request (proto/batch.h), and checks the limits
// that do not depend on the cluster.
//
// Thread-safety: none.
#ifndef WHALE_CLIENT_BASE_BATCH_REQUEST_H_
#define WHALE_CLIENT_BASE_BATCH_REQUEST_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "client/base/call.h"
#include "common/placement.h"
#include "proto/batch.h"

namespace whale::client {

class BatchRequest {
 public:
  // `is_sequence`: see wire::kInOrder.
  explicit BatchRequest(bool is_sequence) : is_sequence_(is_sequence) {}
  BatchRequest() = default;

  // `version` 0: the key is absent.
  void IfVersion(std::string_view key, uint64_t version);
  void IfAbsentSince(std::string_view key, uint64_t watermark);
  // Takes key, value and TTL of a kPut, or the key of a kDelete.
  void Write(const Operation& operation);
  // REQUIRES: it is a sequence.
  void Increment(std::string_view key, int64_t amount);
  // The batch fails with kInvalidArgument.
  void Refuse(const char* why) {
    status_.Update(absl::InvalidArgumentError(why));
  }
  // Makes the batch empty, and keeps its memory.
  void Clear();

  // The first limit that was broken.
  absl::Status status() const;
  const std::string& bytes() const { return bytes_; }
  // Towards wire::kMaxBatchBytes.
  size_t counted_bytes() const { return counted_bytes_; }
  bool is_sequence() const { return is_sequence_; }
  // For each write, its version less that in the reply. Not for a sequence.
  const std::vector<uint64_t>& offsets() const { return offsets_; }

 private:
  void Add(const wire::BatchEntry& entry, std::string_view key,
           std::string_view value);

  bool is_sequence_ = false;
  std::string bytes_;
  std::vector<uint64_t> offsets_;
  uint64_t member_bytes_ = 0;
  size_t counted_bytes_ = wire::kBatchOverheadBytes;
  absl::Status status_;
};

// Sets `any_key`. kInvalidArgument if the batch has keys of several groups,
// or writes one twice without being a sequence.
// REQUIRES: `batch` is well formed and not empty.
absl::Status CheckKeysOfBatch(std::string_view batch, bool is_sequence,
                              const KeyPlacement& placement,
                              std::string_view* any_key);

}  // namespace whale::client

#endif  // WHALE_CLIENT_BASE_BATCH_REQUEST_H_
