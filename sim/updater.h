// Clients that update a few keys of their own, and write down the answers: they
// count, append to texts, and take turns at a key whose old value they get.
// They also edit a hash and a set.
//
// Thread-safety: none. Ownership: what the constructor gets outlives it.
#ifndef WHALE_SIM_UPDATER_H_
#define WHALE_SIM_UPDATER_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sim/checkers/updates.h"
#include "sim/cluster.h"
#include "sim/workload.h"

namespace whale::sim {

class Updater {
 public:
  // `workload`: for times. `seed`: of the updates and their times.
  // `max_updates`: of all keys together. `long_answers`: many updates start at
  // the same time, and old values are nearly as long as they may be.
  Updater(Cluster* cluster, Workload* workload, uint64_t seed,
          uint64_t max_updates, bool long_answers)
      : cluster_(cluster),
        workload_(workload),
        random_(seed),
        updates_left_(max_updates),
        long_answers_(long_answers) {}
  ~Updater() { *alive_ = false; }

  // Such keys belong to an updater, and the history has nothing of them.
  static bool IsUpdated(std::string_view key) {
    return key.starts_with("updated-");
  }

  void Start();
  void Stop() { stopped_ = true; }
  // Nothing is in flight.
  bool is_quiet() const { return in_flight_ == 0; }
  // Reads all keys, again and again until each has an answer.
  void StartFinalReads();
  bool has_final_values() const { return reads_left_ == size_t{0}; }
  // Why the last read was refused.
  const std::string& refusal() const { return refusal_; }

  const std::vector<checkers::UpdatedKey>& keys() const { return keys_; }
  uint64_t answered() const { return answered_; }
  // Those of them that are edits; nothing before Start.
  std::optional<uint64_t> edits() const { return edits_; }

 private:
  void After(int64_t most_ns, void (Updater::*action)());
  void Update();
  void Finish(size_t key, size_t update, const client::OperationResult& result);
  void Read(size_t key);
  // Selects the hash's number, or loses a conflict there, which holds edits.
  void Disturb(size_t key, ClientNode& client);

  Cluster* const cluster_;
  Workload* const workload_;
  Prng random_;
  uint64_t updates_left_;
  const bool long_answers_;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  std::vector<std::shared_ptr<ClientNode>> clients_;
  std::vector<checkers::UpdatedKey> keys_;
  bool stopped_ = false;
  size_t in_flight_ = 0;
  std::optional<size_t> reads_left_;  // none: not begun
  std::string refusal_;
  uint64_t answered_ = 0;
  std::optional<uint64_t> edits_;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_UPDATER_H_
