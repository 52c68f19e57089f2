// Carries out many independent writes as one call.
//
// Short puts of one shard travel together, as a batch that the program never
// sees, also if they have `if_absent`. So do deletes, but apart from puts,
// which a full pool would refuse. If one key's condition or a split is the
// reason why a batch is refused, each of its writes is sent again by itself.
// Any other failure is that of all its keys.
//
// Only a window of the writes is in flight. That bounds the copies, and leaves
// requests and buffer space to the client's other calls. The timeout of a write
// begins when it enters the window. After the first failure no more writes
// enter, or an outage would cost one timeout for each window.
//
// Thread-safety: that of its core; CheckWrites needs no core. Ownership: it
// lives until `done` has run or the core is destroyed.
#ifndef WHALE_CLIENT_CORE_BULK_WRITE_H_
#define WHALE_CLIENT_CORE_BULK_WRITE_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <vector>

#include "absl/status/status.h"
#include "client/base/batch_request.h"
#include "client/base/call.h"
#include "client/core/core.h"

namespace whale::client {

// The writes of one call, and the place for their results.
class WriteList {
 public:
  // As the timeout of a write: it has that of the client.
  static constexpr int64_t kClientTimeout = -1;

  virtual size_t size() const = 0;
  virtual Operation At(size_t index) const = 0;
  // It is called once for each write.
  virtual void OnResult(size_t index, OperationResult&& result) = 0;

 protected:
  ~WriteList() = default;
};

// kInvalidArgument if a key occurs twice, or a write is outside its limits.
absl::Status CheckWrites(const WriteList& writes);

class BulkWrite {
 public:
  // The window. Requests and bytes are half of what a client has by default.
  static constexpr size_t kMaxRequests = 128;
  static constexpr size_t kMaxKeys = 4096;
  static constexpr size_t kMaxBytes = 8 << 20;

  // REQUIRES: CheckWrites accepts `writes`.
  explicit BulkWrite(WriteList* writes) : writes_(*writes) {}
  BulkWrite(const BulkWrite&) = delete;
  BulkWrite& operator=(const BulkWrite&) = delete;

  // `done` runs once all writes have their results: inside Core::Step, or at
  // once if there are none.
  void Start(Core* core, int64_t client_timeout_ns, const Caller& caller,
             Done done);
  // No more writes start. Core::Cancel alone would not do, since it may find
  // the call between two windows.
  void Cancel();
  // Gives all unfinished writes their results, in place of `done`. REQUIRES:
  // the core is destroyed, or Start was not called.
  void Abandon(const absl::Status& why);

  // Afterwards: as MultiWriteResult::status.
  const absl::Status& status() const { return status_; }

 private:
  // The writes that one request carries.
  struct Flight {
    std::vector<size_t> writes;
    std::vector<uint64_t> offsets;  // of a batch: see BatchRequest
    size_t bytes = 0;
  };
  // A batch that is not sent yet.
  struct OpenBatch {
    Flight flight;
    BatchRequest request;
    int64_t timeout_ns = 0;
    bool full_durability = false;
  };

  Operation WriteAt(size_t index) const;
  void FillWindow();
  bool HasSpaceFor(const Operation& write) const;
  void AddToBatch(size_t index, const Operation& write);
  void SendBatch(uint32_t slot);
  void SendAlone(size_t index, const Operation& write);
  Done Track(Flight flight);
  void OnReply(std::list<Flight>::iterator flight, OperationResult&& result);
  void OnBatchResult(const Flight& flight, const OperationResult& result);
  void Report(size_t index, OperationResult&& result);
  void Continue();
  void Conclude();

  WriteList& writes_;
  Core* core_ = nullptr;
  int64_t client_timeout_ns_ = 0;
  Caller caller_;
  Done done_;

  size_t next_ = 0;           // the first write that has not started
  std::deque<size_t> alone_;  // of refused batches; not sent again yet
  // Two slots for each shard: that of puts, and that of deletes. They are empty
  // except in FillWindow.
  std::vector<OpenBatch> open_;
  std::list<Flight> flights_;
  size_t window_keys_ = 0;  // in `flights_` and `open_`, as the bytes
  size_t window_bytes_ = 0;
  bool batches_conditions_ = true;

  absl::Status status_;
  bool may_have_written_ = false;
  bool is_concluded_ = false;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_BULK_WRITE_H_
