// An operator who moves replicas between servers while everything else goes
// on: drains servers, takes them into service again, moves single shards. Part
// of what is asked makes no sense.
//
// Thread-safety: none. Ownership: the cluster outlives it.
#ifndef WHALE_SIM_OPERATOR_H_
#define WHALE_SIM_OPERATOR_H_

#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "sim/checkers/history.h"
#include "sim/cluster.h"

namespace whale::sim {

// Sets another policy for all shards, which takes a change of each. Returns
// false if the coordinator is away.
bool SetAnotherPolicy(Cluster* cluster);

class Operator {
 public:
  // `seed`: of what is asked and when; nothing else of the run depends on it.
  Operator(Cluster* cluster, uint64_t seed)
      : cluster_(cluster), random_(seed) {}

  // Lets servers beyond the replicas in. Call when the cluster is formed.
  void AddSpareServers();
  // Asks for something now and then, until Stop.
  void Start();
  // From then on, only releases the pools that are kept after a loss.
  void Stop();
  // Sets min_replicas to 1 for shards that wait because each survivor lacks a
  // value that another has. Their status gives this advice.
  void AllowOneSurvivor();
  // Lets shards continue that wait because their only survivor has restarted,
  // as their status advises. REQUIRES: its pool is no old copy.
  void ConsentToLoneSources();
  // All that was asked for is done.
  bool Done();
  // Records in `history` the values of `keys` that are given up from now on.
  // The checkers accept no other loss of a value.
  void RecordLosses(const std::vector<std::string>& keys,
                    checkers::History* history);
  // Gives up what is missing now and then, until Stop.
  void StartGivingUp();
  // Gives up what is missing at this moment.
  void GiveUp();
  // Asks for the previous values of what is missing at this moment.
  void KeepPrevious();
  // Adds the writes that this has caused. Call once, when the history is
  // complete.
  void RecordRestoredValues();
  uint64_t reverted() const { return reverted_; }
  uint64_t given_up() const { return given_up_; }
  uint64_t accepted() const { return accepted_; }

 private:
  void Plan();
  void Declare(const proto::DeclareLostRequest& request);
  // The key's name in the history; empty if it has none.
  std::string NameOf(const proto::MissingValue& value) const;
  void AskForSomething();
  uint32_t AnyServer() {
    return 1 +
           static_cast<uint32_t>(random_.Below(cluster_->server_count() + 1));
  }

  Cluster* const cluster_;
  Prng random_;
  bool stopped_ = false;
  uint64_t accepted_ = 0;
  uint64_t given_up_ = 0;
  uint64_t reverted_ = 0;
  std::set<std::pair<std::string, uint64_t>> restored_;  // keys and versions
  std::vector<std::string> keys_;
  checkers::History* history_ = nullptr;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_OPERATOR_H_
