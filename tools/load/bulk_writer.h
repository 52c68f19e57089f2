// Turns a stream of writes into the SDK's writes of many keys
// (Client::MultiWrite).
//
// One call is in flight while the writes of the next one are gathered. Of the
// writes of one key within a call, only the last one is sent. So a later write
// of a key always wins. After the first failure, no more calls start.
//
// Thread-safety: none. Ownership: as BulkClient, which outlives it.
#ifndef WHALE_TOOLS_LOAD_BULK_WRITER_H_
#define WHALE_TOOLS_LOAD_BULK_WRITER_H_

#include <cstddef>
#include <functional>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "client/sdk/multi_write.h"
#include "tools/load/bulk_client.h"
#include "whale/client.h"

namespace whale::tools {

class BulkWriter {
 public:
  // `wrote` is false if the write's condition was not met. It must not call the
  // writer. It does not run for a write that has failed.
  using Done = std::function<void(const Mutation& write, bool wrote)>;

  // `max_writes`: of one call.
  explicit BulkWriter(BulkClient* client,
                      size_t max_writes = client::kWritesPerCall);
  BulkWriter(const BulkWriter&) = delete;
  BulkWriter& operator=(const BulkWriter&) = delete;

  // Copies the write, after waiting for space. Returns the first failure of any
  // earlier write.
  absl::Status Add(const Mutation& write, Done done);
  // Starts a call with the writes so far, unless one is in flight.
  void Send();
  // As BulkClient::Poll.
  void Poll(absl::Duration max_wait);
  // Waits for all writes, and returns their first failure.
  absl::Status Drain();
  bool has_writes() const { return call_ || !gathered_.empty(); }

 private:
  struct Write {
    OwnedMutation mutation;
    Done done;
    size_t index = 0;  // of its key in `mutations_`
  };

  void Report(const MultiWriteResult& result);

  BulkClient* const client_;
  const size_t max_writes_;
  std::vector<Write> gathered_;
  size_t gathered_bytes_ = 0;
  size_t bytes_since_poll_ = 0;
  std::vector<Write> sent_;
  std::vector<Mutation> mutations_;  // they refer to `sent_`
  std::optional<client::MultiWriteCall> call_;
  bool has_call_ended_ = false;
  absl::Status status_;  // the first failure
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_LOAD_BULK_WRITER_H_
