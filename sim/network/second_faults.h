// Short outages of one server, after which another one is lost, and a checker
// of service.
//
// Two of three servers and a coordinator can then talk, and one of them has
// kept running. Unless it is missing values, all shards must acknowledge writes
// again while the lost server stays away, and without an operator.
//
// Thread-safety: none. Ownership: the cluster outlives it.
#ifndef WHALE_SIM_NETWORK_SECOND_FAULTS_H_
#define WHALE_SIM_NETWORK_SECOND_FAULTS_H_

#include <cstdint>
#include <memory>
#include <string>

#include "common/prng.h"
#include "sim/cluster.h"

namespace whale::sim {

class SecondFaults {
 public:
  // REQUIRES: the cluster has three servers, and no other faults.
  SecondFaults(Cluster* cluster, uint64_t seed)
      : cluster_(cluster), random_(seed ^ 0x7365636f6e64) {}

  // These run the world, and return what went wrong; or an empty text.

  // Writes so many bytes of records, which nobody touches again.
  std::string Fill(uint64_t bytes);
  // One or two faults, and the return of all servers.
  std::string RunEpisode();

 private:
  void RunFor(int64_t min_ms, int64_t max_ms);
  void Unplug(size_t index);
  // Returns false if the server comes back without its pool.
  bool Interrupt(size_t index);
  // Returns false unless all puts are acknowledged in time.
  bool PutAll(const std::string& prefix, uint64_t count, size_t value_bytes);
  bool HasAllValues(size_t index) const;

  Cluster* const cluster_;
  Prng random_;
  std::shared_ptr<ClientNode> client_;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_NETWORK_SECOND_FAULTS_H_
