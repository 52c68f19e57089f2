// The workload of a case: which operation a client does next, and what was
// measured.
//
// First each key is written once. When all groups have done so, the clients
// warm up. Then the next Case::operations replies are measured, or those of
// Case::seconds.
//
// Thread-safety: safe from any thread, but for the results, which are read once
// phase() is kDone.
#ifndef WHALE_BENCH_REPLICATION_LOAD_H_
#define WHALE_BENCH_REPLICATION_LOAD_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "bench/histogram.h"
#include "bench/replication/case.h"
#include "bench/ycsb/generators.h"
#include "bench/ycsb/workload.h"
#include "common/prng.h"
#include "sim/checkers/history.h"

namespace whale::bench::replication {

struct Operation {
  bool is_put = false;
  bool precedes_put = false;  // the get of a read-modify-write
  std::string key;
  std::string value;
  int64_t begun_ns = 0;
  size_t in_history = 0;
};

struct Measured {
  int64_t elapsed_ns = 0;
  Histogram put_ns;
  Histogram get_ns;
  uint64_t record_bytes = 0;  // of the puts, for one replica
};

class Load {
 public:
  enum class Phase : uint8_t { kFilling, kWarmingUp, kMeasuring, kDone };

  // REQUIRES: CheckCase(config) is ok. `on_phase` runs when a phase begins.
  explicit Load(const Case& config, std::function<void(Phase)> on_phase = {});

  Phase phase() const { return phase_.load(); }
  // Turns a client's last operation into its next one. False: none for now.
  bool Next(uint32_t group, int64_t now_ns, Operation* operation);
  // When the group's next operation arrives; INT64_MAX: not by the clock.
  int64_t ArrivalNs(uint32_t group);
  // `version` 0: the key is absent.
  void OnReply(const Operation& operation, uint64_t version,
               std::string_view value, int64_t now_ns);

  const Measured& measured() const { return measured_; }
  // Empty unless Case::is_checked.
  const checkers::History& history() const { return history_; }

 private:
  struct Group {
    Prng random;
    uint64_t inserted = 0;  // keys are used again after the last one
    double arrival_ns = 0;  // with Case::rate; 0: the clock has not started
  };

  // Returns false if the group's next operation has not arrived yet.
  bool TakeArrival(Group& group, int64_t now_ns, int64_t* arrived_ns) const;
  void Choose(uint32_t group, Operation* operation);
  uint64_t ChooseKey(Group& group);
  uint32_t ChooseValueBytes(Prng& random) const;
  void Count(int64_t now_ns);

  const Case& config_;
  const std::function<void(Phase)> on_phase_;
  const ycsb::Workload workload_;
  const ycsb::ScrambledZipfian zipfian_;
  std::atomic<Phase> phase_{Phase::kFilling};

  std::mutex mutex_;  // guards the rest
  ycsb::Latest latest_;
  std::vector<Group> groups_;
  uint64_t puts_ = 0;
  uint64_t replies_left_;  // in this phase
  int64_t phase_begun_ns_ = 0;
  Measured measured_;
  checkers::History history_;
};

}  // namespace whale::bench::replication

#endif  // WHALE_BENCH_REPLICATION_LOAD_H_
