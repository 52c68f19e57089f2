// One thread of a YCSB phase: keeps its operations in flight and counts them.
//
// Thread-safety: none but done(), succeeded_ns(), failed() and last_error(),
// which any thread may read.
#ifndef WHALE_BENCH_YCSB_WORKER_H_
#define WHALE_BENCH_YCSB_WORKER_H_

#include <atomic>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "bench/ycsb/runner.h"
#include "bench/ycsb/store.h"
#include "bench/ycsb/values.h"
#include "bench/ycsb/workload.h"
#include "common/prng.h"

namespace whale::bench::ycsb {

class Worker {
 public:
  // Does operations `first`, `first + step` ... below `total`: records when
  // loading. `sequence`, `store` and `cancel` outlive it.
  struct Share {
    uint64_t first = 0;
    uint64_t step = 1;
    uint64_t total = 0;
  };
  Worker(Phase phase, const RunOptions& options, const Share& share,
         InsertSequence* sequence, Store* store,
         const std::atomic<bool>* cancel);

  // Begins at `start_ns`, with the warm-up. Returns when its share is done, or
  // `cancel` was set.
  void Run(int64_t start_ns);

  uint64_t done() const { return done_.load(std::memory_order_relaxed); }
  // When an operation last succeeded, on MonotonicNs; 0: none has.
  int64_t succeeded_ns() const {
    return succeeded_ns_.load(std::memory_order_relaxed);
  }
  uint64_t failed() const { return failed_.load(std::memory_order_relaxed); }
  std::string last_error() const {
    const std::lock_guard<std::mutex> lock(error_mutex_);
    return last_error_;
  }
  const PhaseResult& result() const { return result_; }

 private:
  struct Slot {
    OperationKind kind;
    uint64_t record;  // as the insert sequence counts
    uint64_t number;
    int64_t start_ns;  // of the operation: when it was due, if there is a rate
    int64_t half_ns;   // of a read-modify-write's write
    bool has_failed;
    uint64_t read_bytes;
    uint64_t written_bytes;
  };

  void Stage(int64_t start_ns, int64_t end_ns, uint64_t total);
  bool More() const;
  int64_t DueNs() const;
  void StartDue();
  void Wait();
  void Start(uint32_t slot, int64_t start_ns);
  void StartRead(uint32_t slot);
  void StartWrite(uint32_t slot);
  void StartScan(uint32_t slot);
  void OnScanned(uint32_t slot, uint64_t count,
                 const absl::StatusOr<std::vector<ycsb::Record>>& records);
  void CountWrongValue(Slot* slot, OperationKind kind, const std::string& what);
  void OnRead(uint32_t slot, const absl::StatusOr<std::string>& value);
  void OnWritten(uint32_t slot, const absl::Status& status);
  // Counts one outcome under `kind`; returns whether it succeeded.
  bool Count(Slot* slot, OperationKind kind, const absl::Status& status,
             int64_t start_ns);
  void NoteFailure(Slot* slot, const std::string& code,
                   const std::string& text);
  void Record(const Slot& slot);
  void Finish(uint32_t slot);

  const Phase phase_;
  const RunOptions& options_;
  InsertSequence* const sequence_;
  Store* const store_;
  const std::atomic<bool>* const cancel_;

  const Share share_;
  const bool is_limited_;  // by the options' rate and time
  const bool open_loop_;
  uint64_t next_ = 0;
  int64_t stage_start_ns_ = 0;
  int64_t stage_end_ns_ = 0;  // INT64_MAX: only its operations end it
  uint64_t stage_total_ = 0;
  std::optional<Chooser> chooser_;
  Prng stamps_;
  KeyNames keys_;
  Values values_;
  std::vector<Slot> slots_;
  std::vector<uint32_t> free_;
  int64_t finished_ns_ = 0;  // the operation counted last
  std::atomic<uint64_t> done_{0};
  std::atomic<int64_t> succeeded_ns_{0};
  std::atomic<uint64_t> failed_{0};
  mutable std::mutex error_mutex_;
  std::string last_error_;  // guarded by error_mutex_
  PhaseResult result_;
};

}  // namespace whale::bench::ycsb

#endif  // WHALE_BENCH_YCSB_WORKER_H_
