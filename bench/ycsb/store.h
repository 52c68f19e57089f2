// The boundary between the workload and what it is run against: YCSB's "DB".
//
// Asynchronous, so that one thread can keep many operations in flight. The
// harness runs on the cluster's client (client_store.h) and, in tests, on a
// map in memory.
//
// Thread-safety: none; one store per thread. Ordering: callbacks run inside
// Poll, in any order.
#ifndef WHALE_BENCH_YCSB_STORE_H_
#define WHALE_BENCH_YCSB_STORE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace whale::bench::ycsb {

struct Record {
  std::string key;
  std::string value;
};

class Store {
 public:
  using ReadDone = absl::AnyInvocable<void(absl::StatusOr<std::string>)>;
  using WriteDone = absl::AnyInvocable<void(absl::Status)>;
  using ScanDone =
      absl::AnyInvocable<void(absl::StatusOr<std::vector<Record>>)>;

  virtual ~Store() = default;
  // kNotFound is an answer; other errors are failures of the store.
  virtual void Read(std::string_view key, ReadDone done) = 0;
  // `key` and `value` need not outlive the call.
  virtual void Write(std::string_view key, std::string_view value,
                     WriteDone done) = 0;
  // The write of a new record, which a store may have to add to an index.
  virtual void Insert(std::string_view key, std::string_view value,
                      WriteDone done) {
    Write(key, value, std::move(done));
  }
  // The first `count` records from `start` on, in ascending order.
  virtual void Scan(std::string_view /*start*/, uint64_t /*count*/,
                    ScanDone done) {
    done(absl::UnimplementedError("this store has no scans"));
  }
  // Runs the callbacks of what has finished; may give the processor away for
  // up to `wait_ns` when nothing has. Returns how many ran.
  virtual size_t Poll(int64_t wait_ns) = 0;

  // In the callback of a write that has succeeded: how many replicas had the
  // value, according to the reply. 0: this store does not tell.
  uint32_t copies() const { return copies_; }

 protected:
  void set_copies(uint32_t copies) { copies_ = copies; }

 private:
  uint32_t copies_ = 0;
};

// Opens the store of one thread; called from that thread.
using StoreFactory =
    std::function<absl::StatusOr<std::unique_ptr<Store>>(int thread)>;

}  // namespace whale::bench::ycsb

#endif  // WHALE_BENCH_YCSB_STORE_H_
