// Lets the workload's clients also write several of its keys as one BulkWrite.
//
// The history has each write as a single one, so the checkers judge its
// version, its copies and its outcome.
//
// Thread-safety: none. Ownership: no event runs after it is destroyed.
#ifndef WHALE_SIM_BULK_WRITER_H_
#define WHALE_SIM_BULK_WRITER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "client/core/bulk_write.h"
#include "common/prng.h"
#include "sim/workload.h"

namespace whale::sim {

class BulkWriter {
 public:
  // `options` are those of the workload.
  BulkWriter(World* world, Workload* workload, const WorkloadOptions& options,
             uint64_t seed)
      : world_(world),
        workload_(workload),
        options_(options),
        random_(seed ^ 0x62756c6b) {}

  void Start();
  // No new calls. The workload is quiet once the last one has ended.
  void Stop() { is_stopped_ = true; }

 private:
  struct Call final : client::WriteList {
    size_t size() const override { return writes.size(); }
    client::Operation At(size_t index) const override { return writes[index]; }
    void OnResult(size_t index, client::OperationResult&& result) override {
      dones[index](std::move(result));
    }

    std::deque<std::string> values;
    std::vector<client::Operation> writes;
    std::vector<ClientNode::Done> dones;
    client::BulkWrite bulk{this};
  };

  void StartCall();

  World* const world_;
  Workload* const workload_;
  const WorkloadOptions options_;
  Prng random_;
  std::deque<Call> calls_;
  uint64_t next_value_ = 1;
  uint64_t written_bytes_ = 0;
  int64_t busy_until_ns_ = 0;  // a killed client never ends its call
  bool is_stopped_ = false;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_BULK_WRITER_H_
